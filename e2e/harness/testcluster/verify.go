package testcluster

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/stored"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// stalenessTolerance returns the margin for clock errors that the checkers allow. A count may be older than its
// request's maximum staleness by this much.
func stalenessTolerance() time.Duration {
	const (
		estimateError  = 500 * time.Millisecond // a node only estimates the database's clock
		maxClockOffset = 500 * time.Millisecond // the default of --max-clock-offset
	)
	if storagetest.OnCockroachDB() {
		return estimateError + maxClockOffset
	}
	return estimateError
}

// Result is the result of [Cluster.Check].
type Result struct {
	Violations []check.Violation
	Ops        int   // number of checked Sets and Gets, including the final reads
	CountReads int   // number of checked count reads
	Drift      int64 // sum of the differences between a recount and the stored and shown counts
}

// CheckOptions describes events of the test that the history does not record.
type CheckOptions struct {
	// Ops lists more operations to check, which the history did not record. Their times must use the same clock as
	// [workload.History.Now].
	Ops []workload.Op
	// Videos lists more videos whose final counts must equal a recount.
	Videos []storage.VideoID
	// RestartedNodes names the nodes that restarted during the test. Normally, the as-of timestamp of a node's counts
	// must never decrease. These nodes are exempt from that check, because a restart empties the count cache.
	RestartedNodes []string
	// TombstonesSwept states that the retention job may have deleted tombstones (the rows of removed reactions).
	// Deleting a tombstone resets its key's version to 0, so the checkers then accept such a reset.
	TombstonesSwept bool
	// DatabaseSettled states that the test has already waited with [stored.Settle] until the database was idle.
	// [Cluster.Check] then does not wait again.
	DatabaseSettled bool
	// RestoredAt, if not zero, is the time of a database restore, on the clock of [workload.History.Now]. A restore
	// loses acknowledged writes, so [Cluster.Check] then skips the reactions of every key that was used before the
	// restore. It still checks all count reads, and the final counts of all videos.
	RestoredAt time.Duration
	// RestoreBegan is the start of that restore. Later counts may lack any Set that was called before RestoredAt.
	RestoreBegan time.Duration
}

// Verify fails the test if [Cluster.Check] finds a violation, or if the change log does not match the stored rows and counts.
func (c *Cluster) Verify(t testing.TB, h *workload.History) {
	t.Helper()
	violations := c.Check(t, h, CheckOptions{}).Violations
	violations = append(violations, check.Log(storagetest.Final(t, c.Config.DatabaseURL))...)
	if len(violations) > 0 {
		t.Fatalf("the cluster violated its invariants:\n%s", check.Report(violations))
	}
}

// Check returns the consistency violations in a history. It also reads the final state of every key in the history,
// and compares each node's counts with a recount. Check fails the test only if it cannot complete these steps.
//
// Before the call, all operations must have returned, and all nodes must be running. Every Set that was sent for one
// of the history's videos must be recorded in the history.
func (c *Cluster) Check(t testing.TB, h *workload.History, options CheckOptions) Result {
	t.Helper()
	sent, videos := opsAndVideos(h, options)
	if !options.DatabaseSettled && slices.ContainsFunc(sent, func(op workload.Op) bool { return op.Outcome == workload.Unknown }) {
		require.NoError(t, stored.Settle(t.Context(), c.Config.DatabaseURL))
	}

	token := func(user string) (string, error) { return Token(t, user), nil }
	final, err := h.ReadBack(t.Context(), c.clients(), token, workload.Keys(sent))
	require.NoError(t, err)

	ops := slices.Concat(sent, final)
	changes := h.StateChanges()
	reads := slices.DeleteFunc(h.CountReads(), func(r workload.CountRead) bool { return r.Outcome != workload.OK })
	cacheEmptied := func(r workload.CountRead) bool { // by a restart or a restore
		return slices.Contains(options.RestartedNodes, r.Node) || options.RestoredAt > 0 && r.Return >= options.RestoreBegan
	}

	result := Result{Ops: len(ops), CountReads: len(reads), Violations: slices.Concat(
		check.Linearizable(ops, check.Options{StateChanges: changes, TombstonesSwept: options.TombstonesSwept}),
		check.VideoStates(ops, changes),
		checkCountReads(h, reads, options),
		check.MaxStaleness(reads, stalenessTolerance()),
		check.DisabledVideoCounts(reads, changes),
		check.MonotonicAsOf(slices.DeleteFunc(slices.Clone(reads), cacheEmptied)),
	)}

	for _, row := range c.compareCounts(t, videos...) {
		if row.Drift() != 0 || row.Deleted { // a test must restore each video that it deletes
			result.Violations = append(result.Violations, check.Violation{Rule: check.Drift, Subject: string(row.Video), Detail: row.String()})
			result.Drift += row.Drift()
		}
	}
	return result
}

// checkCountReads runs [check.CountReads]. For the reads after a restore, each earlier Set has an unknown outcome.
func checkCountReads(h *workload.History, reads []workload.CountRead, options CheckOptions) []check.Violation {
	ops := slices.Concat(h.Ops(), options.Ops)
	if options.RestoredAt == 0 {
		return check.CountReads(ops, reads)
	}

	before := slices.DeleteFunc(slices.Clone(reads), func(r workload.CountRead) bool { return r.Return >= options.RestoreBegan })
	opsBefore := slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return op.Call >= options.RestoreBegan })
	violations := check.CountReads(opsBefore, before)

	for i, op := range ops {
		if op.Call < options.RestoredAt && (op.Outcome == workload.OK || op.Outcome == workload.Unknown) {
			ops[i].Outcome = workload.Unknown
			ops[i].IdempotencyKey = "" // the restore may have lost the key, so a later retry is a separate Set
		}
	}
	return append(violations, check.CountReads(ops, reads)...)
}

// opsAndVideos returns the operations to check, and the videos to recount.
func opsAndVideos(h *workload.History, options CheckOptions) ([]workload.Op, []storage.VideoID) {
	ops := slices.Concat(h.Ops(), options.Ops)
	videos := slices.Clone(options.Videos)
	usedBeforeRestore := map[workload.Key]bool{}
	for _, op := range ops {
		videos = append(videos, op.Key.Video)
		if op.Call < options.RestoredAt {
			usedBeforeRestore[op.Key] = true
		}
	}

	slices.Sort(videos)
	return slices.DeleteFunc(ops, func(op workload.Op) bool { return usedBeforeRestore[op.Key] }), slices.Compact(videos)
}

// RequireCounts fails the test unless a recount of the video, and every node, return the given counts.
// The video must have no in-flight writes.
func (c *Cluster) RequireCounts(t testing.TB, video storage.VideoID, likes, dislikes int64) {
	t.Helper()
	row := c.compareCounts(t, video)[0]
	want := storage.Tally{Likes: likes, Dislikes: dislikes}
	require.Equal(t, want, row.Recount, "recount of %s", video)
	require.Len(t, row.Shown, len(c.Nodes()), "nodes that returned counts of %s", video)
	for _, shown := range row.Shown {
		require.Zero(t, shown.Drift(want), "counts of %s: want %+v, have %s", video, want, shown)
	}
}

// compareCounts returns each video's stored counts, its recount, and its current counts at every node.
func (c *Cluster) compareCounts(t testing.TB, videos ...storage.VideoID) []verify.Row {
	t.Helper()
	store, err := sqlstore.Open(t.Context(), storagetest.Config(c.Config.DatabaseURL))
	require.NoError(t, err)
	defer store.Close()

	report, err := verify.Verifier{Store: store, Nodes: c.clients(), WritesStopped: true}.Videos(t.Context(), videos)
	require.NoError(t, err)
	return report.Rows
}

func (c *Cluster) clients() verify.Nodes {
	clients := verify.Nodes{}
	for _, n := range c.Nodes() {
		clients[n.Name()] = c.Client(n)
	}
	return clients
}
