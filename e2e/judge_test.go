package e2e

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/stored"
	"likewise/e2e/suite"
	"likewise/regions/verify"
	"likewise/storage"
)

// requireRight fails the test unless every promise was kept: what callers were
// told, and what is read back now, is linearizable with versions that only
// rose; every node shows what is stored, and that is what a recount gives; and
// the log leads to the rows, counter shards and heads that are there.
func (d *deployment) requireRight(t *testing.T, ops []workload.Op) {
	t.Helper()
	if found := d.judge(t, ops); len(found) > 0 {
		require.Fail(t, "promises were broken", check.Report(found))
	}
}

// judge returns the promises that were broken. It is called when every
// operation has ended; one of unknown outcome may still take effect, and is
// waited for.
func (d *deployment) judge(t *testing.T, ops []workload.Op) []check.Violation {
	t.Helper()
	if count(ops, unknown) > 0 {
		d.settle(t)
	}
	verdict, err := d.bench().Judge(t.Context(), suite.Evidence{Ops: ops})
	require.NoError(t, err)
	final, err := stored.Snapshot(t.Context(), d.url)
	require.NoError(t, err)
	return append(verdict.Violations, check.Log(final)...)
}

// bench is who judges.
func (d *deployment) bench() *suite.Judge {
	return &suite.Judge{Store: d.store, Doors: d.clients, Token: token}
}

// counts returns what every node shows of videos, what is stored, and what a
// recount gives.
func (d *deployment) counts(t *testing.T, videos []string) []verify.Row {
	t.Helper()
	counts, err := d.bench().Counts(t.Context(), videos)
	require.NoError(t, err)
	return counts.Rows
}

// requireCounts fails the test unless every node shows these counts of a video.
func (d *deployment) requireCounts(t *testing.T, video string, likes, dislikes int64) {
	t.Helper()
	for _, c := range d.counts(t, []string{video}) {
		want := storage.Tally{Likes: likes, Dislikes: dislikes}
		require.Equal(t, want, c.Recount, "recount of %s", video)
		for _, shown := range c.Shown {
			require.Equal(t, want, shown.Tally, "%s shown by %s", video, shown.Node)
		}
	}
}

// runTraffic runs clients until the returned function is called, which gives
// their history.
func (d *deployment) runTraffic(t *testing.T, cfg workload.Config) (running *workload.Workload, stop func() []workload.Op) {
	t.Helper()
	cfg.Token = token
	if cfg.Regions == nil {
		cfg.Regions = d.frontDoors()
	}
	running, err := workload.New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- running.Run(ctx) }()
	stop = sync.OnceValue(func() []workload.Op {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("running traffic: %v", err)
		}
		return running.History().Ops()
	})
	t.Cleanup(func() { stop() })
	return running, stop
}

// acknowledged waits until n more Sets were acknowledged.
func acknowledged(t *testing.T, running *workload.Workload, n int64, while string) {
	t.Helper()
	before := running.Stats().Acknowledged
	eventually(t, "Sets are acknowledged "+while, func() bool { return running.Stats().Acknowledged >= before+n })
}

// requireNothingLost judges the history of traffic, in the clients' own terms
// and in those of requireRight.
func (d *deployment) requireNothingLost(t *testing.T, running *workload.Workload, ops []workload.Op) {
	t.Helper()
	if workload.Summarize(ops).Unknown > 0 {
		d.settle(t)
	}
	final, err := running.History().ReadBack(t.Context(), d.clients, token, workload.Keys(ops))
	require.NoError(t, err)
	require.Empty(t, workload.Lost(ops, final))
	d.requireRight(t, ops)
	summary := workload.Summarize(ops)
	t.Logf("%d acknowledged, %d failed, %d unknown, %d keys", summary.Acknowledged, summary.Failed, summary.Unknown, len(final))
}
