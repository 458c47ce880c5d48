//go:build faults

package faults

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// maxSlotBlocked is how long a node that is paused or cut off may block writes to a slot.
const maxSlotBlocked = 3 * time.Second

// A node stops in the middle of a write. The node must lose no write, apply no write twice, and not block other nodes for long.
func TestNodePauseNeitherLosesNorRepeatsWrites(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "the test reads pg_stat_activity")
	parallelIfShort(t)
	f := startFourNodes(t, cluster.Config{})
	t.Run("paused with queued writes", func(t *testing.T) { f.Verify(t, f.pauseWithQueuedWrites(t)) })
	for name, stall := range map[string]stallFunc{"paused-in-transaction": f.pauseInTransaction, "cut-off-in-transaction": f.cutOffInTransaction} {
		t.Run(name, func(t *testing.T) {
			r := f.NewRecorder(t)
			op := f.writeBehindStalledTransaction(t, r, storage.VideoID(name), stall)
			requireOK(t, op)
			require.Equal(t, storage.Like, op.Result.Previous, "the stalled transaction committed, so the test proves nothing")
			checkRecoveryTime(t, op.Return-op.Call, maxSlotBlocked)
			f.Verify(t, r.History)
		})
	}
}

func startFourNodes(t *testing.T, cfg cluster.Config) *fixture {
	t.Helper()
	cfg.Regions, cfg.NodesPerRegion, cfg.Args = []string{"eu", "us"}, 2, []string{longDeadline, shortPeerTimeout}
	return start(t, cfg)
}

// pauseWithQueuedWrites tests that a paused node's old writes do not overwrite newer writes. It pauses the node eu-1
// while eu-1 runs one write and has more writes in its queue. The running write was forwarded by another node, and has
// no idempotency key. The users of all these writes then write again through other nodes, and eu-1 resumes.
func (f *fixture) pauseWithQueuedWrites(t *testing.T) *workload.History {
	const group = 6
	r, others := f.NewRecorder(t), f.Nodes()[1:]
	first := f.KeysAt(t, f.target.Name(), "queued", 1)[0]
	keys := keysInSlot(first.Video, slotOf(first), 3*group) // only writes to the same slot stay queued behind a slow transaction
	setAll := func(nodes []*cluster.Node, keys []workload.Key, desired storage.Reaction, idempotencyKey string) func() []workload.Op {
		var ops []workload.Op
		for _, key := range keys {
			ops = append(ops, withIdempotencyKey(testcluster.Set(key, desired), idempotencyKey))
		}
		return async(t, func() []workload.Op { return r.DoAll(t.Context(), nodes, ops) })
	}
	requireOK(t, setAll(f.Nodes(), keys, storage.Like, "like")()...)
	f.AwaitHealthy(t)
	unanswered := f.unansweredForwards(t)

	cutOff := f.arm(t, pgproxy.BlackHole())
	forwarded := setAll(others, keys[:group], storage.Dislike, "")
	f.awaitQueuedWrites(t, f.target, group-1) // the remaining forwarded write has begun its transaction
	direct := setAll(f.Nodes()[:1], keys[group:2*group], storage.Dislike, "")
	retried := setAll(others, keys[2*group:], storage.Dislike, "dislike")
	f.awaitQueuedWrites(t, f.target, len(keys)-1)
	resume := f.pause(t)
	forwarded()
	requireOK(t, retried()...) // a node retries a write with an idempotency key at the next node

	requireOK(t, setAll(others, keys, storage.None, "undo")()...)
	requireOK(t, setAll(others, keys, storage.Like, "like-again")()...)
	cutOff.Heal()
	resume()
	direct()
	require.Greater(t, f.unansweredForwards(t), unanswered, "no forwarded write waited in the paused node, so the test proves nothing")
	return r.History
}

// pause stops the process of the node eu-1 until resume is called or the test ends.
func (f *fixture) pause(t *testing.T) (resume func()) {
	t.Helper()
	resume = func() { require.NoError(t, f.target.Signal(syscall.SIGCONT)) }
	t.Cleanup(resume)
	require.NoError(t, f.target.Signal(syscall.SIGSTOP))
	require.NoError(t, process.AwaitStop(t.Context(), f.target.Pid()))
	return resume
}

// A stallFunc sends a write to the node eu-1, and stalls the write's transaction after the transaction has locked the
// slot, but before it commits. The returned function ends the stall and waits for the reply to the write.
type stallFunc func(t *testing.T, r *testcluster.Recorder, write workload.Op) (heal func())

// pauseInTransaction is a [stallFunc] that pauses the process of the node eu-1.
func (f *fixture) pauseInTransaction(t *testing.T, r *testcluster.Recorder, write workload.Op) (heal func()) {
	t.Helper()
	unlock := f.lockSlot(t, slotOf(write.Key))
	reply := async(t, func() workload.Op { return r.Do(t.Context(), f.target, write) })
	f.awaitWriteSessions(t, 1, waitsForLock)
	resume := f.pause(t)
	unlock()
	f.awaitWriteSessions(t, 1, waitsForNode)
	return func() {
		resume()
		reply()
	}
}

// cutOffInTransaction is a [stallFunc] that drops all traffic between the node eu-1 and the database.
func (f *fixture) cutOffInTransaction(t *testing.T, r *testcluster.Recorder, write workload.Op) (heal func()) {
	t.Helper()
	armed := f.arm(t, pgproxy.BlackHoleInTransaction())
	reply := async(t, func() workload.Op { return r.Do(t.Context(), f.target, write) })
	await(t, "the proxy cuts off a transaction", armed.Triggered())
	return func() {
		armed.Heal()
		reply()
	}
}

// writeBehindStalledTransaction sends a write that must wait for the lock of a stalled transaction, and returns that
// write with its outcome. First, a user likes the video. Next, the node eu-1 stalls while it changes the like to a
// dislike. The user then removes the reaction through the node us-1; this is the returned write.
func (f *fixture) writeBehindStalledTransaction(t *testing.T, r *testcluster.Recorder, video storage.VideoID, stall stallFunc) workload.Op {
	t.Helper()
	f.AwaitHealthy(t)
	key := f.KeysAt(t, f.target.Name(), video, 1)[0]
	requireOK(t, r.Do(t.Context(), f.target, testcluster.Set(key, storage.Like)))
	heal := stall(t, r, testcluster.Set(key, storage.Dislike))
	undo := r.Do(t.Context(), f.Node("us-1"), withIdempotencyKey(testcluster.Set(key, storage.None), "undo"))
	heal()
	return undo
}
