package history_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/history"
	likewisev1 "likewise/proto/likewise/v1"
)

// everything is traffic of all kinds there are.
func everything(t *testing.T, s *service) workload.Config {
	t.Helper()
	return workload.Config{
		Seed: 1, Run: "r", Prefix: "r-", Regions: s.serve(t), ClientsPerRegion: 4, Videos: 10, UsersPerClient: 5,
		Token: func(user string) (string, error) { return user, nil },
		More: workload.More{
			Hammered: 2, HammerShare: 0.15, Conditions: 0.2, Repeats: 0.1, LedgerShare: 0.15, Looks: true, LookShare: 0.15,
			Batches: 0.2, Tokens: 0.4, Ages: 0.2, AdminToken: "root", ShutShare: 0.15, ShutPause: 30 * time.Millisecond,
		},
	}
}

// recorded is what came of a run.
type recorded struct {
	ops     []workload.Op
	looks   []workload.Look
	changes []workload.Change
	began   time.Time
}

// run lets traffic run until enough Sets were acknowledged, and videos were
// disabled and enabled a few times.
func run(t *testing.T, cfg workload.Config, enough int64) recorded {
	t.Helper()
	running, err := workload.New(cfg)
	require.NoError(t, err)
	t.Cleanup(running.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- running.Run(ctx) }()
	h := running.History()
	require.Eventually(t, func() bool {
		return running.Figures().Acknowledged >= enough && len(h.Changes()) >= 4
	}, 4*time.Minute, 20*time.Millisecond)
	cancel()
	require.NoError(t, <-done)
	return recorded{ops: h.Ops(), looks: h.Looks(0), changes: h.Changes(), began: h.Began()}
}

// judge applies every checker of a history.
func (r recorded) judge() []check.Violation {
	ops, answers, states := history.Ops(r.ops), history.Answers(r.looks, r.began), history.States(r.changes)
	found := check.Linearizable(ops, check.Options{States: states})
	found = append(found, check.Versions(ops)...)
	found = append(found, check.States(ops, states)...)
	found = append(found, check.Answers(ops, answers)...)
	found = append(found, check.Frozen(answers, states)...)
	return append(found, check.Young(answers, 50*time.Millisecond)...)
}

func TestNothingIsWrongWithAServiceThatIsRight(t *testing.T) {
	t.Parallel()
	r := run(t, everything(t, newService(truth)), 800)
	require.Empty(t, check.Report(r.judge()))

	for name, is := range map[string]func(workload.Op) bool{
		"a condition that held":           func(op workload.Op) bool { return op.Expected != nil && op.Outcome == workload.OK },
		"a condition that did not":        func(op workload.Op) bool { return op.Refused == workload.VersionMismatch },
		"a key used for something else":   func(op workload.Op) bool { return op.Refused == workload.KeyReused },
		"a Set of a disabled video":       func(op workload.Op) bool { return op.Refused == workload.VideoShut },
		"a key that others fight over":    func(op workload.Op) bool { return op.Key.Video == "r-hammered-1" && op.Region == "us" },
		"a like once and for good":        func(op workload.Op) bool { return op.Key.Video == "r-ledger-0" },
		"an old result under an old key":  replayed(r.ops),
		"a Set at the second node of two": func(op workload.Op) bool { return op.Door == "us-2" },
	} {
		require.True(t, slices.ContainsFunc(r.ops, is), name)
	}
	for name, is := range map[string]func(workload.Look) bool{
		"with an age":                          func(l workload.Look) bool { return l.MaxAge > 0 },
		"with a token":                         func(l workload.Look) bool { return l.With != nil },
		"with a token of another region":       func(l workload.Look) bool { return l.With != nil && l.Region != regionOf(r.ops, l.With) },
		"beside a Set that they say is in":     func(l workload.Look) bool { return l.Beside && l.Own != nil },
		"of a video that is liked for good":    func(l workload.Look) bool { return l.Video == "r-ledger-1" },
		"of one that is disabled now and then": func(l workload.Look) bool { return l.Video == "r-shut-0" },
	} {
		require.True(t, slices.ContainsFunc(r.looks, is), name)
	}
	beats := history.Beats(r.ops, r.looks)
	require.True(t, slices.ContainsFunc(beats, func(b check.Beat) bool { return b.Kind == check.Look }))
	for i, op := range r.ops {
		require.Equal(t, op.Err == nil || op.Refused != workload.NotRefused, beats[i].Served, "a refusal is service: %v", op.Err)
	}
}

// replayed finds a Set that was told the version of one that had ended before it
// was called.
func replayed(ops []workload.Op) func(workload.Op) bool {
	type name struct {
		workload.Key
		idempotencyKey string
	}
	ended := map[name]time.Duration{}
	for _, op := range ops {
		n := name{op.Key, op.IdempotencyKey}
		if end, known := ended[n]; op.Outcome == workload.OK && op.Changed && (!known || op.End < end) {
			ended[n] = op.End
		}
	}
	return func(op workload.Op) bool {
		end, known := ended[name{op.Key, op.IdempotencyKey}]
		return op.IdempotencyKey != "" && op.Outcome == workload.OK && known && end < op.Start
	}
}

// regionOf is where a Set was acknowledged.
func regionOf(ops []workload.Op, r *workload.Receipt) string {
	i := slices.IndexFunc(ops, func(op workload.Op) bool { return op.Key == r.Key && op.Start == r.Start && op.End == r.End })
	return ops[i].Region
}

// The negative controls of the test above.
func TestEveryLieOfAServiceIsFound(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		lie  lie
		want []check.Rule // one of them at least
	}{
		"disabled videos take reactions":     {takesWhileShut, []check.Rule{check.TakenWhileShut}},
		"conditions are ignored":             {ignoresVersions, []check.Rule{check.NotLinearizable}},
		"a repeat is carried out again":      {forgetsKeys, []check.Rule{check.NotLinearizable, check.DoubleEffect}},
		"a key's result answers any request": {confusesKeys, []check.Rule{check.NotLinearizable}},
		"tokens and ages are ignored":        {ignoresTokens, []check.Rule{check.TokenIgnored, check.TooOld}},
		"old counts are said to be young":    {flattersAges, []check.Rule{check.Missing}},
		"changes are counted too late":       {countsTooLate, []check.Rule{check.Missing, check.TokenIgnored}},
		"acknowledged changes are lost":      {losesLikes, []check.Rule{check.NotLinearizable}},
		"counts of disabled videos go on":    {changesWhileShut, []check.Rule{check.NotFrozen, check.Invented, check.Missing}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var found []check.Violation
			for range 10 { // whether people come across it is chance
				found = run(t, everything(t, newService(test.lie)), 300).judge()
				if slices.ContainsFunc(found, func(v check.Violation) bool { return slices.Contains(test.want, v.Rule) }) {
					return
				}
			}
			require.Fail(t, "nothing was noticed", check.Report(found))
		})
	}
}

func TestOutcomesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	for want, op := range map[check.Outcome]workload.Op{
		check.OK:        {},
		check.Failed:    {Outcome: workload.Failed},
		check.Unknown:   {Outcome: workload.Unknown},
		check.Refused:   {Outcome: workload.Failed, Refused: workload.VersionMismatch, State: workload.State{Reaction: likewisev1.Reaction_LIKE, Version: 3}},
		check.KeyReused: {Outcome: workload.Failed, Refused: workload.KeyReused},
		check.VideoShut: {Outcome: workload.Failed, Refused: workload.VideoShut},
	} {
		got := history.Ops([]workload.Op{op})[0]
		require.Equal(t, want, got.Outcome)
		require.Equal(t, op.State.Version, got.Result.Version)
	}
}
