//go:build environments

package sqlstore_test

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// sentSince returns the sent statements that start with prefix, skipping the first n statements sent.
func (e *emulated) sentSince(n int, prefix string) (found []string) {
	for _, statement := range e.Sent()[n:] {
		if strings.HasPrefix(statement, prefix) {
			found = append(found, statement)
		}
	}
	return found
}

const (
	lockHead    = "SELECT slot, next_offset, counts_async"
	touchHead   = "UPDATE likewise.slots SET next_offset = next_offset"
	advanceHead = "UPDATE likewise.slots SET next_offset = CASE"
)

// likeConcurrently has the users like a video concurrently. Every write must succeed and
// report a change.
func likeConcurrently(t *testing.T, s *sqlstore.Store, video storage.VideoID, users ...storage.UserID) {
	t.Helper()
	var replies []<-chan txn.Reply
	for _, user := range users {
		replies = append(replies, setAsync(t.Context(), s, set(video, user, storage.Like)))
	}
	for _, reply := range replies {
		got := <-reply
		require.NoError(t, got.Err)
		require.True(t, got.Result.Changed)
	}
}

// R8: SetVideoState waits for in-flight writes by locking each slot's head row in a separate transaction. If one of
// these transactions fails, SetVideoState retries only that transaction.
func TestCockroachSetVideoStateLocksHeadsOneByOne(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	readTopology(t, s)
	e.Inject(fakecockroach.Rule{On: "^" + lockHead, Do: fakecockroach.Fail("40001"), Skip: 100, Times: 5})
	before := len(e.Sent())
	setState(t, s, "cat", storage.VideoDisabled)
	require.Len(t, e.sentSince(before, lockHead), storage.Slots+5)
	require.Len(t, e.sentSince(before, touchHead), storage.Slots, "each head is updated, because an unreplicated lock can be lost")
	regions := regexp.MustCompile(`home_region = '(\w+)'`)
	seen := map[string]int{}
	for _, statement := range e.sentSince(before, touchHead) {
		seen[regions.FindStringSubmatch(statement)[1]]++
	}
	require.Equal(t, map[string]int{"eu": 86, "us": 85, "ap": 85}, seen)
	_, err := s.Set(t.Context(), set("cat", "ann", storage.Like))
	var state *storage.VideoStateError
	require.ErrorAs(t, err, &state)
}

// largestBatch returns the upper bound, in writes, of the highest non-empty bucket in the histogram of batch sizes.
func largestBatch(t *testing.T, registry *prometheus.Registry) (bound float64) {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != "likewise_storage_batch_writes" {
			continue
		}
		below := uint64(0)
		for _, bucket := range family.GetMetric()[0].GetHistogram().GetBucket() {
			if bucket.GetCumulativeCount() > below {
				below, bound = bucket.GetCumulativeCount(), bucket.GetUpperBound()
			}
		}
	}
	return bound
}

// likeInOneSlot opens a store and queues 100 likes for one slot at once. It returns the number of writes in the largest
// batch, rounded up to a histogram bucket. It also counts the logged warnings that CockroachDB's write pipelining limit
// is too low.
func likeInOneSlot(t *testing.T, e *emulated) (largest float64, warnings int) {
	t.Helper()
	core, logs := observer.New(zap.WarnLevel)
	registry := prometheus.NewRegistry()
	s := e.open(t, func(c *sqlstore.Config) { c.Log, c.Registerer = zap.New(core), registry })
	var likes []storage.Set
	for _, user := range usersOf("cat", 7, 100) {
		likes = append(likes, set("cat", user, storage.Like))
	}
	requireSetAll(t, s, likes...)
	return largestBatch(t, registry), logs.FilterField(zap.String("raise_by", "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048")).Len()
}

func TestCockroachBatchesStayWithinPipeliningLimit(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	largest, warnings := likeInOneSlot(t, e)
	require.InDelta(t, 32, largest, 0, "128 key-value pairs, four per write")
	require.Equal(t, 1, warnings)
	storagetest.Audit(t, e.direct)

	conn := storagetest.Conn(t, e.url)
	storagetest.Exec(t, conn, "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048")
	storagetest.Exec(t, storagetest.Conn(t, e.direct), "TRUNCATE reactions, counter_shards")
	largest, warnings = likeInOneSlot(t, e)
	require.Greater(t, largest, 32.0)
	require.Zero(t, warnings)
}

// When a CockroachDB node shuts down gracefully, the store reconnects to another node, and no caller gets an error.
func TestCockroachGatewayDrainCausesNoErrors(t *testing.T) { // R44
	t.Parallel()
	e := onCockroach(t)
	other := emulate(t, e.direct).Server
	both, err := url.Parse(e.url)
	require.NoError(t, err)
	both.Host += "," + other.Addr()
	s := storagetest.Open(t, both.String(), func(c *sqlstore.Config) { c.Committer.Workers = 8 })

	var stopped atomic.Bool
	var wg sync.WaitGroup
	for writer := range 8 {
		wg.Go(func() {
			for i := 0; !stopped.Load(); i++ {
				_, err := s.Set(t.Context(), set("cat", storage.UserID(fmt.Sprintf("%d-%d", writer, i%50)), storage.Reaction(1+i%2)))
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 4 {
		wg.Go(func() {
			for !stopped.Load() {
				_, err := s.Get(t.Context(), slotOf("cat", "0-0"), "cat", "0-0")
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	busy := func(on *fakecockroach.Server, more int) {
		before := len(on.Sent())
		wait.Until(t, "the gateway has served many statements", func() bool { return len(on.Sent()) > before+more })
	}
	defer stopped.Store(true)
	busy(e.Server, 1000)
	e.Drain()
	busy(other, 1000)
	stopped.Store(true)
	wg.Wait()
	storagetest.Audit(t, e.direct)
}

// R43: when a region is unavailable, only writes to the slots of that region fail.
func TestCockroachUnavailableRegionDoesNotFailOtherRegions(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t, oneWorker)
	readTopology(t, s)
	likeConcurrently(t, s, "dog", usersOf("dog", 0, 1)...)
	lost := e.Inject(fakecockroach.Rule{On: "FROM likewise.slots WHERE home_region = 'ap'", Do: fakecockroach.Stall(), Times: fakecockroach.Always})
	var stalled []<-chan txn.Reply
	for _, slot := range []storage.Slot{200, 201} {
		stalled = append(stalled, setAsync(t.Context(), s, set("dog", usersOf("dog", slot, 1)[0], storage.Like)))
	}
	<-lost.Triggered()
	for slot := range storage.Slot(20) {
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 2)[1])
	}
	require.Zero(t, len(stalled[0])+len(stalled[1]), "the writes to the unavailable region still wait")
	lost.Heal()
	e.ResetAll()
	require.NoError(t, errors.Join((<-stalled[0]).Err, (<-stalled[1]).Err))
	storagetest.Audit(t, e.direct)
}

// A failed transaction keeps its connection, so a failing database does not also receive extra logins.
func TestCockroachFailedTransactionKeepsConnection(t *testing.T) { // R43
	t.Parallel()
	for _, state := range []string{"XXC02", "55P03", "57014", "XXUUU"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			s := e.open(t)
			var users []storage.UserID
			for i := range 12 {
				users = append(users, storage.UserID(fmt.Sprint("user-", i)))
			}

			refusing := e.Inject(fakecockroach.Rule{On: "FROM likewise.slots", Do: fakecockroach.Fail(state), Times: 24})
			before := s.DB.Writes.Stat().NewConnsCount()
			likeConcurrently(t, s, "dog", users...)

			require.LessOrEqual(t, s.DB.Writes.Stat().NewConnsCount()-before, int64(len(users)), "at most one connection per concurrent write")
			require.Equal(t, 24, refusing.Hits())
			storagetest.Audit(t, e.direct)
		})
	}
}
