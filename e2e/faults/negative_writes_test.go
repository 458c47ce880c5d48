//go:build faults && unguarded

package faults

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/regions/verify"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// The tests in this file check the three rules below themselves. Package [check] checks all other rules.
const (
	internalError check.Rule = "internal error"
	deadlock      check.Rule = "deadlock"
	slotBlocked   check.Rule = "slot stays locked"
)

// result holds the number of operations that one run of a test case checked, and the violations that the checkers
// found.
type result struct {
	ops        int
	violations []check.Violation
}

// withoutGuards configures nodes that turn off the named safeguards, such as "head-lock".
func withoutGuards(t *testing.T, guards ...string) cluster.Config {
	t.Helper()
	return cluster.Config{Binary: testcluster.UnguardedBinary(t), Env: []string{"LIKEWISE_UNGUARDED=" + strings.Join(guards, ",")}}
}

func requireViolation(t *testing.T, r result, rule check.Rule) {
	t.Helper()
	i := slices.IndexFunc(r.violations, func(v check.Violation) bool { return v.Rule == rule })
	require.NotEqual(t, -1, i, "the guard is off, but no checker reported %q in %d operations\n%s", rule, r.ops, check.Report(r.violations))
	t.Logf("detected after %d operations: %s", r.ops, r.violations[i])
}

// A guard is a safeguard in the node, such as a lock, that a special build can turn off. Each case forces an order of
// events in which a write goes wrong without one particular guard. A checker must report a violation when that guard
// is off, and none when the guard is on.
func TestWithoutGuards(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "the test reads pg_stat_activity")
	t.Parallel()
	for _, tt := range []struct {
		name     string
		guard    string
		alsoOff  string // a guard that would hide the bug, and is therefore off in both runs
		schedule func(*testing.T, cluster.Config) result
		want     check.Rule
	}{
		{"concurrent likes", "head-lock", "fences", concurrentLikes, check.NotLinearizable},
		{"concurrent likes with fences", "head-lock", "", concurrentLikesSucceed, internalError},
		{"concurrent likes", "lock-alone", "fences", concurrentLikes, check.NotLinearizable},
		{"concurrent likes", "fences", "head-lock", concurrentLikes, check.NotLinearizable},
		{"opposite lock order", "shard-order", "session-limits", oppositeLockOrder, deadlock},
		{"lost commit reply", "look-up", "", lostCommitReply, check.NotLinearizable},
		{"late commit", "look-up", "", lateCommit, check.NotLinearizable},
		{"late commit", "look-up-under-lock", "", lateCommit, check.NotLinearizable},
		{"lost commit reply in a race", "look-up", "", raceAfter(pgproxy.DropCommitReplyAfter()), check.NotLinearizable},
		{"late commit in a race", "look-up", "", raceAfter(pgproxy.HoldCommit().HealAfter(commitDelay)), check.NotLinearizable},
		{"forwarded write commits without a reply", "repeat-key", "", forwardCommitsWithoutReply, check.NotLinearizable},
		{"forwarded write commits late", "repeat-key", "leavers", forwardCommitsLate, check.NotLinearizable},
		{"node pauses with queued writes", "repeat-key", "leavers", queuedWriteCommitsLate, check.NotLinearizable},
		{"node pauses in a transaction", "session-limits", "", pausedLockHolder, slotBlocked},
	} {
		t.Run(tt.guard+"/"+tt.name+"/off", func(t *testing.T) {
			t.Parallel()
			requireViolation(t, tt.schedule(t, withoutGuards(t, tt.guard, tt.alsoOff)), tt.want)
		})
		t.Run(tt.guard+"/"+tt.name+"/on", func(t *testing.T) {
			t.Parallel()
			require.Empty(t, check.Report(tt.schedule(t, withoutGuards(t, tt.alsoOff)).violations))
		})
	}
}

// runCheckers runs the checkers of [testcluster.Cluster.Verify].
func (f *fixture) runCheckers(t *testing.T, h *workload.History) result {
	t.Helper()
	return result{len(h.Ops()), append(f.Check(t, h, testcluster.CheckOptions{}).Violations, check.Log(storagetest.Final(t, f.Config.DatabaseURL))...)}
}

var likeByAnn = testcluster.Set(workload.Key{Video: "cat", User: "ann"}, storage.Like)

// concurrentLikes sends the same user's like to two nodes at once, and runs the checkers on the history. Only one of
// the two replies may report that the reaction changed.
func concurrentLikes(t *testing.T, cfg cluster.Config) result {
	f, h := sendConcurrentLikes(t, cfg)
	return f.runCheckers(t, h)
}

// concurrentLikesSucceed sends the same like to two nodes at once, and reports a violation for each INTERNAL error.
// Normally the slot's lock makes the likes run one after the other, and both succeed. With that lock turned off, the
// safeguard "fences" detects the conflict and fails one like with INTERNAL. The counts stay correct, so only this error
// reveals the missing lock.
func concurrentLikesSucceed(t *testing.T, cfg cluster.Config) result {
	_, h := sendConcurrentLikes(t, cfg)
	found := result{ops: len(h.Ops())}
	for _, op := range h.Ops() {
		if connect.CodeOf(op.Err) == connect.CodeInternal {
			found.violations = append(found.violations, check.Violation{Rule: internalError, Subject: op.Key.String(), Detail: op.Err.Error()})
		}
	}
	return found
}

// sendConcurrentLikes sends the same like to two nodes. A table lock keeps each transaction from writing until both have begun.
func sendConcurrentLikes(t *testing.T, cfg cluster.Config) (*fixture, *workload.History) {
	t.Helper()
	cfg.Args = []string{longDeadline}
	f := start(t, cfg)
	nodes, h := []*cluster.Node{f.target, f.startRival(t).Nodes()[0]}, workload.NewHistory()
	token := testcluster.Token(t, string(likeByAnn.Key.User))
	unlock := f.lock(t, "LOCK TABLE changes IN SHARE MODE")
	var replies []func() workload.Op
	for _, n := range nodes {
		replies = append(replies, async(t, func() workload.Op { // a Recorder would fail the test on an INTERNAL error
			return workload.Send(verify.WithToken(t.Context(), token), f.Client(n), h.Began(), likeByAnn)
		}))
	}
	f.awaitWriteSessions(t, len(nodes), waitsForLock)
	unlock()
	for _, reply := range replies {
		h.Add(reply())
	}
	return f, h
}

// oppositeLockOrder tries to deadlock the transactions of two nodes, the target and the rival. The transactions update
// the counter shards of the videos "a", "m" and "z". With the safeguard "shard-order" turned off, a transaction first
// locks the shards that it subtracts from, and then the shards that it adds to. The test locks the shard of "m" until
// both transactions are blocked as follows:
//
//	target: subtracts from a, adds to m and z    holds a, waits for m, then needs z
//	rival:  subtracts from z, adds to a          holds z, waits for a
//
// With the safeguard on, both nodes lock the shard of "a" before the shard of "z", so no deadlock forms. The parameter
// cfg must turn off the lock timeout, which could abort a transaction before PostgreSQL detects the deadlock.
func oppositeLockOrder(t *testing.T, cfg cluster.Config) result {
	const targetSlot, rivalSlot = 1, 2
	cfg.Args = []string{longDeadline}
	f := start(t, cfg)
	rival, r := f.startRival(t), f.NewRecorder(t)
	set := func(video storage.VideoID, slot routing.Slot, desired storage.Reaction) workload.Op {
		return testcluster.Set(keysInSlot(video, slot, 1)[0], desired)
	}
	for _, like := range []workload.Op{set("a", targetSlot, storage.Like), set("m", rivalSlot, storage.Like), set("z", rivalSlot, storage.Like)} {
		requireOK(t, r.Do(t.Context(), f.target, like)) // creates the video's counter shard
	}
	unlock := f.lock(t, "SELECT FROM counter_shards WHERE video_id = 'm' FOR UPDATE")
	runBatch := func(n *cluster.Node, writes ...workload.Op) func() []workload.Op {
		blocked := f.writeSessions(t, waitsForLock)
		unblock := f.blockSlot(t, n, slotOf(writes[0].Key))
		replies := async(t, func() []workload.Op { return r.DoAll(t.Context(), []*cluster.Node{n}, writes) })
		f.awaitQueuedWrites(t, n, len(writes))
		unblock()
		f.awaitWriteSessions(t, blocked+1, waitsForLock)
		return replies
	}
	first := runBatch(f.target, set("a", targetSlot, storage.None), set("m", targetSlot, storage.Like), set("z", targetSlot, storage.Like))
	second := runBatch(rival.Nodes()[0], set("z", rivalSlot, storage.None), set("a", rivalSlot, storage.Like))
	unlock()
	requireOK(t, append(first(), second()...)...) // a node retries the transaction that PostgreSQL aborted

	found := f.runCheckers(t, r.History)
	if strings.Contains(f.Log(t, f.target)+rival.Log(t, rival.Nodes()[0]), "deadlock detected") {
		found.violations = append(found.violations, check.Violation{Rule: deadlock, Subject: "counter_shards", Detail: "PostgreSQL aborted a transaction"})
	}
	return found
}

// lostCommitReply breaks the node's database connection after a like has committed, but before the node learns that.
// If the node wrongly ran the like again, it would find the like stored, and tell the client that nothing changed.
func lostCommitReply(t *testing.T, cfg cluster.Config) result {
	f := start(t, cfg)
	armed, r := f.arm(t, pgproxy.DropCommitReplyAfter()), f.NewRecorder(t)
	r.Do(t.Context(), f.target, likeByAnn)
	await(t, "the fault hits the commit", armed.Triggered())
	return f.runCheckers(t, r.History)
}

// lateCommit tests that a node does not repeat a like whose COMMIT reaches the database late. A proxy holds back the
// COMMIT and breaks the node's connection, so the node must query whether the like committed. A correct node first
// waits for the slot's lock, which the like's transaction holds until the proxy delivers the COMMIT. A node that skips
// the lock queries too early, does not find the like, and runs the like a second time.
func lateCommit(t *testing.T, cfg cluster.Config) result {
	f := start(t, cfg)
	armed, r := f.arm(t, pgproxy.HoldCommit()), f.NewRecorder(t)
	reply := async(t, func() workload.Op { return r.Do(t.Context(), f.target, likeByAnn) })
	f.awaitWriteSessions(t, 1, waitsForLock)
	armed.Heal()
	reply()
	return f.runCheckers(t, r.History)
}

// raceAfter returns a test body that checks that a like takes effect only once, despite a fault at the like's COMMIT.
// While the node recovers from the fault, six clients read and change the same user's reaction. If the node wrongly
// runs the like again, the like can overwrite one of these changes. The history is then not linearizable.
func raceAfter(fault pgproxy.Fault) func(*testing.T, cluster.Config) result {
	return func(t *testing.T, cfg cluster.Config) result {
		f := start(t, cfg)
		nodes := []*cluster.Node{f.target, f.startRival(t).Nodes()[0]}
		armed, r := f.arm(t, fault), f.NewRecorder(t)
		reply := async(t, func() workload.Op { return r.Do(t.Context(), f.target, likeByAnn) })
		await(t, "the fault hits the commit", armed.Triggered())
		raceOnKey(t, r, nodes, likeByAnn.Key, 1)
		reply()
		return f.runCheckers(t, r.History)
	}
}

// startForwarding starts a node in eu and a node in us. It returns a key that already has a like.
// The node in us forwards the writes of that key to the node in eu.
func startForwarding(t *testing.T, cfg cluster.Config) (*fixture, *testcluster.Recorder, workload.Key) {
	t.Helper()
	cfg.Regions, cfg.Args = []string{"eu", "us"}, []string{longDeadline, shortPeerTimeout}
	f := start(t, cfg)
	r, key := f.NewRecorder(t), f.KeysAt(t, f.target.Name(), "cat", 1)[0]
	requireOK(t, r.Do(t.Context(), f.Node("us-1"), withIdempotencyKey(testcluster.Set(key, storage.Like), "like")))
	f.AwaitHealthy(t)
	return f, r, key
}

// forwardCommitsWithoutReply makes the node us-1 forward a dislike without an idempotency key to the node eu-1. eu-1
// commits the dislike, but does not reply. If us-1 wrongly ran the dislike again, it would find the dislike stored,
// and tell the client that nothing changed.
func forwardCommitsWithoutReply(t *testing.T, cfg cluster.Config) result {
	f, r, key := startForwarding(t, cfg)
	unanswered, armed := f.unansweredForwards(t), f.arm(t, pgproxy.StallCommitReply())
	r.Do(t.Context(), f.Node("us-1"), testcluster.Set(key, storage.Dislike))
	await(t, "the target commits", armed.Done())
	require.Equal(t, pgproxy.Committed, armed.Outcome())
	require.Greater(t, f.unansweredForwards(t), unanswered, "the target replied, so the test proves nothing")
	f.proxy.ResetAll() // otherwise the target waits 5 s for the stalled reply
	return f.runCheckers(t, r.History)
}

// forwardCommitsLate makes the node us-1 forward a dislike without an idempotency key to the node eu-1. The test
// pauses eu-1 until us-1 has stopped waiting and the user has removed the reaction. eu-1 then commits the dislike. If
// us-1 had wrongly run the dislike itself, the dislike would take effect twice: before and after the removal.
func forwardCommitsLate(t *testing.T, cfg cluster.Config) result {
	f, r, key := startForwarding(t, cfg)
	armed := f.arm(t, pgproxy.BlackHole())
	dislike := testcluster.Set(key, storage.Dislike)
	replies := async(t, func() []workload.Op { return r.DoAll(t.Context(), f.Nodes()[1:], []workload.Op{dislike, dislike}) })
	f.awaitQueuedWrites(t, f.target, 1) // one dislike is queued, so the other dislike's transaction has begun
	resume := f.pause(t)                // a running target would reply that it wrote nothing
	replies()
	requireOK(t, r.Do(t.Context(), f.Node("us-1"), withIdempotencyKey(testcluster.Set(key, storage.None), "undo")))
	armed.Heal()
	resume()
	f.awaitStoredDislike(t)
	return f.runCheckers(t, r.History)
}

// queuedWriteCommitsLate pauses the node eu-1 after eu-1 has begun a forwarded dislike; see
// [fixture.pauseWithQueuedWrites]. eu-1 commits that dislike when it resumes. If the forwarding node had meanwhile run
// the dislike again and acknowledged it, the dislike would take effect twice.
func queuedWriteCommitsLate(t *testing.T, cfg cluster.Config) result {
	f := startFourNodes(t, cfg)
	h := f.pauseWithQueuedWrites(t)
	f.awaitStoredDislike(t)
	return f.runCheckers(t, h)
}

func (f *fixture) awaitStoredDislike(t *testing.T) {
	t.Helper()
	wait.Until(t, "the target commits the old dislike", func() (stored bool) {
		require.NoError(t, f.db.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM reactions WHERE reaction = $1)", int(storage.Dislike)).Scan(&stored))
		return stored
	})
}

// pausedLockHolder pauses the node eu-1 while its transaction holds a slot's lock. Unless the
// database ends that transaction, another node's write to the slot fails at its deadline of 5 s.
func pausedLockHolder(t *testing.T, cfg cluster.Config) result {
	cfg.Regions, cfg.Args = []string{"eu", "us"}, []string{shortPeerTimeout}
	f := start(t, cfg)
	r := f.NewRecorder(t)
	if undo := f.writeBehindStalledTransaction(t, r, "cat", f.pauseInTransaction); undo.Outcome != workload.OK {
		return result{len(r.Ops()), []check.Violation{{Rule: slotBlocked, Subject: undo.Key.String(), Detail: fmt.Sprint(undo.Err)}}}
	}
	return result{ops: len(r.Ops())}
}
