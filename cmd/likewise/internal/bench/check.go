package bench

import (
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

const (
	// checkTimeout limits each check. A recount reads whole tables.
	checkTimeout = 5 * time.Minute
	// maxServedVideos is for how many videos the check asks the nodes. The check of the database covers all videos.
	maxServedVideos = 100
)

// expected describes the database's contents according to the replies that the clients received.
type expected struct {
	changes, likes, dislikes int64
	// unknown is the number of further writes that may or may not have committed.
	unknown int64
}

// findings lists the failed checks of a run.
type findings struct {
	// Drift is the sum of the absolute differences between counts and their recounts.
	Drift int64 `json:"drift"`
	// Lost is the sum of the differences between the acknowledged writes and the stored writes.
	Lost    int64    `json:"lost"`
	Details []string `json:"details,omitempty"`
}

// addDrift records a finding if n is positive.
func (f *findings) addDrift(n int64, detail string) { f.add(&f.Drift, n, detail) }

// addLost records a finding if n is positive.
func (f *findings) addLost(n int64, detail string) { f.add(&f.Lost, n, detail) }

func (f *findings) add(total *int64, n int64, detail string) {
	if n > 0 {
		*total += n
		f.Details = append(f.Details, fmt.Sprintf("%s (off by %d)", detail, n))
	}
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// checkCounts checks the counts that the nodes serve, and then the database. The first check waits until
// asynchronous counting has caught up, which the second check relies on.
func (r *run) checkCounts(ctx context.Context, nodes target, videos []storage.VideoID, want expected) error {
	if err := r.checkServedCounts(ctx, nodes, videos[:min(len(videos), maxServedVideos)]); err != nil {
		return err
	}
	return r.checkDatabase(ctx, want)
}

// checkServedCounts compares each node's counts of the videos with a recount.
func (r *run) checkServedCounts(ctx context.Context, nodes target, videos []storage.VideoID) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r.logLine("comparing the nodes' counts with a recount")
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: r.databaseURL})
	if err != nil {
		return err
	}
	defer store.Close()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	verifier := verify.Verifier{Store: store, Nodes: verify.Nodes{}, WritesStopped: true}
	for _, addr := range nodes.addrs {
		verifier.Nodes[addr] = workload.Dial(&http.Client{Transport: transport}, addr)
	}
	report, err := verifier.Videos(ctx, videos)
	for _, row := range report.Wrong() {
		r.result.addDrift(row.Drift(), row.String())
	}
	return err
}

//go:embed totals.sql
var totalsSQL string

// checkDatabase compares all stored counts with a recount, and the stored writes with the acknowledged writes.
func (r *run) checkDatabase(ctx context.Context, want expected) error {
	r.logLine("comparing the stored counts with a recount")
	var likes, dislikes, drift, changes, offsets int64
	if err := queryRow(ctx, r.databaseURL, totalsSQL, &likes, &dislikes, &drift, &changes, &offsets); err != nil {
		return fmt.Errorf("recount the reactions: %w", err)
	}
	r.result.Acknowledged, r.result.Unknown = want.changes, want.unknown
	r.result.addDrift(drift, "the stored counts differ from a recount")
	r.result.addDrift(distance(changes, offsets), "the length of the change logs differs from their heads")
	r.result.addLost(want.changes-changes, "acknowledged writes are missing from the change logs")
	r.result.addLost(changes-want.changes-want.unknown, "the change logs hold writes that no client sent")
	r.result.addLost(distance(likes, want.likes)-want.unknown, "the stored likes differ from the acknowledged likes")
	r.result.addLost(distance(dislikes, want.dislikes)-want.unknown, "the stored dislikes differ from the acknowledged dislikes")
	return nil
}

// queryRow runs one query on a new connection, and scans the only row.
func queryRow(ctx context.Context, url, query string, dest ...any) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // the connection wrote nothing
	return conn.QueryRow(ctx, query).Scan(dest...)
}
