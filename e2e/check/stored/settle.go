package stored

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
)

const (
	// idlePeriod is how long the database must see no write before Settle returns. A write can arrive late for two
	// reasons: a node waits before a retry, or the kernel retransmits a request after a network partition. idlePeriod
	// is longer than either delay, so no late write can arrive after Settle has returned.
	idlePeriod = 2500 * time.Millisecond
	// settleTimeout is the longest time that Settle waits for the database to become idle.
	settleTimeout = time.Minute
	pollInterval  = 100 * time.Millisecond
)

// activityQuery returns two columns. The first is true if a write transaction is open, or if the asynchronous counts
// lag behind the change log. The second is the sum of all slots' next log offsets, which rises with every committed
// change.
const activityQuery = `SELECT (SELECT count(*) FROM pg_stat_activity
	WHERE datname = current_database() AND application_name = 'likewise-write' AND state <> 'idle') > 0
	OR EXISTS (SELECT FROM slots AS s JOIN cursors AS c USING (slot)
		WHERE c.name = 'counts' AND s.counts_async AND c.next_offset <> s.next_offset),
	(SELECT sum(next_offset)::INT8 FROM slots)`

var errNotIdle = errors.New("the database did not become idle: nodes still write, or the projection lags")

// Settle waits until a PostgreSQL database has been idle for 2.5 s: no write has run, and the asynchronous counts have
// not lagged behind the change log. After that, a write with an unknown outcome can no longer take effect.
func Settle(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, settleTimeout, errNotIdle)
	defer cancel()

	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("waiting for the database to become idle: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the connection only reads

	var lastOffsets int64
	for idleSince := time.Now(); time.Since(idleSince) < idlePeriod; {
		if !storage.Sleep(ctx, pollInterval) {
			return errors.Join(context.Cause(ctx), err)
		}

		var busy bool
		var offsets int64
		err = conn.QueryRow(ctx, activityQuery).Scan(&busy, &offsets)
		if err != nil || busy || offsets != lastOffsets {
			lastOffsets = offsets
			idleSince = time.Now()
		}
	}
	return nil
}
