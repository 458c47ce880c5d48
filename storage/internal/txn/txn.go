package txn

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
)

// Runner runs single transactions. It does not retry.
type Runner struct {
	db          *sqldb.DB
	keyLifetime time.Duration
	coldSlot    func(storage.Slot) storage.Slot
	detector    *hotDetector
}

// NewRunner returns a Runner. keyLifetime is how long idempotency keys are stored. coldSlot
// chooses the counter shard for a reaction to a rarely written video.
func NewRunner(db *sqldb.DB, keyLifetime time.Duration, coldSlot func(storage.Slot) storage.Slot, registerer prometheus.Registerer) *Runner {
	detector := newHotDetector(db.SQL.Traits.LockHold)
	registerHotMetrics(registerer, detector)
	return &Runner{db, keyLifetime, coldSlot, detector}
}

// counterSlots returns a function that chooses the counter shard of a new reaction. A rarely written video
// uses a shard in the region that stores the reaction, so that the transaction commits in one region. If
// placement is nil, the function given to NewRunner chooses that shard.
func (a *Runner) counterSlots(placement *sqldb.Placement, async map[storage.Slot]bool) func(storage.VideoID, storage.Slot) storage.Slot {
	cold := a.coldSlot
	if placement != nil {
		cold = placement.LowestSlot
	}
	return func(video storage.VideoID, slot storage.Slot) storage.Slot {
		if async[slot] { // a background job counts this slot's changes in bulk, so even a busy video needs no extra shards
			return cold(slot)
		}
		return a.detector.slot(video, slot, cold(slot))
	}
}

// Attempt is one try at committing a batch: the planned writes, and the database's results so far.
type Attempt struct {
	ID          uuid.UUID
	Plan        *Plan
	replies     replyColumns
	committedAt time.Time
	identity    string                                    // identifies the database; changes when it may have lost writes
	shards      map[storage.ShardKey]storage.CounterShard // the counter shards' values after the transaction
}

// ReplyTo returns the reply to the write at index i of a committed batch.
func (att *Attempt) ReplyTo(i int) Reply {
	v := att.Plan.Replies[i]
	v.Result.CommittedAt, v.Result.Identity = att.committedAt, att.identity
	if v.own != nil {
		if shard, ok := att.shards[*v.own]; ok {
			v.Result.Shard = &shard
		}
	}
	return v
}

// Error describes an attempt that failed or whose outcome is unknown.
type Error struct {
	Class   sqldb.Class
	Err     error
	Attempt *Attempt // needed to look up an unknown outcome
}

func (f *Error) Error() string { return f.Err.Error() }

// SQLState returns "40001", the code on which crdb.ExecuteCtx retries, exactly if the transaction may
// run again at once. It hides the underlying error's code, which could cause the retry of a transaction
// that has committed.
func (f *Error) SQLState() string {
	if f.Class == sqldb.Restart {
		return "40001"
	}
	return ""
}

// Run commits a batch in one transaction of two round trips. ctx must not be one client's context,
// because its cancellation would fail the whole batch. Between the round trips, Run calls stillWaiting
// once for each write, and omits the write if the result is false.
func (a *Runner) Run(ctx context.Context, sets []storage.Set, stillWaiting func(int) bool) (*Attempt, *Error) {
	ctx, cancel := context.WithTimeoutCause(ctx, a.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()
	conn, err := a.db.Acquire(ctx, a.db.Writes)
	if err != nil {
		return nil, &Error{Class: sqldb.Outage, Err: err} // includes a wrong password
	}
	defer a.db.Release(ctx, conn)

	att, f := a.runOn(ctx, conn, sets, stillWaiting)
	if f != nil && f.Class == sqldb.Outage && sqldb.EndsSession(f.Err) {
		_ = conn.Conn().Close(ctx) // the session may stay unusable, for example read-only
	}
	if f != nil && sqldb.IsShutdown(f.Err) {
		a.db.Writes.Reset() // the other connections to this server would each fail too
	}
	return att, f
}

// runOn runs the transaction on a connection.
func (a *Runner) runOn(ctx context.Context, conn *pgxpool.Conn, sets []storage.Set, stillWaiting func(int) bool) (*Attempt, *Error) {
	keys := newLookupKeys(sets)
	texts, placement := a.db.SQL.ForSlots(keys.slots...)
	snap, err := a.lockAndRead(ctx, conn, texts, keys)
	if err != nil {
		return nil, a.newError(fmt.Errorf("lock and read: %w", err), sqldb.BeforeCommit, placement, nil)
	}
	att := &Attempt{ID: uuid.New(), identity: snap.identity, Plan: fold(sets, stillWaiting, snap, a.counterSlots(placement, snap.async))}
	att.shards = make(map[storage.ShardKey]storage.CounterShard, len(att.Plan.deltas))
	att.replies = att.Plan.replyColumns(sets, snap)
	began := time.Now()
	if at, err := a.write(ctx, conn, texts, att); err != nil {
		return nil, a.newError(fmt.Errorf("write and commit: %w", err), at, placement, att)
	}
	a.db.Clock().Observe(att.committedAt)
	// On PostgreSQL an import marks no video as hot. It runs only two transactions at once, so more counter shards would only add work.
	if now := time.Now(); sets[0].ImportedTime.IsZero() || a.db.SQL.Traits.OneSlot {
		a.detector.observe(att.Plan.Changes, now.Sub(began), now)
	}
	return att, nil
}

// newError classifies a transaction's error. placement is the cached slot-to-region map from which the SQL
// took its region filters. If rows have moved since, newError invalidates the map and marks the
// transaction for a retry without those filters.
func (a *Runner) newError(err error, at sqldb.Stage, placement *sqldb.Placement, att *Attempt) *Error {
	f := &Error{Class: sqldb.Classify(err, at), Err: err, Attempt: att}
	if f.Class == sqldb.Broken && sqldb.IsStalePlacement(err) && a.db.SQL.Invalidate(placement) {
		f.Class = sqldb.Restart
	}
	return f
}

// lockAndRead is a write transaction's first round trip. It locks the batch's slots against other
// writers, and reads the batch's rows.
func (a *Runner) lockAndRead(ctx context.Context, conn *pgxpool.Conn, texts sqldb.Statements, keys lookupKeys) (snapshot, error) {
	snap := snapshot{
		heads:       map[storage.Slot]int64{},
		async:       map[storage.Slot]bool{},
		videos:      map[storage.VideoID]storage.VideoState{},
		generations: map[storage.VideoID]int64{},
		rows:        map[key]*row{},
		records:     map[recordKey]idempotencyRecord{},
		identity:    a.db.Identity(), // on PostgreSQL, the batch reads the identity again
	}
	batch := &pgx.Batch{}
	batch.Queue(a.db.SQL.Traits.Begin)
	snap.queueFirst(batch, texts, keys)
	a.db.Primary.Queue(batch, &snap.identity)
	if err := pgsession.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return snapshot{}, err
	}
	if guard.ExactHeads && len(snap.heads) != len(keys.slots) {
		return snapshot{}, storage.ErrStaleMap
	}
	return snap, nil
}

func (snap *snapshot) queueHeads(batch *pgx.Batch, text string, keys lookupKeys) {
	var slot, offset int64
	var async bool
	batch.Queue(text, keys.slots).Query(sqldb.ForEach([]any{&slot, &offset, &async, &snap.began}, func() {
		snap.heads[storage.Slot(slot)] = offset
		if async {
			snap.async[storage.Slot(slot)] = true
		}
	}))
}

func (snap *snapshot) queueReads(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	if len(keys.records) > 0 {
		snap.queueRecordReads(batch, texts, keys)
	}
	var video storage.VideoID
	var state storage.VideoState
	var generation int64
	batch.Queue(texts[sqldb.ReadVideos], keys.videos).Query(sqldb.ForEach([]any{&video, &state, &generation}, func() {
		snap.videos[video], snap.generations[video] = state, generation
	}))
	batch.Queue(texts["read_reactions"], keyArgs(keys.keys)...).Query(snap.readRows)
}

func (snap *snapshot) readRows(rows pgx.Rows) error {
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

func (snap *snapshot) queueRecordReads(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	var k recordKey
	var hash []byte
	var r storage.Result
	batch.Queue(texts["read_idempotency"], recordArgs(keys.records)...).Query(sqldb.ForEach([]any{&k.slot, &k.user, &k.video, &k.name, &hash, &r.Previous, &r.Reaction, &r.Version, &r.Changed}, func() {
		snap.records[k] = idempotencyRecord{hash: slices.Clone(hash), result: r}
	}))
}

// write is a write transaction's second round trip. It sends COMMIT together with the writes, so Go code cannot abort
// the transaction, and every check must raise an error in SQL. The returned stage tells where an error occurred.
func (a *Runner) write(ctx context.Context, conn *pgxpool.Conn, texts sqldb.Statements, att *Attempt) (sqldb.Stage, error) {
	batch := &pgx.Batch{}
	answered := 0
	done := func() { answered++ }
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	a.queueRecords(batch, texts, att, done)
	commit := batch.Len()
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(done))
	a.db.SQL.Traits.QueueClock(batch, &att.committedAt)
	att.queueUnchangedShards(batch, texts)
	att.replies.queue(batch, texts, a.db.ClockOffset)
	err := sqldb.Send(ctx, conn, batch)
	switch {
	case answered < commit:
		return sqldb.CommitSent, err
	case answered == commit:
		return sqldb.AtCommit, err
	case !att.committedAt.IsZero() && !sqldb.Warned(conn):
		return sqldb.Committed, nil // a failed read of counts does not fail the write
	default:
		return sqldb.Committed, err
	}
}

// UnlockedSlots returns the given slots that no transaction has locked for writing. It does not wait,
// and keeps no lock.
func (a *Runner) UnlockedSlots(ctx context.Context, slots []storage.Slot) ([]storage.Slot, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, a.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()
	conn, err := a.db.Acquire(ctx, a.db.Writes)
	if err != nil {
		return nil, err
	}
	defer a.db.Release(ctx, conn)
	texts, _ := a.db.SQL.ForSlots()
	var free []storage.Slot
	batch := &pgx.Batch{}
	batch.Queue(texts["find_free_heads"], slots).Query(sqldb.AppendTo(&free, pgx.RowTo[storage.Slot]))
	if err := pgsession.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return nil, fmt.Errorf("find unlocked heads: %w", err)
	}
	return free, nil
}

func sortedSlots(heads map[storage.Slot]int64) []int64 {
	return sqldb.Column(slices.Sorted(maps.Keys(heads)), func(slot storage.Slot) int64 { return int64(slot) })
}
