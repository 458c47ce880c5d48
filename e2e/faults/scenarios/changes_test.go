//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/stored"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/internal/runner"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/verify"
	"likewise/storage"
)

// R27
var changeScenarios = []runner.Scenario{{
	Name:      "change_reader",
	Invariant: "A reader that stores its cursor with its data gets each of 100,000 changes once, while it crashes, nodes die and slots move.",
	Cluster: &runner.ClusterConfig{ConfigureNodes: func(_ testing.TB, cfg *cluster.Config) {
		cfg.Env = append(cfg.Env, "LIKEWISE_CHANGES_RETENTION=1h") // the reader must get the whole log
	}},
	Limits: runner.Limits{RecoveryTime: 15 * time.Second},
	Run:    runChangeReader,
}}

func runChangeReader(s *runner.ScenarioContext) {
	reader, stop := startChangeReader(s)
	defer stop()
	importDuring(s, "first", killNodes(s, reader.node.Load()))
	s.Inject(moveSlots(s, s.Nodes(), func(slot int, _ string) string { return runner.Regions()[slot%3] }))
	importDuring(s, "second", killNodes(s, reader.node.Load()))

	// The workload keeps writing, so the reader is compared with a snapshot.
	snapshot, err := stored.Snapshot(s.T.Context(), s.Config.DatabaseURL)
	require.NoError(s.T, err)
	snapshotTime := time.Now() // the primary runs on this machine, so it has the same clock
	s.Within(time.Minute, "the reader's as-of passes the snapshot", func(context.Context) error {
		if asOf := reader.asOf.Load(); asOf.Before(snapshotTime) {
			return fmt.Errorf("the as-of is %s", asOf)
		}
		return nil
	})
	stop()
	requireExactCopy(s, snapshot)
	require.Greater(s.T, len(snapshot.Changes), 100_000)
	require.Positive(s.T, reader.crashes)
	require.Positive(s.T, reader.failedCalls)
	s.T.Logf("result: the reader got %d changes once; it crashed %d times, and %d calls failed", len(snapshot.Changes), reader.crashes, reader.failedCalls)
}

// importDuring imports 50,000 new likes while a fault is active. The workload adds the switches and undos.
func importDuring(s *runner.ScenarioContext, name string, fault runner.Fault) {
	lines := []byte("user_id,video_id,reaction,created_at\n")
	for i := range 50_000 {
		lines = fmt.Appendf(lines, "user-%d,%s%s-%d,LIKE,2019-05-01T12:00:00Z\n", i/10, s.Prefix, name, i%10)
	}
	file := filepath.Join(s.T.TempDir(), "likes.csv")
	require.NoError(s.T, os.WriteFile(file, lines, 0o600))
	defer s.Inject(fault).Heal()
	s.Command(s.T, "import", "--again", file, "--database-url", s.Config.DatabaseURL) // the import may outlast the short lifetime of tombstones
}

// requireExactCopy checks that the reader has stored each change of the snapshot once.
// It also checks that these changes, applied in the order of their arrival, yield the snapshot's reactions.
func requireExactCopy(s *runner.ScenarioContext, snapshot check.Snapshot) {
	type position struct {
		slot   storage.Slot
		offset int64
	}
	missing, copied := map[position]bool{}, map[workload.Key]string{}
	for _, change := range snapshot.Changes {
		missing[position{change.Slot, change.Offset}] = true
	}
	var id, video, user, reaction string
	rows, _ := s.Connect().Query(s.T.Context(), "SELECT id, video_id, user_id, reaction FROM reader_changes ORDER BY arrival") // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&id, &video, &user, &reaction}, func() error {
		var at position
		if _, err := fmt.Sscanf(id, "%d-%d-", &at.slot, &at.offset); err != nil || at.offset >= snapshot.Heads[at.slot] {
			return err
		}
		if !missing[at] {
			return fmt.Errorf("the reader got change %s twice", id)
		}
		delete(missing, at)
		copied[workload.Key{Video: storage.VideoID(video), User: storage.UserID(user)}] = reaction
		return nil
	})
	require.NoError(s.T, err)
	require.Zero(s.T, len(missing), "changes that the reader did not get") //nolint:testifylint // Empty would print thousands of changes
	for _, row := range snapshot.Rows {
		require.Equal(s.T, row.Reaction.String(), copied[row.Key], "the copy of %s", row.Key)
		delete(copied, row.Key)
	}
	for key, reaction := range copied {
		require.Equal(s.T, "NONE", reaction, "the copy of %s, which has no row", key)
	}
}

// changeReader follows the change log. It stores each page with the page's cursor in one transaction.
type changeReader struct {
	s     *runner.ScenarioContext
	token string
	node  atomic.Pointer[cluster.Node] // the reader calls this node until a call fails
	asOf  atomic.Pointer[time.Time]    // of the last stored page
	// Read these counters only after the reader has stopped.
	crashes, failedCalls int
}

var errCrash = errors.New("the reader crashed")

func startChangeReader(s *runner.ScenarioContext) (r *changeReader, stop func()) {
	_, err := s.Connect().Exec(s.T.Context(), `CREATE TABLE reader_cursor AS SELECT ''::TEXT AS cursor;
		CREATE TABLE reader_changes (arrival BIGSERIAL, id TEXT, video_id TEXT, user_id TEXT, reaction TEXT)`)
	require.NoError(s.T, err)
	r = &changeReader{s: s, token: testcluster.Token(s.T, "reader", auth.ScopeChanges)}
	r.node.Store(s.RandomNode())
	r.asOf.Store(&time.Time{})

	ctx, cancel := context.WithCancel(s.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := r.runUntilCrash(ctx)
		for ; errors.Is(err, errCrash); err = r.runUntilCrash(ctx) {
			r.crashes++
		}
		assert.Error(s.T, ctx.Err(), "the reader stopped: %v", err)
	})
	return r, func() { cancel(); running.Wait() }
}

// runUntilCrash continues from the stored cursor. It crashes on the fifth page, just before that page's commit.
func (r *changeReader) runUntilCrash(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, r.s.Config.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	var cursor string
	if err := conn.QueryRow(ctx, "SELECT cursor FROM reader_cursor").Scan(&cursor); err != nil {
		return err
	}
	for pages := 1; ; pages++ {
		page, err := r.list(ctx, cursor)
		if err != nil {
			return err
		}
		if err := storePage(ctx, conn, page); err != nil {
			return err
		}
		if pages == 5 {
			return errCrash
		}
		if _, err := conn.Exec(ctx, "COMMIT"); err != nil {
			return err
		}
		cursor = page.GetCursor()
		r.asOf.Store(new(page.GetAsOf().AsTime()))
		if !page.GetMore() {
			r.s.Sleep(100 * time.Millisecond)
		}
	}
}

// list returns the page after a cursor. If a node is unavailable, list repeats the call at the next node.
func (r *changeReader) list(ctx context.Context, cursor string) (*likewisev1.ListChangesResponse, error) {
	req := &likewisev1.ListChangesRequest{Cursor: cursor, PageSize: 5000}
	if cursor == "" {
		req.Start = likewisev1.Start_OLDEST
	}
	retryable := []connect.Code{connect.CodeUnavailable, connect.CodeDeadlineExceeded}
	for nodes := r.s.Nodes(); ; r.failedCalls++ {
		n := r.node.Load()
		page, err := likewisev1connect.NewChangeServiceClient(r.s.HTTP, "http://"+n.OpsAddr()).ListChanges(verify.WithToken(ctx, r.token), req)
		// The client itself reports a broken connection, with one of several codes.
		if err == nil || ctx.Err() != nil || connect.IsWireError(err) && !slices.Contains(retryable, connect.CodeOf(err)) {
			return page, err
		}
		r.node.Store(nodes[(slices.Index(nodes, n)+1)%len(nodes)])
	}
}

// storePage begins a transaction, and stores a page's changes and cursor. The caller commits.
func storePage(ctx context.Context, conn *pgx.Conn, page *likewisev1.ListChangesResponse) error {
	if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
		return err
	}
	var rows [][]any
	for _, c := range page.GetChanges() {
		rows = append(rows, []any{c.GetId(), c.GetVideoId(), c.GetUserId(), c.GetReaction().String()})
	}
	if _, err := conn.CopyFrom(ctx, pgx.Identifier{"reader_changes"}, []string{"id", "video_id", "user_id", "reaction"}, pgx.CopyFromRows(rows)); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, "UPDATE reader_cursor SET cursor = $1", page.GetCursor())
	return err
}
