package workload_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/regions/verify"
	"likewise/storage"
)

// fullConfig returns a workload that sends every kind of operation to a fake service.
func fullConfig(service *fakeService) workload.Config {
	addrs := []string{"node-1", "node-2"}
	return workload.Config{
		Seed: 1, ClientsPerRegion: 4, Videos: 10, UsersPerClient: 5,
		Regions:    []workload.Region{{Name: "eu", Addrs: addrs, OpsAddrs: addrs}, {Name: "us", Addrs: addrs, OpsAddrs: addrs}},
		Token:      func(user string) (string, error) { return user, nil },
		HTTPClient: func(string) *http.Client { return &http.Client{Transport: service} },
		Mix: workload.Mix{
			ContendedKeys: 2, ContendedShare: 0.15, ConditionalShare: 0.2, ReplayShare: 0.1, LikeOnlyShare: 0.15,
			CountReadShare: 0.15, BatchShare: 0.2, TokenShare: 0.4, MaxStalenessShare: 0.2, RecordCountReads: true,
			AdminToken: "root", ToggledShare: 0.15,
		},
	}
}

// run runs a workload for 1.5 s of fake time. It returns the workload and the result of [workload.Lost].
func run(t *testing.T, cfg workload.Config) (w *workload.Workload, lost []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var err error
		w, err = workload.New(cfg)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		require.NoError(t, w.Run(ctx))

		ops, nodes := w.History().Ops(), verify.Nodes{"eu-1": workload.Dial(cfg.HTTPClient("eu"), "node-1")}
		final, err := w.History().ReadBack(t.Context(), nodes, cfg.Token, workload.Keys(ops))
		require.NoError(t, err)
		lost = workload.Lost(ops, final)
	})
	return w, lost
}

func violations(h *workload.History) []check.Violation {
	ops, reads, changes := h.Ops(), h.CountReads(), h.StateChanges()
	return slices.Concat(
		check.Linearizable(ops, check.Options{StateChanges: changes}), check.VideoStates(ops, changes),
		check.CountReads(ops, reads), check.DisabledVideoCounts(reads, changes), check.MaxStaleness(reads, 0),
	)
}

func TestWorkloadPassesChecksOnCorrectService(t *testing.T) {
	t.Parallel()
	service := newFakeService(noBug)
	cfg := fullConfig(service)
	var beforeSetCalls atomic.Int64
	cfg.BeforeSet = func(storage.VideoID, storage.Reaction, storage.Reaction) error {
		beforeSetCalls.Add(1)
		return nil
	}
	w, lost := run(t, cfg)
	require.Empty(t, lost)
	require.Empty(t, check.Report(violations(w.History())))

	summary, stats := workload.Summarize(w.History().Ops()), w.Stats()
	require.EqualValues(t, service.changes, summary.Changed)
	require.EqualValues(t, summary.Acknowledged, stats.Acknowledged)
	require.InEpsilon(t, 2*oneWayDelay, stats.SetP50, 0.02)
	require.InEpsilon(t, 2*oneWayDelay, stats.CountsP99, 0.02)
	require.Equal(t, stats, w.RecentStats())
	require.Zero(t, w.RecentStats())
	require.Greater(t, int(beforeSetCalls.Load()), summary.Acknowledged+summary.Failed+summary.Unknown, "BeforeSet also runs before retries")
}

// The test gives the fake service one bug at a time, and expects a checker to reject the workload's history. This shows
// that the workload and the checkers can detect real bugs.
func TestWorkloadExposesServiceBugs(t *testing.T) {
	t.Parallel()
	for b, want := range map[bug]check.Rule{
		ignoresVideoState:      check.AcceptedWhileDisabled,
		ignoresExpectedVersion: check.NotLinearizable,
		ignoresIdempotencyKey:  check.NotLinearizable,
		ignoresKeyReuse:        check.NotLinearizable,
		ignoresFreshness:       check.TokenIgnored,
		forgesAsOf:             check.MissingWrite,
		undercounts:            check.MissingWrite,
		losesWrites:            check.NotLinearizable,
		changesDisabledCounts:  check.ChangedWhileDisabled,
	} {
		t.Run(string(b), func(t *testing.T) {
			t.Parallel()
			w, lost := run(t, fullConfig(newFakeService(b)))
			require.Contains(t, check.Report(violations(w.History())), string(want)+": ")
			if b == losesWrites {
				require.NotEmpty(t, lost)
			}
		})
	}
}

func TestWorkloadSendsEveryKindOfOperation(t *testing.T) {
	t.Parallel()
	w, _ := run(t, fullConfig(newFakeService(noBug)))
	ops, reads := w.History().Ops(), w.History().CountReads()
	hasConcurrent := func(a workload.Op, match func(b workload.Op) bool) bool {
		return slices.ContainsFunc(ops, func(b workload.Op) bool {
			return a.Client == b.Client && a.Call == b.Call && a.Node != b.Node && match(b)
		})
	}
	for name, match := range map[string]func(workload.Op) bool{
		"Get":                    func(op workload.Op) bool { return op.Kind == workload.Get },
		"undo":                   func(op workload.Op) bool { return op.Result.Changed && op.Desired == storage.None },
		"switch":                 func(op workload.Op) bool { return op.Result.Previous == storage.Like && op.Desired == storage.Dislike },
		"Set of the hot video":   func(op workload.Op) bool { return op.Key.Video == workload.HotVideo },
		"retry after a timeout":  func(op workload.Op) bool { return op.Attempts > 1 },
		"met condition":          func(op workload.Op) bool { return op.Expected != nil && op.Outcome == workload.OK },
		"unmet condition":        func(op workload.Op) bool { return op.Outcome == workload.VersionMismatch },
		"reused idempotency key": func(op workload.Op) bool { return op.Outcome == workload.KeyReused },
		"Set of disabled video":  func(op workload.Op) bool { return op.Outcome == workload.VideoDisabled },
		"duplicate": func(a workload.Op) bool {
			return a.IdempotencyKey != "" && hasConcurrent(a, func(b workload.Op) bool { return a.IdempotencyKey == b.IdempotencyKey })
		},
		"Sets from two regions": func(a workload.Op) bool {
			return hasConcurrent(a, func(b workload.Op) bool { return a.Region != b.Region })
		},
	} {
		require.True(t, slices.ContainsFunc(ops, match), name)
	}
	for name, match := range map[string]func(workload.CountRead) bool{
		"maximum staleness":       func(r workload.CountRead) bool { return r.MaxStaleness > 0 },
		"token in another region": func(r workload.CountRead) bool { return r.TokenOf != nil && r.Client%2 == 0 && r.Region == "us" },
		"counts in a Set's reply": func(r workload.CountRead) bool { return r.InSetReply && r.Includes != nil },
	} {
		require.True(t, slices.ContainsFunc(reads, match), name)
	}
	likeOnly := slices.DeleteFunc(ops, func(op workload.Op) bool { return !strings.HasPrefix(string(op.Key.Video), "like-only") })
	require.NotEmpty(t, likeOnly)
	require.Len(t, workload.Keys(likeOnly), len(likeOnly), "each key of a like-only video gets one Set")
}
