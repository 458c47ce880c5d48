package suite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/world"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// Stage is where one run of a scenario takes place: a world, and clients in it
// that read and write all the time. It is safe for concurrent use.
type Stage struct {
	World *world.World
	// Traffic are the clients, with what they were told so far.
	Traffic *workload.Workload
	// Rand decides what the scenario leaves to chance. The same seed gives the
	// same choices as long as the scenario asks in the same order.
	Rand *rand.Rand
	// Run names this run of the scenario among all in its world. It begins the names
	// of the videos and users of the clients.
	Run  string
	Seed uint64

	clients clients
	regions []string
	report  func(string)
	crowded bool

	mu       sync.Mutex
	injected []*Injected   // guarded by mu
	others   []workload.Op // guarded by mu
	restored time.Duration // when Restored was called, or 0; guarded by mu
}

// Restored records that a restore has just discarded acknowledged writes on
// purpose. The judge then checks the history only of keys that are first used
// later, and no recorded count reads. It still checks the log and all final counts.
func (s *Stage) Restored() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restored = s.Now()
}

// withoutLostHistory removes the evidence that a restore made invalid.
func (s *Stage) withoutLostHistory(e Evidence) Evidence {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restored == 0 {
		return e
	}
	usedBefore := map[workload.Key]bool{}
	for _, op := range e.Ops {
		if op.Call < s.restored {
			usedBefore[op.Key] = true
		}
	}
	e.Videos, e.Answers = e.videos(), nil
	e.Ops = slices.DeleteFunc(e.Ops, func(op workload.Op) bool { return usedBefore[op.Key] })
	return e
}

// Ask has somebody beside the clients carry out a Set or a Get, once, and has it
// judged with theirs; see [workload.Send].
func (s *Stage) Ask(ctx context.Context, door likewisev1connect.ReactionServiceClient, op workload.Op) error {
	op = workload.Send(ctx, door, s.clients.History().Began(), op)
	err := op.Err
	s.mu.Lock()
	defer s.mu.Unlock()
	op.Client = nobody - 1 - len(s.others) // a person of his own
	s.others = append(s.others, op)
	return err
}

func (s *Stage) recorded() []workload.Op {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.others
}

// Fault injects a fault. Its healing is sure from the moment before: it is healed
// by Injected.Heal, or at the end of the scenario, the last fault first.
func (s *Stage) Fault(ctx context.Context, f Fault) (*Injected, error) {
	i := &Injected{fault: f, clock: s.Now, report: s.report}
	s.mu.Lock()
	s.injected = append(s.injected, i)
	s.mu.Unlock()
	return i, i.inject(ctx)
}

// Now is the time since the clients started, on the clock of their history.
func (s *Stage) Now() time.Duration { return s.clients.History().Now() }

// Say tells whoever watches what happens, in a few words.
func (s *Stage) Say(format string, args ...any) { s.report(fmt.Sprintf(format, args...)) }

// Patience is for how long to wait for what a scenario promises within limit: longer
// where its limits do not hold (see Runner.Soak).
func (s *Stage) Patience(limit time.Duration) time.Duration {
	const crowds = 6
	if s.crowded {
		return crowds * limit
	}
	return limit
}

// Let lets the clients go on for a while, with everything as broken as it is.
func (s *Stage) Let(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

const (
	// untilTimeout is how long a condition is waited for.
	untilTimeout = 45 * time.Second
	untilEvery   = 50 * time.Millisecond
)

// Until waits until something is so, for 45 s at most. What completes the
// sentence "it was waited in vain until …". An error of is means "not yet"; the
// last one is part of the error.
func (s *Stage) Until(ctx context.Context, what string, is func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, untilTimeout, fmt.Errorf("it was waited in vain until %s", what))
	defer cancel()
	tick := time.NewTicker(untilEvery)
	defer tick.Stop()
	for {
		ok, err := is(ctx)
		if ok && err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Acknowledged waits until n more Sets were acknowledged, as a measure of
// progress that a slow machine does not upset.
func (s *Stage) Acknowledged(ctx context.Context, n int64) error {
	before := s.clients.Stats().Acknowledged
	return s.Until(ctx, fmt.Sprintf("%d more Sets were acknowledged", n), func(context.Context) (bool, error) {
		return s.clients.Stats().Acknowledged >= before+n, nil
	})
}

// heal heals everything that is not healed yet, the last fault first.
func (s *Stage) heal(ctx context.Context) error {
	var errs []error
	for _, i := range slices.Backward(s.faults()) {
		errs = append(errs, i.Heal(ctx))
	}
	return errors.Join(errs...)
}

func (s *Stage) faults() []*Injected {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.injected)
}

// incidents are what the faults mean for measurements. All are healed.
func (s *Stage) incidents() []incident {
	var incidents []incident
	for _, i := range s.faults() {
		if !i.broken {
			incidents = append(incidents, i.incident())
		}
	}
	return incidents
}

// healedAt is when the last fault was healed. All have been.
func (s *Stage) healedAt() time.Duration {
	var last time.Duration
	for _, i := range s.faults() {
		last = max(last, i.over)
	}
	return last
}

// proofs says by what one saw that the faults took hold. All are healed.
func (s *Stage) proofs() []string {
	var proofs []string
	for _, i := range s.faults() {
		if i.proof != "" {
			proofs = append(proofs, i.fault.Name+": "+i.proof)
		}
	}
	return proofs
}
