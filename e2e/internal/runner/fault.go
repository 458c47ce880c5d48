package runner

import (
	"context"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
)

// faultTimeout bounds the injection or the healing of one fault.
const faultTimeout = 2 * time.Minute

// Fault breaks a part of the cluster. The runner calls its functions in the test's goroutine.
type Fault struct {
	// Name describes the injection, such as "kill us-1".
	Name string
	// Inject starts the fault, and returns once the fault is active. The field may be nil.
	Inject func(context.Context) error
	// Proof checks that the fault took effect. The runner calls it right before it heals the fault. It must not be
	// nil.
	Proof Proof
	// Heal removes the fault, but does not wait for the cluster to recover. It is nil for a permanent fault.
	Heal func(context.Context) error
	// Affects reports whether the fault affects an operation, given the receiving region and the operation's key.
	// Only affected operations count towards the failover time. If Affects is nil, all operations count.
	Affects func(region string, key workload.Key) bool
	// UnavailableRegions lists the regions that need not serve Sets and Gets in this scenario.
	UnavailableRegions []string
}

// Proof returns evidence that a fault took effect, such as a process state or a packet count.
// It returns an error if the fault had no effect.
type Proof func(context.Context) (evidence string, err error)

// ActiveFault is a fault that has been injected.
type ActiveFault struct {
	s                      *ScenarioContext
	fault                  Fault
	injectStart, injectEnd time.Duration
	injected, healed       bool
	healedAt               time.Duration
}

// Inject injects a fault. The fault lasts until [ActiveFault.Heal] is called or Scenario.Run returns.
func (s *ScenarioContext) Inject(fault Fault) *ActiveFault {
	s.T.Helper()
	require.NotNil(s.T, fault.Proof, "the fault %q needs a Proof", fault.Name)

	ctx, cancel := context.WithTimeout(s.T.Context(), faultTimeout)
	defer cancel()

	f := &ActiveFault{s: s, fault: fault, injectStart: s.history.Now()}
	s.faults = append(s.faults, f) // a failed injection may have broken something, so it is healed too

	s.T.Logf("%5.1fs inject: %s", f.injectStart.Seconds(), fault.Name)
	if fault.Inject != nil {
		require.NoError(s.T, fault.Inject(ctx), "injecting %q", fault.Name)
	}

	f.injected = true
	f.injectEnd = s.history.Now()
	return f
}

// During injects a fault, and runs the checks concurrently, as [ForEach] does.
// It heals the fault when the duration has passed and all checks have returned.
func (s *ScenarioContext) During(fault Fault, duration time.Duration, checks ...func()) {
	s.T.Helper()
	active := s.Inject(fault)
	ForEach(append(checks, func() { s.Sleep(duration) }), func(check func()) { check() })
	active.Heal()
}

// Heal calls Proof to check that the fault took effect, and removes the fault. Later calls do nothing.
func (f *ActiveFault) Heal() {
	t := f.s.T
	t.Helper()
	if f.healed {
		return
	}
	f.healed = true

	ctx, cancel := context.WithTimeout(t.Context(), faultTimeout)
	defer cancel()
	defer f.remove(ctx) // runs even if Proof stops the test

	if !f.injected {
		return
	}

	evidence, err := f.fault.Proof(ctx)
	if err != nil {
		t.Errorf("the fault %q did not take effect: %v", f.fault.Name, err)
	}
	t.Logf("%5.1fs heal:   %s (%s)", f.s.history.Now().Seconds(), f.fault.Name, evidence)
}

func (f *ActiveFault) remove(ctx context.Context) {
	if f.fault.Heal != nil {
		require.NoError(f.s.T, f.fault.Heal(ctx), "healing %q", f.fault.Name)
	}
	f.healedAt = f.s.history.Now()
}

// healAll heals the active faults in reverse order.
func (s *ScenarioContext) healAll() {
	for _, f := range s.faults {
		defer f.Heal() // runs even if healing another fault stops the test
	}
}
