package sqlstore_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// R9, R10, R20, R22, R41: the scenarios that run on PostgreSQL also pass in the CockroachDB
// dialect.
func TestScenariosInCockroachDialect(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]dialectScenario{
		"nodes that all own a slot agree":            concurrentSwitches,
		"concurrent duplicates have one effect":      duplicates,
		"shared counter shards do not deadlock":      sharedShards,
		"a vanished node frees its slots":            unreachableNode,
		"a missing head is a stale map":              missingHead,
		"a dropped COMMIT has one effect":            ambiguousCommit(pgproxy.DropCommitBefore()),
		"a lost answer to COMMIT has one effect":     ambiguousCommit(pgproxy.DropCommitReplyAfter()),
		"a COMMIT that comes late has one effect":    ambiguousCommit(pgproxy.HoldCommit().HealAfter(700 * time.Millisecond)),
		"a flush after the timeout has no effect":    ambiguousCommit(pgproxy.HoldFlush().HealAfter(2500 * time.Millisecond)),
		"no write commits after a video is disabled": disableDuringWrites(pgproxy.HoldCommit().HealAfter(700 * time.Millisecond)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, run(t, onCockroach(t).database()))
		})
	}
}

// Two nodes write the reactions of the same two users. Every transaction that waited for a
// lock restarts, because PostgreSQL's SERIALIZABLE is stricter here than CockroachDB's.
func TestSerializableTransactionRestartsAfterLockWait(t *testing.T) { // R41
	t.Parallel()
	e := onCockroach(t, func(o *fakecockroach.Options) { o.Serializable = true })
	registry := prometheus.NewRegistry()
	nodes := []*sqlstore.Store{open(t, e.url, oneWorker, longTimeout), open(t, e.url, oneWorker, longTimeout, func(c *sqlstore.Config) { c.Registerer = registry })}
	restarts := func() float64 { return metricSum(t, registry, "likewise_storage_attempt_failures_total") }
	var changes atomic.Int64
	var f findings
	for round := 0; round < 30 && (round < 3 || restarts() == 0); round++ {
		var wg sync.WaitGroup
		for caller := range 8 {
			wg.Go(func() {
				for i := range 6 {
					user := storage.UserID(fmt.Sprintf("user-%d", i%2))
					got, err := nodes[caller%2].Set(t.Context(), set("hot", user, storage.Reaction((caller+i)%3)))
					switch {
					case err != nil:
						f.add("set: %v", err)
					case got.Changed:
						changes.Add(1)
					}
				}
			})
		}
		wg.Wait()
	}
	require.Empty(t, f.found)
	require.Positive(t, restarts(), "no transaction restarted")
	require.Equal(t, changes.Load(), count(t, e.direct, "SELECT count(*) FROM changes"))
	require.Empty(t, anomalies(t, e.direct))
}

func TestModelInCockroachDialect(t *testing.T) { // R9, R10, R22
	t.Parallel()
	s := open(t, onCockroach(t).url, oneWorker, longTimeout)
	runs := 0
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		if runs++; runs > 20 {
			return // enough in this dialect: the same model runs a hundred times on PostgreSQL
		}
		video := storage.VideoID(fmt.Sprintf("run-%d", runs))
		r := &register{keys: map[string]remembered{}}
		for range rapid.IntRange(1, 15).Draw(t, "steps") {
			checkRandomWrite(ctx, t, s, r, video, "ann")
		}
		state, err := s.Get(ctx, slotOf(video, "ann"), video, "ann")
		require.NoError(t, err)
		require.Equal(t, r.state, state)
		recount, err := s.Recount(ctx, video)
		require.NoError(t, err)
		require.Equal(t, storage.Recount{Stored: tally(r.state.Reaction), Rows: tally(r.state.Reaction)}, recount)
	})
}
