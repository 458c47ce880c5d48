package preflight

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// dryRunLimit is how long a statement of a 300-row trial write may take. The rows need about 10 ms, and
// cross-region replication 60 ms or more. So a slower statement is reported as waiting for replication.
const dryRunLimit = 50 * time.Millisecond

// dryRun times each statement of a large write batch, then rolls the batch back. It reports statements
// that wait for replication, because only COMMIT should pay that latency. A wait within one region is
// too short to detect, and harmless.
func (c *clusterChecker) dryRun(ctx context.Context) error {
	slot := slices.Index(c.homes[:], c.gateway)
	if slot < 0 {
		return nil // the region of the connected database node stores no slot
	}
	texts, err := sqldb.Scope{Dialect: c.dialect, Column: c.column, Region: c.gateway}.Statements()
	if err != nil {
		return err
	}
	if err := c.query(ctx, c.dialect.Begin, nil); err != nil {
		return err
	}
	defer func() { _ = c.query(context.WithoutCancel(ctx), sqldb.RollbackSQL, nil) }()
	next := int64(1)
	err = c.query(ctx, texts[sqldb.LockHeads], func(row []string) { _, _ = fmt.Sscan(row[1], &next) }, []int64{int64(slot)})
	if err != nil {
		return err
	}
	for _, query := range txn.DryRunQueries(texts, storage.Slot(slot), next) {
		refused, err := c.timeQuery(ctx, query)
		if refused || err != nil {
			return err
		}
	}
	return nil
}

// timeQuery sends one statement of a trial write and records its duration. refused is true if the
// database rejects the statement; the caller then sends no further statements.
func (c *clusterChecker) timeQuery(ctx context.Context, query *pgx.QueuedQuery) (refused bool, err error) {
	began := time.Now()
	err = c.query(ctx, query.SQL, nil, query.Arguments...)
	took := time.Since(began)
	f := Finding{Name: "dry run", Region: c.gateway, SQL: sqldb.OneLine(query.SQL), Answer: took.Round(time.Millisecond).String()}
	if cause := sqldb.CauseText(err); cause != "" && ctx.Err() == nil && !c.conn.IsClosed() {
		f.Answer, f.Problems, refused, err = refusedPrefix+cause, []string{cause}, true, nil
	} else if took > dryRunLimit {
		f.Problems = []string{fmt.Sprintf("%d rows took %s before COMMIT: it waits for a quorum of its own", txn.DryRunWrites, f.Answer)}
	}
	if err == nil {
		c.findings = append(c.findings, f)
	}
	return refused, err
}
