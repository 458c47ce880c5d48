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

// stalenessTolerance returns how much older than the requested staleness a count's as-of may be.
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

// checkInput is the data that Check passes to the checkers.
type checkInput struct {
	ops             []workload.Op
	countReads      []workload.CountRead
	videos          []storage.VideoID
	restarted       []string
	tombstonesSwept bool
	settled         bool
	restoredAt      time.Duration
}

// CheckOption describes an event of the test that the history does not record.
type CheckOption func(*checkInput)

// WithOps adds operations that were sent outside the history. Their times must be on the history's clock.
func WithOps(ops ...workload.Op) CheckOption {
	return func(in *checkInput) { in.ops = append(in.ops, ops...) }
}

// WithVideos adds videos whose final counts must equal a recount.
func WithVideos(videos ...storage.VideoID) CheckOption {
	return func(in *checkInput) { in.videos = append(in.videos, videos...) }
}

// WithRestartedNodes names nodes that restarted. A restart empties a node's count cache, so the node's as-of may decrease.
func WithRestartedNodes(names ...string) CheckOption {
	return func(in *checkInput) { in.restarted = append(in.restarted, names...) }
}

// WithTombstonesSwept allows an undone reaction to return to version 0, as it does when the retention job deletes its tombstone.
func WithTombstonesSwept() CheckOption { return func(in *checkInput) { in.tombstonesSwept = true } }

// WithDatabaseSettled states that the test has already called [stored.Settle], so that Check need not wait again.
func WithDatabaseSettled() CheckOption { return func(in *checkInput) { in.settled = true } }

// WithRestoreAt states that a restore discarded acknowledged writes at a time on the history's clock. Zero means no restore.
// Check then ignores all count reads, and all keys used before the restore. It still checks the final counts of all videos.
func WithRestoreAt(at time.Duration) CheckOption { return func(in *checkInput) { in.restoredAt = at } }

// Verify fails the test if [Cluster.Check] finds a violation, or if the change log does not match the stored rows and counts.
func (c *Cluster) Verify(t testing.TB, h *workload.History, options ...CheckOption) {
	t.Helper()
	violations := c.Check(t, h, options...).Violations
	violations = append(violations, check.Log(storagetest.Final(t, c.Config.DatabaseURL))...)
	if len(violations) > 0 {
		t.Fatalf("the cluster violated its invariants:\n%s", check.Report(violations))
	}
}

// Check reads every key of the history again, runs the history checkers, and compares each node's counts with a recount.
// All operations must have returned, all nodes must be running, and the history must hold every Set of its videos.
// Check returns the violations. It fails the test only if it cannot complete the check.
func (c *Cluster) Check(t testing.TB, h *workload.History, options ...CheckOption) Result {
	t.Helper()
	in := newCheckInput(h, options)
	if !in.settled && slices.ContainsFunc(in.ops, func(op workload.Op) bool { return op.Outcome == workload.Unknown }) {
		require.NoError(t, stored.Settle(t.Context(), c.Config.DatabaseURL))
	}
	token := func(user string) (string, error) { return mintToken(c.Config.JWTSecret, user) }
	final, err := h.ReadBack(t.Context(), c.clients(), token, workload.Keys(in.ops))
	require.NoError(t, err)

	ops, reads, changes := slices.Concat(in.ops, final), in.countReads, h.StateChanges()
	restarted := func(r workload.CountRead) bool { return slices.Contains(in.restarted, r.Node) }
	result := Result{Ops: len(ops), CountReads: len(reads), Violations: slices.Concat(
		check.Linearizable(ops, check.Options{StateChanges: changes, TombstonesSwept: in.tombstonesSwept}),
		check.Versions(ops),
		check.VideoStates(ops, changes),
		check.CountReads(in.ops, reads),
		check.MaxStaleness(reads, stalenessTolerance()),
		check.DisabledVideoCounts(reads, changes),
		check.MonotonicAsOf(slices.DeleteFunc(slices.Clone(reads), restarted)),
	)}
	for _, row := range c.compareCounts(t, in.videos...) {
		if row.Drift() != 0 || row.Deleted { // a test must restore each video that it deletes
			result.Violations = append(result.Violations, check.Violation{Rule: check.Drift, Subject: string(row.Video), Detail: row.String()})
			result.Drift += row.Drift()
		}
	}
	return result
}

func newCheckInput(h *workload.History, options []CheckOption) checkInput {
	in := checkInput{ops: h.Ops(), countReads: h.CountReads()}
	for _, option := range options {
		option(&in)
	}
	in.countReads = slices.DeleteFunc(in.countReads, func(r workload.CountRead) bool { return r.Outcome != workload.OK || in.restoredAt > 0 })
	usedBeforeRestore := map[workload.Key]bool{}
	for _, op := range in.ops {
		in.videos = append(in.videos, op.Key.Video)
		if op.Call < in.restoredAt {
			usedBeforeRestore[op.Key] = true
		}
	}
	in.ops = slices.DeleteFunc(in.ops, func(op workload.Op) bool { return usedBeforeRestore[op.Key] })
	slices.Sort(in.videos)
	in.videos = slices.Compact(in.videos)
	return in
}

// RequireCounts fails the test unless a recount of the video, and every node, return the given counts.
// The video must have no in-flight writes.
func (c *Cluster) RequireCounts(t testing.TB, video storage.VideoID, likes, dislikes int64) {
	t.Helper()
	row, want := c.compareCounts(t, video)[0], storage.Tally{Likes: likes, Dislikes: dislikes}
	require.Equal(t, want, row.Recount, "recount of %s", video)
	require.Len(t, row.Shown, len(c.Nodes()), "nodes that returned counts of %s", video)
	for _, shown := range row.Shown {
		require.Equal(t, want, shown.Tally, "counts of %s at %s", video, shown.Node)
	}
}

// compareCounts returns each video's stored counts, its recount, and its current counts at every node.
func (c *Cluster) compareCounts(t testing.TB, videos ...storage.VideoID) []verify.Row {
	t.Helper()
	store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: c.Config.DatabaseURL})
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
