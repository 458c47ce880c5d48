//go:build faults && unguarded

package faults

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/e2e/check"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage/storagetest"
)

// eagerRefresh makes a node load counts on every read, and serve old counts. So clients see every value that the node caches.
var eagerRefresh = []string{"--counts-refresh=1ms", "--counts-max-age=60s"}

// A test cannot force these races, because they lie inside one SQL statement or inside a node's cache.
// So each control repeats a round of likes and reads until a count lacks a like.
// With the guard, at least as many operations must then pass.
func TestNegativeCountGuards(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, guard string
		start       func(*testing.T, cluster.Config) (round func() *countLoad)
	}{
		{"standby replays during a read", "heartbeat", readDuringReplay},
		{"standby catches up during a read", "heartbeat", readDuringCatchUp},
		{"pushed counts arrive late", "rev", readDuringLatePushes},
	} {
		t.Run(tt.guard+"/"+tt.name, func(t *testing.T) {
			t.Parallel()
			var off, on result
			t.Run("off", func(t *testing.T) {
				round := tt.start(t, withoutGuards(t, tt.guard))
				wait.Until(t, "a checker detects the missing guard", func() bool { return off.add(round()) })
				requireViolation(t, off, check.MissingWrite)
			})
			t.Run("on", func(t *testing.T) {
				for round := tt.start(t, withoutGuards(t)); on.ops <= off.ops; {
					on.add(round())
					require.Empty(t, check.Report(on.violations))
				}
			})
		})
	}
}

// add adds a finished round to the result, and reports whether the round had a violation.
func (r *result) add(round *countLoad) bool {
	r.ops += int(round.likes.Load() + round.counts.Load()/int64(len(round.videos)))
	if violation := round.violation.Load(); violation != nil {
		r.violations = append(r.violations, *violation)
	}
	return len(r.violations) > 0
}

// startReaders reads all videos at the nodes, almost without a pause.
func (l *countLoad) startReaders(nodes ...*cluster.Node) (stop func()) {
	return l.repeat(nodes, 1, time.Millisecond, func(n *cluster.Node) { l.read(n, &likewisev1.BatchGetCountsRequest{VideoIds: l.videos}) })
}

// sendLikes sends 200 likes through the nodes. It stops earlier if a reader finds a violation.
func (l *countLoad) sendLikes(nodes ...*cluster.Node) {
	stop := l.repeat(nodes, 6, 0, l.like)
	defer stop()
	wait.Until(l.t, "the nodes acknowledge 200 likes", func() bool { return l.likes.Load() >= 200 || l.violation.Load() != nil })
}

// startStandbyReader starts a fixture and a rival that reads counts from a standby. The rival gets no pushed counts.
// Without the guard "heartbeat", the standby's query takes the time of the last replayed commit as its as-of.
// That commit may be newer than the query's snapshot.
func startStandbyReader(t *testing.T, cfg cluster.Config) (*fixture, *cluster.Node, *postgres.Standby) {
	t.Helper()
	cfg.Args = eagerRefresh
	f, standby := start(t, cfg), storagetest.Standby(t)
	reader := f.startRival(t, "--replica-url", storagetest.StandbyURL(t, standby, f.Config.DatabaseURL)).Nodes()[0]
	newCountLoad(t, f.Cluster, 0).awaitStandbyCounts(t, reader)
	return f, reader, standby
}

func readDuringReplay(t *testing.T, cfg cluster.Config) func() *countLoad {
	f, reader, _ := startStandbyReader(t, cfg)
	return func() *countLoad {
		l := newCountLoad(t, f.Cluster, 10)
		stop := l.startReaders(reader)
		l.sendLikes(f.target)
		stop()
		return l
	}
}

func readDuringCatchUp(t *testing.T, cfg cluster.Config) func() *countLoad {
	f, reader, standby := startStandbyReader(t, cfg)
	return func() *countLoad {
		l := newCountLoad(t, f.Cluster, 10)
		require.NoError(t, standby.PauseReplay(t.Context()))
		stop := l.startReaders(reader)
		l.sendLikes(f.target)
		require.NoError(t, standby.ResumeReplay(t.Context()))
		l.awaitStandbyCounts(t, reader)
		stop()
		return l
	}
}

// readDuringLatePushes likes and reads one video in two regions. After a commit, a node pushes the counter shard's new value to
// the other region, where it arrives 20 ms later. Without the guard "rev", that value replaces a newer value in the cache.
func readDuringLatePushes(t *testing.T, cfg cluster.Config) func() *countLoad {
	cfg.Regions, cfg.RTT, cfg.Args = []string{"eu", "us"}, wan.Uniform(40*time.Millisecond), eagerRefresh
	f := start(t, cfg)
	return func() *countLoad {
		l := newCountLoad(t, f.Cluster, 1)
		stop := l.startReaders(f.Nodes()...)
		l.sendLikes(f.Nodes()...)
		stop()
		return l
	}
}
