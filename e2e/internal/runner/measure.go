package runner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
)

// steadyPeriod is the time for which no operation may fail before the workload counts as recovered.
const steadyPeriod = time.Second

// timeline holds the times of a scenario's phases, as returned by [workload.History.Now].
type timeline struct {
	start    time.Duration // the warm-up ended
	healedAt time.Duration // the last fault was healed
	end      time.Duration // the runner began to stop the workload
}

// measurements describes the effect of a scenario's faults on the workload. The fields of [Limits] define failover
// time, recovery time and unavailability.
type measurements struct {
	served           int
	failed, unknown  []workload.Op
	failedCountReads int

	failoverTime, recoveryTime           time.Duration
	unavailability, countsUnavailability check.Unavailability
	noFailover                           []string // faults after which a region served no affected operation
	recovered                            bool
}

func (m *measurements) String() string {
	return fmt.Sprintf("%d served, %d failed, %d unknown; failover %.2fs, recovery %.2fs, max unavailability %.2fs (counts %.2fs)",
		m.served, len(m.failed), len(m.unknown), m.failoverTime.Seconds(), m.recoveryTime.Seconds(),
		m.unavailability.Duration().Seconds(), m.countsUnavailability.Duration().Seconds())
}

func measure(ops []workload.Op, reads []workload.CountRead, faults []*ActiveFault, at timeline) *measurements {
	m := &measurements{}
	m.countOutcomes(ops, reads, at.start)

	samples := check.Samples(ops, nil)
	var unavailableRegions []string
	for _, f := range faults {
		took, ok := f.failoverTime(samples)
		if !ok {
			m.noFailover = append(m.noFailover, f.fault.Name)
		}
		m.failoverTime = max(m.failoverTime, took)
		unavailableRegions = append(unavailableRegions, f.fault.UnavailableRegions...)
	}

	m.recoveryTime, m.recovered = check.RecoveryTime(samples, at.healedAt, steadyPeriod, Regions()...)

	// Ignore a client's calls to other regions when measuring availability. Such calls are so rare that the gaps
	// between them would look like outages. Client number i belongs to the region regions[i%len(regions)].
	regions := Regions()
	remote := func(s check.OpSample) bool { return s.Region != regions[s.Client%len(regions)] }
	exempt := func(s check.OpSample) bool { return remote(s) || slices.Contains(unavailableRegions, s.Region) }
	remoteCalls := slices.DeleteFunc(slices.Clone(samples), func(s check.OpSample) bool { return !remote(s) })

	m.unavailability = check.MaxUnavailability(slices.DeleteFunc(samples, exempt), at.start, at.end, remoteCalls...)
	m.countsUnavailability = check.MaxUnavailability(slices.DeleteFunc(check.Samples(nil, reads), remote), at.start, at.end)
	return m
}

// countOutcomes counts the served, failed and unknown operations. It ignores operations that returned before start.
func (m *measurements) countOutcomes(ops []workload.Op, reads []workload.CountRead, start time.Duration) {
	for _, op := range ops {
		switch {
		case op.Return < start:
		case op.Outcome == workload.Unknown:
			m.unknown = append(m.unknown, op)
		case op.Outcome == workload.Failed:
			m.failed = append(m.failed, op)
		default:
			m.served++
		}
	}

	for _, read := range reads {
		if read.Return >= start && read.MustSucceed() && !read.Retried && read.Outcome != workload.OK {
			m.failedCountReads++
		}
	}
}

// failoverTime measures, for each region, the time from the fault's injection until the region serves an operation
// that the fault affects. It returns the longest time, and ignores [Fault.UnavailableRegions]. It returns false if a
// region received affected operations and served none of them.
func (f *ActiveFault) failoverTime(samples []check.OpSample) (longest time.Duration, ok bool) {
	byRegion := map[string][]check.OpSample{}
	for _, s := range samples {
		if s.Call >= f.injectEnd && !slices.Contains(f.fault.UnavailableRegions, s.Region) &&
			(f.fault.Affects == nil || f.fault.Affects(s.Region, s.Key)) {
			byRegion[s.Region] = append(byRegion[s.Region], s)
		}
	}

	for _, affected := range byRegion {
		took, served := check.FailoverTime(affected, f.injectStart)
		if !served {
			return 0, false
		}
		longest = max(longest, took)
	}
	return longest, true
}

// awaitSteadyState waits until every region serves operations and no operation has failed for steadyPeriod. It
// considers only operations that returned after the time since. It returns false if it times out.
func (s *ScenarioContext) awaitSteadyState(since, limit time.Duration) bool {
	var samples []check.OpSample
	seen := 0
	for deadline := time.Now().Add(s.Timeout(limit)); time.Now().Before(deadline); {
		s.Sleep(200 * time.Millisecond)

		ops := s.history.OpsSince(seen)
		seen += len(ops)
		for _, op := range ops {
			if !op.Outcome.Served() {
				since = max(since, op.Return)
			}
		}

		samples = slices.DeleteFunc(append(samples, check.Samples(ops, nil)...), func(s check.OpSample) bool { return s.Return <= since })
		if _, ok := check.RecoveryTime(samples, since, steadyPeriod, Regions()...); ok {
			return true
		}
	}
	return false
}

func (l Limits) withDefaults() Limits {
	l.RecoveryTime = cmp.Or(l.RecoveryTime, 30*time.Second)
	l.MaxCountsUnavailability = cmp.Or(l.MaxCountsUnavailability, 8*time.Second)
	return l
}

// checkLimits fails the test if the workload exceeded a limit, or never recovered.
func (s *ScenarioContext) checkLimits(m *measurements, limits Limits) {
	t := s.T
	limits = limits.withDefaults()

	for _, fault := range m.noFailover {
		t.Errorf("after the fault %q, a region never served an affected operation", fault)
	}
	if !m.recovered {
		t.Errorf("the workload did not recover after all faults were healed")
	}

	if limits.NoFailures && len(m.failed) > 0 {
		t.Errorf("%d operations failed; the first is %s", len(m.failed), describe(m.failed[0]))
	}
	if limits.NoFailures && m.failedCountReads > 0 {
		t.Errorf("%d count reads failed", m.failedCountReads)
	}
	if (limits.NoUnknown || limits.MaxUnknown > 0) && len(m.unknown) > limits.MaxUnknown {
		t.Errorf("%d operations have an unknown outcome; the limit is %d; the first is %s",
			len(m.unknown), limits.MaxUnknown, describe(m.unknown[0]))
	}

	s.checkTime("the failover time", m.failoverTime, limits.FailoverTime)
	s.checkTime("the recovery time", m.recoveryTime, limits.RecoveryTime)
	s.checkUnavailability("Sets and Gets", m.unavailability, limits.MaxUnavailability)
	s.checkUnavailability("count reads", m.countsUnavailability, limits.MaxCountsUnavailability)
}

func (s *ScenarioContext) checkUnavailability(kind string, u check.Unavailability, limit time.Duration) {
	name := fmt.Sprintf("the unavailability of %s for client %d in %s, from %.1fs,", kind, u.Client, u.Region, u.From.Seconds())
	s.checkTime(name, u.Duration(), limit)
}

// describe formats an operation as one line, with its key, its attempts and its error.
func describe(op workload.Op) string {
	line := fmt.Sprintf("%s %s; attempt %d went to %s", op.Key, op, op.Attempts, op.Node)
	if op.Err != nil {
		line += fmt.Sprintf(", and ended at %s with %q", op.Return, op.Err)
	}
	return line
}
