package txn

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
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
	failing     atomic.Pointer[failureSeries] // nil while writes work
}

// NewRunner returns a Runner. keyLifetime is how long idempotency keys are stored. coldSlot
// chooses the counter shard for a reaction to a rarely written video.
func NewRunner(
	db *sqldb.DB, keyLifetime time.Duration, coldSlot func(storage.Slot) storage.Slot, registerer prometheus.Registerer,
) *Runner {
	detector := newHotDetector(db.SQL.Traits.LockHold)
	registerHotMetrics(registerer, detector)
	return &Runner{db: db, keyLifetime: keyLifetime, coldSlot: coldSlot, detector: detector}
}

// counterSlots returns a function that chooses the counter shard of a new reaction. A rarely written video
// uses a shard in the region that stores the reaction, so that the transaction commits in one region. If
// placement is nil, the function given to NewRunner chooses that shard.
func (r *Runner) counterSlots(placement *sqldb.Placement, async map[storage.Slot]bool) counterSlotFunc {
	cold := r.coldSlot
	if placement != nil {
		cold = placement.LowestSlot
	}

	return func(video storage.VideoID, slot storage.Slot) storage.Slot {
		// A background job updates this slot's counts in bulk. Writes then do not contend for the counter shard, so
		// even a busy video needs no extra shards.
		if async[slot] {
			return cold(slot)
		}
		return r.detector.slot(video, slot, cold(slot))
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
	reply := att.Plan.Replies[i]
	reply.Result.CommittedAt = att.committedAt
	reply.Result.Identity = att.identity

	if reply.own != nil {
		if shard, ok := att.shards[*reply.own]; ok {
			reply.Result.Shard = &shard
		}
	}
	return reply
}

// Error describes an attempt that failed or whose outcome is unknown.
type Error struct {
	Class   sqldb.Class
	Err     error
	Attempt *Attempt // needed to look up an unknown outcome
}

func (e *Error) Error() string { return e.Err.Error() }

// SQLState tells crdb.ExecuteCtx whether to retry the transaction, which that function does for the code "40001".
// The code depends on e.Class, not on e.Err. The database can also return 40001 when the transaction may already
// have committed, and a retry could then apply the writes twice.
func (e *Error) SQLState() string {
	if e.Class == sqldb.Restart {
		return "40001"
	}
	return ""
}

// Run commits a batch in one transaction of two round trips. ctx must not be one client's context,
// because its cancellation would fail the whole batch. Between the round trips, Run calls stillWaiting
// once for each write, and omits the write if the result is false.
func (r *Runner) Run(ctx context.Context, sets []storage.Set, stillWaiting func(int) bool) (*Attempt, *Error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()

	conn, err := r.db.Acquire(ctx, r.db.Writes)
	if err != nil {
		r.suspect(err)
		return nil, &Error{Class: sqldb.Outage, Err: err} // any failure to connect is an outage, even a wrong password
	}
	defer r.db.Release(ctx, conn)

	att, failure := r.runOn(ctx, conn, sets, stillWaiting)
	if failure == nil {
		if len(att.Plan.Changes) > 0 { // a transaction without changes commits even on a full disk
			r.failing.Store(nil)
		}
		return att, nil
	}

	r.suspect(failure.Err)
	if failure.Class == sqldb.Outage && sqldb.EndsSession(failure.Err) {
		_ = conn.Conn().Close(ctx) // do not reuse the connection: its server may, for example, have become read-only
	}
	if sqldb.IsShutdown(failure.Err) {
		r.db.Writes.Reset() // the server is shutting down, so the pool's other connections are broken too
	}
	return nil, failure
}

// runOn runs the transaction on a connection.
func (r *Runner) runOn(ctx context.Context, conn *pgxpool.Conn, sets []storage.Set, stillWaiting func(int) bool) (*Attempt, *Error) {
	keys := newLookupKeys(sets)
	texts, placement := r.db.SQL.ForSlots(keys.slots...)

	// A merge's copies must not change before the commit. At READ COMMITTED, that takes the locks of their slots.
	// CockroachDB is SERIALIZABLE, so reading the copies is enough, but they may be in any region.
	if len(keys.copySlots) > 0 {
		texts, placement = r.db.SQL.ForSlots()
		if !r.db.SQL.Traits.OneSlot {
			keys.slots = append(keys.slots, keys.copySlots...)
			slices.Sort(keys.slots)
			keys.slots = slices.Compact(keys.slots)
		}
	}

	snap, err := r.lockAndRead(ctx, conn, texts, keys)
	if err != nil {
		return nil, r.newError(fmt.Errorf("lock and read: %w", err), sqldb.BeforeCommit, placement, nil)
	}

	plan := fold(sets, stillWaiting, snap, r.counterSlots(placement, snap.async))
	att := &Attempt{
		ID:       uuid.New(),
		Plan:     plan,
		replies:  plan.replyColumns(sets, snap),
		identity: snap.identity,
		shards:   make(map[storage.ShardKey]storage.CounterShard, len(plan.deltas)),
	}

	began := time.Now()
	stage, err := r.write(ctx, conn, texts, att)
	if err != nil {
		return nil, r.newError(fmt.Errorf("write and commit: %w", err), stage, placement, att)
	}
	r.db.Clock().Observe(att.committedAt)

	// On PostgreSQL, an import must not make a video look busy, which would spread its count over more rows. An
	// import runs only two transactions at once there, so it causes little lock contention for more rows to relieve.
	imported := !sets[0].ImportedTime.IsZero()
	if !imported || r.db.SQL.Traits.OneSlot {
		now := time.Now()
		r.detector.observe(plan.Changes, now.Sub(began), now)
	}

	return att, nil
}

// newError classifies a transaction's error. placement is the cached slot-to-region map from which the SQL
// took its region filters. If rows have moved since, newError invalidates the map and marks the
// transaction for a retry without those filters.
func (r *Runner) newError(err error, stage sqldb.Stage, placement *sqldb.Placement, att *Attempt) *Error {
	class := sqldb.Classify(err, stage)
	if class == sqldb.Broken && sqldb.IsStalePlacement(err) {
		invalidated := r.db.SQL.Invalidate(placement)
		if invalidated {
			class = sqldb.Restart
		}
	}

	return &Error{Class: class, Err: err, Attempt: att}
}

// lockAndRead is a write transaction's first round trip. It locks the batch's slots against other
// writers, and reads the batch's rows.
func (r *Runner) lockAndRead(ctx context.Context, conn *pgxpool.Conn, texts sqldb.Statements, keys lookupKeys) (snapshot, error) {
	snap := snapshot{
		heads:       map[storage.Slot]int64{},
		async:       map[storage.Slot]bool{},
		videos:      map[storage.VideoID]storage.VideoState{},
		generations: map[storage.VideoID]int64{},
		rows:        map[key]*row{},
		records:     map[recordKey]idempotencyRecord{},
		identity:    r.db.Identity(), // on PostgreSQL, a statement below replaces this cached value
	}

	batch := &pgx.Batch{}
	batch.Queue(r.db.SQL.Traits.Begin)
	snap.queueFirst(batch, texts, keys)
	r.db.Primary.Queue(batch, &snap.identity)
	if err := pgsession.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return snapshot{}, err
	}

	// If the locking query missed a slot's row, that slot is not locked, and writing to it would be unsafe.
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

	if len(keys.userHashes) > 0 {
		var hash string
		var cutoff time.Time
		snap.cutoffs = map[string]time.Time{}
		batch.Queue(texts["read_cutoffs"], keys.userHashes).Query(sqldb.ForEach([]any{&hash, &cutoff}, func() { snap.cutoffs[hash] = cutoff }))
	}

	var video storage.VideoID
	var state storage.VideoState
	var generation int64
	batch.Queue(texts[sqldb.ReadVideos], keys.videos).Query(sqldb.ForEach([]any{&video, &state, &generation}, func() {
		snap.videos[video] = state
		snap.generations[video] = generation
	}))

	batch.Queue(texts["read_reactions"], keyArgs(keys.keys)...).Query(snap.readRows)
}

func (snap *snapshot) readRows(rows pgx.Rows) error {
	var k key
	var r row
	columns := []any{&k.slot, &k.video, &k.user, &r.Reaction, &r.Version, &r.counterSlot, &r.updatedAt, &r.erasing}

	_, err := pgx.ForEachRow(rows, columns, func() error {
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
	columns := []any{&k.slot, &k.user, &k.video, &k.name, &hash, &r.Previous, &r.Reaction, &r.Version, &r.Changed}

	batch.Queue(texts["read_idempotency"], recordArgs(keys.records)...).Query(sqldb.ForEach(columns, func() {
		snap.records[k] = idempotencyRecord{hash: slices.Clone(hash), result: r}
	}))
}

// write is a write transaction's second round trip. It sends COMMIT together with the writes, so Go code cannot abort
// the transaction, and every check must raise an error in SQL. The returned stage tells where an error occurred.
func (r *Runner) write(ctx context.Context, conn *pgxpool.Conn, texts sqldb.Statements, att *Attempt) (sqldb.Stage, error) {
	succeeded := 0 // counts the statements that have succeeded, up to and including COMMIT
	done := func() { succeeded++ }

	batch := r.writeBatch(texts, att, done)
	writes := batch.Len()
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(done))

	r.db.SQL.Traits.QueueClock(batch, &att.committedAt)
	att.queueUnchangedShards(batch, texts)
	att.replies.queue(batch, texts, r.db.ClockOffset)

	err := sqldb.Send(ctx, conn, batch)
	switch {
	case succeeded < writes:
		return sqldb.CommitSent, err
	case succeeded == writes:
		return sqldb.AtCommit, err
	case !att.committedAt.IsZero() && !sqldb.Warned(conn):
		return sqldb.Committed, nil // ignore err: it can only come from reading counts after the successful COMMIT
	default:
		return sqldb.Committed, err
	}
}

// writeBatch returns the statements that store an attempt's plan. done is called for each statement that succeeds.
func (r *Runner) writeBatch(texts sqldb.Statements, att *Attempt, done func()) *pgx.Batch {
	batch := &pgx.Batch{}
	att.queueCleared(batch, texts, done)
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	r.queueRecords(batch, texts, att, done)
	return batch
}

// UnlockedSlots returns the given slots that no transaction has locked for writing. It does not wait,
// and keeps no lock.
func (r *Runner) UnlockedSlots(ctx context.Context, slots []storage.Slot) ([]storage.Slot, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()

	var free []storage.Slot
	batch := &pgx.Batch{}
	batch.Queue(r.db.SQL.Text("find_free_heads"), slots).Query(sqldb.AppendTo(&free, pgx.RowTo[storage.Slot]))

	if err := pgsession.Send(ctx, r.db.Writes, batch); err != nil {
		return nil, fmt.Errorf("find unlocked heads: %w", err)
	}
	return free, nil
}

func sortedSlots(heads map[storage.Slot]int64) []int64 {
	return sqldb.Column(slices.Sorted(maps.Keys(heads)), func(slot storage.Slot) int64 { return int64(slot) })
}
