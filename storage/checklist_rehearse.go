package storage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

const (
	// dryRunWrites is a batch size above CockroachDB's default pipelining limit for one statement.
	dryRunWrites = 300
	// dryRunLimit is above the time to process 300 rows (about 10 ms), and below the time for a
	// cross-region quorum (60 ms or more).
	dryRunLimit = 50 * time.Millisecond
)

// dryRun times each statement of a large write batch, then rolls the batch back. Only COMMIT
// may wait for a quorum. The check cannot detect a wait for a quorum within one region, but
// such a short wait is harmless.
func (c *clusterChecker) dryRun(ctx context.Context) error {
	slot := slices.Index(c.homes[:], c.gateway)
	if slot < 0 {
		return nil // the gateway's region stores no slot
	}
	texts, err := scope{dialect: c.dialect, column: c.column, region: c.gateway}.statements()
	if err != nil {
		return err
	}
	if err := c.query(ctx, c.dialect.begin, nil); err != nil {
		return err
	}
	defer func() { _ = c.query(context.WithoutCancel(ctx), rollbackSQL, nil) }()
	next := int64(1)
	err = c.query(ctx, texts[lockHeads], func(row []string) { _, _ = fmt.Sscan(row[1], &next) }, []int64{int64(slot)})
	if err != nil {
		return err
	}
	for _, query := range dryRunQueries(texts, Slot(slot), next) {
		refused, err := c.timeQuery(ctx, query)
		if refused || err != nil {
			return err
		}
	}
	return nil
}

// dryRunQueries returns the second round trip of a batch of new reactions, without COMMIT.
func dryRunQueries(texts statements, slot Slot, next int64) []*pgx.QueuedQuery {
	sets := make([]Set, dryRunWrites)
	for i := range sets {
		sets[i] = Set{
			Slot: slot, Video: VideoID(fmt.Sprintf("likewise-rehearsal-%d", i)), User: "likewise-rehearsal",
			Desired: Like, IdempotencyKey: "likewise-rehearsal",
		}
	}
	snap := snapshot{
		heads: map[Slot]int64{slot: next}, videos: map[VideoID]VideoState{},
		rows: map[key]*row{}, records: map[recordKey]idempotencyRecord{},
	}
	att := &attempt{id: uuid.New(), plan: fold(sets, allWaiting, snap, func(_ VideoID, own Slot) Slot { return own })}
	batch, done := &pgx.Batch{}, func() {}
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	(&txnRunner{cfg: CommitterConfig{KeyLifetime: time.Hour}}).queueRecords(batch, texts, att, done)
	return batch.QueuedQueries
}

// timeQuery sends one statement of the dry run and records its duration. refused is true if the
// database rejects the statement, which ends the dry run.
func (c *clusterChecker) timeQuery(ctx context.Context, query *pgx.QueuedQuery) (refused bool, err error) {
	began := time.Now()
	err = c.query(ctx, query.SQL, nil, query.Arguments...)
	took := time.Since(began)
	f := Finding{Name: "rehearsal", Region: c.gateway, SQL: oneLine(query.SQL), Answer: took.Round(time.Millisecond).String()}
	if cause := causeText(err); cause != "" && ctx.Err() == nil && !c.conn.IsClosed() {
		f.Answer, f.Problems, refused, err = refusedPrefix+cause, []string{cause}, true, nil
	} else if took > dryRunLimit {
		f.Problems = []string{fmt.Sprintf("%d rows took %s before COMMIT: it waits for a quorum of its own", dryRunWrites, f.Answer)}
	}
	if err == nil {
		c.findings = append(c.findings, f)
	}
	return refused, err
}
