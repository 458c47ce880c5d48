//go:build faults

package runner

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/storage"
)

// errorRecorder is a testing.TB that records errors instead of failing.
type errorRecorder struct {
	testing.TB
	errors string
}

func (r *errorRecorder) Errorf(format string, args ...any) {
	r.errors += fmt.Sprintf(format+"\n", args...)
}

func (r *errorRecorder) FailNow() { runtime.Goexit() }

// errorsOf calls the given function with a ScenarioContext that has no cluster, and returns the test errors that the
// function reports.
func errorsOf(t *testing.T, options Options, run func(*ScenarioContext)) string {
	recorder := &errorRecorder{TB: t}
	var running sync.WaitGroup // FailNow ends only this goroutine
	running.Go(func() { run(&ScenarioContext{T: recorder, options: options, history: workload.NewHistory()}) })
	running.Wait()
	return recorder.errors
}

func TestScenarioFailsWhenAFaultHasNoEffect(t *testing.T) {
	require.Contains(t, errorsOf(t, Options{}, func(s *ScenarioContext) {
		s.Inject(Fault{Name: "cut", Proof: func(context.Context) (string, error) { return "", errors.New("no packet was affected") }})
		s.healAll()
	}), `the fault "cut" did not take effect`)
}

func TestScenarioFailsWhenConditionIsNotMetInTime(t *testing.T) {
	require.Contains(t, errorsOf(t, Options{}, func(s *ScenarioContext) {
		s.Within(time.Millisecond, "a write succeeds", func(context.Context) error { return errors.New("unavailable") })
	}), "waiting until a write succeeds: unavailable")
}

// outage builds a synthetic history of 10 s with a fault from 2 s to 4 s, and returns the history's measurements. The
// operations of the region "us" have the given outcome from 2 s to the time in the parameter until. All other
// operations succeed.
func outage(outcome workload.Outcome, until time.Duration, fault Fault) *measurements {
	var ops []workload.Op
	var reads []workload.CountRead
	for call := time.Duration(0); call < 10*time.Second; call += 100 * time.Millisecond {
		for client, region := range Regions() {
			op := workload.Op{Client: client, Region: region, Call: call, Return: call + time.Millisecond}
			if region == "us" && call >= 2*time.Second && call < until {
				op.Outcome = outcome
			}
			ops = append(ops, op)
			reads = append(reads, workload.CountRead{Client: client, Region: region, Call: op.Call, Return: op.Return, Outcome: op.Outcome})
		}
	}
	faults := []*ActiveFault{{fault: fault, injectStart: 2 * time.Second, injectEnd: 2 * time.Second}}
	return measure(ops, reads, faults, timeline{start: time.Second, healedAt: 4 * time.Second, end: 10 * time.Second})
}

func TestScenarioFailsWhenALimitIsExceeded(t *testing.T) {
	failures, unknowns := outage(workload.Failed, 6*time.Second, Fault{}), outage(workload.Unknown, 6*time.Second, Fault{})
	endless := outage(workload.Failed, time.Hour, Fault{})
	for _, tt := range []struct {
		measured *measurements
		limits   Limits
		want     string
	}{
		{failures, Limits{NoFailures: true}, "40 operations failed"},
		{failures, Limits{NoFailures: true}, "40 count reads failed"},
		{unknowns, Limits{NoUnknown: true}, "40 operations have an unknown outcome; the limit is 0"},
		{unknowns, Limits{MaxUnknown: 39}, "40 operations have an unknown outcome; the limit is 39"},
		{failures, Limits{FailoverTime: time.Second}, "the failover time was 4.001s"},
		{failures, Limits{RecoveryTime: time.Second}, "the recovery time was 2.001s"},
		{failures, Limits{MaxUnavailability: time.Second}, "Sets and Gets for client 1 in us, from 2.0s, was 4.001s"},
		{failures, Limits{MaxCountsUnavailability: time.Second}, "count reads for client 1 in us, from 2.0s, was 4.001s"},
		{endless, Limits{}, "never served an affected operation"},
		{endless, Limits{}, "did not recover"},
	} {
		require.Contains(t, errorsOf(t, Options{}, func(s *ScenarioContext) { s.checkLimits(tt.measured, tt.limits) }), tt.want)
	}

	strict := Limits{FailoverTime: time.Second, MaxUnavailability: time.Second}
	require.Empty(t, errorsOf(t, Options{LogTimeLimits: true}, func(s *ScenarioContext) { s.checkLimits(failures, strict) }))
	exempt := outage(workload.Failed, 6*time.Second, Fault{UnavailableRegions: []string{"us"}})
	require.Empty(t, errorsOf(t, Options{}, func(s *ScenarioContext) { s.checkLimits(exempt, strict) }))
}

func TestScenarioFailsWhenCheckersFindAViolation(t *testing.T) {
	drift := []check.Violation{{Rule: check.Drift}}
	require.Contains(t, errorsOf(t, Options{}, func(s *ScenarioContext) { s.checkViolations(drift, false) }), "violated its invariants")
	require.Contains(t, errorsOf(t, Options{}, func(s *ScenarioContext) { s.checkViolations(drift, true) }), "detected no lost write")
}

func TestChangeLogVerifierDetectsGapsAndBadChanges(t *testing.T) {
	const slot = storage.Slot(9)
	// The function part builds a section of one slot's change log, with matching stored rows and counts. The map
	// [videos] defines the log entries: each is a first like of the given video at the given offset.
	part := func(head int64, videos map[int64]storage.VideoID) check.Snapshot {
		s := check.Snapshot{Heads: map[storage.Slot]int64{slot: head}, Shards: map[check.ShardKey]storage.Tally{}}
		for offset := range head {
			if video, ok := videos[offset]; ok {
				key := workload.Key{Video: video, User: "alice"}
				s.Changes = append(s.Changes, check.Change{
					Slot: slot, Offset: offset, Key: key, Next: storage.Like, Version: 7, CounterSlot: slot, Began: 7,
				})
				s.Rows = append(s.Rows, check.Row{Slot: slot, Key: key, Reaction: storage.Like, Version: 7, CounterSlot: slot})
				s.Shards[check.ShardKey{Video: video, Slot: slot}] = storage.Tally{Likes: 1}
			}
		}
		return s
	}
	for name, tt := range map[string]struct {
		second check.Snapshot
		want   []check.Rule // the rule of the first violation, if any
	}{
		"accepts a part that continues the log":        {part(5, map[int64]storage.VideoID{3: "second-cat", 4: "second-dog"}), nil},
		"detects a gap between two parts":              {part(5, map[int64]storage.VideoID{4: "second-cat"}), []check.Rule{check.LogGap}},
		"detects a head that moved back":               {part(2, nil), []check.Rule{check.LogGap}},
		"detects a late change of an earlier scenario": {part(4, map[int64]storage.VideoID{3: "first-dog"}), []check.Rule{check.BadChange}},
		"detects a change that was applied twice":      {part(5, map[int64]storage.VideoID{3: "second-cat", 4: "second-cat"}), []check.Rule{check.BadChange}},
	} {
		t.Run(name, func(t *testing.T) {
			var verifier changeLogVerifier
			verifier.verify(part(3, map[int64]storage.VideoID{2: "first-cat"}), "first-")
			_, violations := verifier.verify(tt.second, "second-")
			var first []check.Rule
			if len(violations) > 0 {
				first = append(first, violations[0].Rule)
			}
			require.Equal(t, tt.want, first, check.Report(violations))
		})
	}
}
