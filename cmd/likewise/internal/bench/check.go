package bench

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"likewise/cmd/likewise/internal/bench/bulk"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// checkTimeout bounds the checks.
const checkTimeout = 5 * time.Minute

// expected is what the clients were told: how many changes were acknowledged, and
// which reactions came of them.
type expected struct {
	changes, likes, dislikes int64
	// unknown is how many more changes there may be: calls that were not answered
	// in time.
	unknown int64
}

// checkStored compares everything in the database with a recount, and that with
// what was acknowledged.
func (r *run) checkStored(ctx context.Context, url string, result *Result, want expected) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r.cfg.say("comparing stored counts with a recount")
	totals, err := inDatabase(ctx, url, func(db *bulk.DB) (bulk.Totals, error) { return db.Totals(ctx) })
	if err != nil {
		return err
	}
	result.Acknowledged += want.changes
	result.Unknown += want.unknown
	drifted(result, totals.Drift, "stored counts differ from a recount")
	drifted(result, distance(totals.Changes, totals.Offsets), "logs hold more or fewer changes than their heads say")
	lost(result, want.changes-totals.Changes, "acknowledged changes are in no log")
	lost(result, totals.Changes-want.changes-want.unknown, "changes were made that nobody asked for")
	lost(result, distance(totals.Likes, want.likes)-want.unknown, "likes are not as acknowledged")
	lost(result, distance(totals.Dislikes, want.dislikes)-want.unknown, "dislikes are not as acknowledged")
	return nil
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

func drifted(r *Result, n int64, what string) {
	if n > 0 {
		r.Drift += n
		r.Details = append(r.Details, fmt.Sprintf("%s: %s", grouped(n), what))
	}
}

func lost(r *Result, n int64, what string) {
	if n > 0 {
		r.Lost += n
		r.Details = append(r.Details, fmt.Sprintf("%s: %s", grouped(n), what))
	}
}

// checkShown compares what every front door shows of some videos with a recount.
func (r *run) checkShown(ctx context.Context, result *Result, at target, videos []storage.VideoID) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r.cfg.say("comparing what %d front doors show of %d videos with a recount", len(at.doors), len(videos))
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: r.url})
	if err != nil {
		return err
	}
	defer store.Close()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	verifier := verify.Verifier{Store: store, Nodes: verify.Nodes{}, WritesStopped: true}
	for _, door := range at.doors {
		verifier.Nodes[door] = workload.Dial(&http.Client{Transport: transport}, door)
	}
	report, err := verifier.Videos(ctx, videos)
	for _, row := range report.Wrong() {
		drifted(result, row.Drift(), row.String())
	}
	return err
}
