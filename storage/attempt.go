package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/pooler"
	"likewise/storage/primary"
)

// attemptTimeout limits one attempt on the client side. The database's own timeouts are
// shorter, so this one only fires when the network link is dead.
const attemptTimeout = 5 * time.Second

// acquireTimeout limits the wait for a new or pooled connection. The pool has a connection
// for every possible transaction, so a timeout means that the database does not answer. The
// timeout is short enough for callers to receive the error before their deadline.
const acquireTimeout = connectTimeout + pingTimeout

var (
	errAttemptTimeout = errors.New("transaction attempt timed out")
	errAcquireTimeout = errors.New("timed out waiting for a database connection")
)

// txnRunner runs single transactions. It does not retry.
type txnRunner struct {
	pool     *pgxpool.Pool
	sql      *catalog
	cfg      CommitterConfig
	detector *hotDetector
	// clock observes the commit time of each transaction.
	clock *Clock
	// clockOffset is the greatest difference between the clocks of the database's nodes.
	clockOffset time.Duration
	primary     *primary.Tracker
}

// counterSlots returns a function that chooses the counter shard of a new reaction. A cold
// video uses a shard in the region of the reaction's rows, so that the transaction commits
// in one region. The placement, if known, identifies that region more reliably than the node
// that serves the slot.
func (a *txnRunner) counterSlots(by *placement, async map[Slot]bool) func(VideoID, Slot) Slot {
	cold := a.cfg.ColdSlot
	if by != nil {
		cold = by.lowestSlot
	}
	return func(video VideoID, slot Slot) Slot {
		if async[slot] { // the projector writes a hot shard only once for many changes
			return cold(slot)
		}
		return a.detector.slot(video, slot, cold(slot))
	}
}

// attempt is one transaction: its plan and the results received so far.
type attempt struct {
	id          uuid.UUID
	plan        *plan
	replies     replyColumns
	committedAt time.Time
	identity    string                    // of the database
	shards      map[ShardKey]CounterShard // as the transaction left them
}

// failure describes an attempt that failed or whose outcome is unknown.
type failure struct {
	class   class
	err     error
	attempt *attempt // needed to look up an unknown outcome
}

func (f *failure) Error() string { return f.err.Error() }

// SQLState returns "40001" exactly if the transaction may run again at once. crdb.ExecuteCtx retries on that code.
// The cause's own code would also retry a transaction that has committed.
func (f *failure) SQLState() string {
	if f.class == restart {
		return "40001"
	}
	return ""
}

// run commits a batch in one transaction of two round trips. ctx belongs to the committer,
// never to a caller. Between the round trips, run calls stillWaiting once for each write,
// and omits the write if the result is false.
func (a *txnRunner) run(ctx context.Context, sets []Set, stillWaiting func(int) bool) (*attempt, *failure) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return nil, &failure{class: outage, err: err} // includes a wrong password
	}
	defer release(ctx, conn)

	att, f := a.runOn(ctx, conn, sets, stillWaiting)
	if f != nil && f.class == outage && endsSession(f.err) {
		_ = conn.Conn().Close(ctx) // the session may stay unusable, for example read-only
	}
	if f != nil && isShutdown(f.err) {
		a.pool.Reset() // the other connections to this server would each fail too
	}
	return att, f
}

// runOn runs the transaction on a connection.
func (a *txnRunner) runOn(ctx context.Context, conn *pgxpool.Conn, sets []Set, stillWaiting func(int) bool) (*attempt, *failure) {
	keys := newLookupKeys(sets)
	texts, by := a.sql.forSlots(keys.slots...)
	snap, err := a.lockAndRead(ctx, conn, texts, keys)
	if err != nil {
		return nil, a.newFailure(fmt.Errorf("lock and read: %w", err), beforeCommit, by, nil)
	}
	att := &attempt{id: uuid.New(), identity: snap.identity, plan: fold(sets, stillWaiting, snap, a.counterSlots(by, snap.async)), shards: map[ShardKey]CounterShard{}}
	att.replies = att.plan.replyColumns(sets, snap)
	began := time.Now()
	if at, err := a.write(ctx, conn, texts, att); err != nil {
		return nil, a.newFailure(fmt.Errorf("write and commit: %w", err), at, by, att)
	}
	a.clock.Observe(att.committedAt)
	now := time.Now()
	a.detector.observe(att.plan.changes, now.Sub(began), now)
	return att, nil
}

// newFailure classifies the error of a transaction whose statements used the placement by.
// If that placement was stale, the transaction restarts without naming regions.
func (a *txnRunner) newFailure(err error, at stage, by *placement, att *attempt) *failure {
	f := &failure{class: classify(err, at), err: err, attempt: att}
	if f.class == broken && isStalePlacement(err) && a.sql.invalidate(by) {
		f.class = restart
	}
	return f
}

// acquire takes a connection from the pool, or opens a new one.
func acquire(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, acquireTimeout, errAcquireTimeout)
	defer cancel()
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire connection: %w", err)
	}
	return conn, nil
}

// release rolls back any open transaction and returns the connection to the pool.
func release(ctx context.Context, conn *pgxpool.Conn) {
	defer conn.Release() // destroys a connection that is broken or still in a transaction
	if conn.Conn().IsClosed() || conn.Conn().PgConn().TxStatus() == 'I' {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTimeout)
	defer cancel()
	_, _ = conn.Exec(ctx, rollbackSQL) // on failure, Release closes the connection, which also rolls back
}

// lockAndRead is the first round trip. It locks the slot heads and reads the batch's rows.
func (a *txnRunner) lockAndRead(ctx context.Context, conn *pgxpool.Conn, texts statements, keys lookupKeys) (snapshot, error) {
	snap := snapshot{
		heads:       map[Slot]int64{},
		async:       map[Slot]bool{},
		videos:      map[VideoID]VideoState{},
		generations: map[VideoID]int64{},
		rows:        map[key]*row{},
		records:     map[recordKey]idempotencyRecord{},
	}
	batch := &pgx.Batch{}
	batch.Queue(a.sql.dialect.begin)
	snap.queueFirst(batch, texts, keys)
	a.primary.Queue(batch, &snap.identity)
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return snapshot{}, err
	}
	if guardExactHeads && len(snap.heads) != len(keys.slots) {
		return snapshot{}, ErrStaleMap
	}
	return snap, nil
}

func (snap snapshot) queueHeads(batch *pgx.Batch, text string, keys lookupKeys) {
	var slot, offset int64
	var async bool
	batch.Queue(text, keys.slots).Query(ForEach([]any{&slot, &offset, &async}, func() {
		snap.heads[Slot(slot)] = offset
		if async {
			snap.async[Slot(slot)] = true
		}
	}))
}

func (snap snapshot) queueReads(batch *pgx.Batch, texts statements, keys lookupKeys) {
	if len(keys.records) > 0 {
		snap.queueRecordReads(batch, texts, keys)
	}
	var video VideoID
	var state VideoState
	var generation int64
	batch.Queue(texts[readVideos], keys.videos).Query(ForEach([]any{&video, &state, &generation}, func() {
		snap.videos[video], snap.generations[video] = state, generation
	}))
	batch.Queue(texts[readReactions], keyArgs(keys.keys)...).Query(snap.readRows)
}

func (snap snapshot) readRows(rows pgx.Rows) error {
	var k key
	var r row
	_, err := pgx.ForEachRow(rows, []any{&k.slot, &k.video, &k.user, &r.Reaction, &r.Version, &r.counterSlot, &r.updatedAt}, func() error {
		found := r
		found.versionRead = r.Version
		snap.rows[k] = &found
		return nil
	})
	return err
}

func (snap snapshot) queueRecordReads(batch *pgx.Batch, texts statements, keys lookupKeys) {
	var k recordKey
	var hash []byte
	var r Result
	batch.Queue(texts[readIdempotency], recordArgs(keys.records)...).Query(ForEach([]any{&k.slot, &k.user, &k.video, &k.name, &hash, &r.Previous, &r.Reaction, &r.Version, &r.Changed}, func() {
		snap.records[k] = idempotencyRecord{hash: slices.Clone(hash), result: r}
	}))
}

// write is the second round trip. It sends COMMIT together with the writes, so Go code
// cannot abort the transaction, and every check must raise an error in SQL. The returned
// stage tells where an error occurred.
func (a *txnRunner) write(ctx context.Context, conn *pgxpool.Conn, texts statements, att *attempt) (stage, error) {
	batch := &pgx.Batch{}
	answered := 0
	done := func() { answered++ }
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	a.queueRecords(batch, texts, att, done)
	commit := batch.Len()
	batch.Queue(commitSQL).Exec(expectCommit(done))
	a.sql.dialect.queueClock(batch, &att.committedAt)
	att.queueUnchangedShards(batch, texts)
	att.replies.queue(batch, texts, a.clockOffset)
	err := send(ctx, conn, batch)
	switch {
	case answered < commit:
		return commitSent, err
	case answered == commit:
		return atCommit, err
	case !att.committedAt.IsZero() && conn.Conn().PgConn().CustomData()[warningKey] == nil:
		return committed, nil // a failed read of counts does not fail the write
	default:
		return committed, err
	}
}

// queueClock asks for the database's time after COMMIT.
func (d *dialect) queueClock(batch *pgx.Batch, at *time.Time) {
	batch.Queue(d.clock).QueryRow(func(row pgx.Row) (err error) {
		*at, err = d.scanClock(row)
		return err
	})
}

// lookUp reports whether an attempt with an unknown outcome committed. The attempt must have a
// change. lookUp first locks the head of one changed slot, which guarantees that the attempt
// has ended. A transaction is atomic, so the change at the planned offset tells the outcome.
func (a *txnRunner) lookUp(ctx context.Context, att *attempt) (bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return false, err
	}
	defer release(ctx, conn)

	first := att.plan.changes[0]
	slots, offsets := []int64{int64(first.slot)}, []int64{first.offset}
	var next int64
	var writer uuid.UUID
	var locked, found int
	batch := &pgx.Batch{}
	batch.Queue(a.sql.dialect.begin)
	texts, by := a.sql.forSlots(slots...)
	if guardLookUpUnderLock {
		batch.Queue(texts[lockHeads], slots).Query(scanInto(&locked, nil, &next, nil))
		batch.Queue(texts[touchHeads], slots)
	}
	batch.Queue(texts[readAttempts], slots, offsets).Query(scanInto(&found, nil, &writer))
	a.primary.Queue(batch, &att.identity)
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	a.sql.dialect.queueClock(batch, &att.committedAt)
	err = send(ctx, conn, batch)
	if err == nil && guardLookUpUnderLock && locked == 0 {
		err = ErrStaleMap
	}
	if isStalePlacement(err) {
		a.sql.invalidate(by) // the next look-up names no region
	}
	if err != nil {
		return false, fmt.Errorf("look up: %w", err)
	}
	if found == 0 && next > first.offset {
		return false, fmt.Errorf("look up: the changes at the offsets of attempt %s were deleted", att.id)
	}
	return writer == att.id, nil
}

// unlockedSlots returns the slots whose heads are not locked. It does not wait, and keeps no lock.
func (a *txnRunner) unlockedSlots(ctx context.Context, slots []Slot) ([]Slot, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return nil, err
	}
	defer release(ctx, conn)
	texts, _ := a.sql.forSlots()
	var free []Slot
	batch := &pgx.Batch{}
	batch.Queue(texts[findFreeHeads], slots).Query(AppendTo(&free, pgx.RowTo[Slot]))
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return nil, fmt.Errorf("find unlocked heads: %w", err)
	}
	return free, nil
}

func sortedSlots(heads map[Slot]int64) []int64 {
	slots := make([]int64, 0, len(heads))
	for slot := range maps.Keys(heads) {
		slots = append(slots, int64(slot))
	}
	slices.Sort(slots)
	return slots
}
