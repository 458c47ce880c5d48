package stored

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// quietFor is longer than a node pauses between two attempts, and than nodes and
	// clients have the kernel try to deliver what was sent into a cut.
	quietFor = 2500 * time.Millisecond
	// settleTimeout bounds the wait for it. A transaction that nobody goes on with
	// is ended by the database after 2 s.
	settleTimeout = 30 * time.Second
	quietEvery    = 100 * time.Millisecond
)

// Settle waits until no transaction of a node is open in a PostgreSQL database,
// and none changes anything, for so long that what may still take effect afterwards,
// never will. It also waits until the projection has caught up.
func Settle(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, settleTimeout, errNotQuiet)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("waiting for quiet: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // nothing is written
	tick := time.NewTicker(quietEvery)
	defer tick.Stop()
	var last int64
	since := time.Now()
	for time.Since(since) < quietFor {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
		var busy bool
		var changes int64
		busy, changes, err = activity(ctx, conn)
		if err != nil || busy || changes != last {
			last, since = changes, time.Now()
		}
	}
	return nil
}

var errNotQuiet = errors.New("the database does not come to rest: transactions of nodes are open, or the projection lags")

func activity(ctx context.Context, conn *pgx.Conn) (busy bool, changes int64, err error) {
	err = conn.QueryRow(ctx, `SELECT (SELECT count(*) FROM pg_stat_activity
		WHERE datname = current_database() AND application_name = 'likewise-write' AND state <> 'idle') > 0
		OR EXISTS (SELECT FROM slots AS s JOIN cursors AS c USING (slot) WHERE c.name = 'counts' AND s.counts_async AND c.next_offset <> s.next_offset),
		(SELECT sum(next_offset)::INT8 FROM slots)`).Scan(&busy, &changes)
	return busy, changes, err
}
