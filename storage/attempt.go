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

// attemptTimeout bounds one attempt on the client's side. The database's own
// limits are shorter; this one is for a link that is gone.
const attemptTimeout = 5 * time.Second

// acquireTimeout bounds the wait for a connection, new or used: there is one
// for each transaction that a worker can have, so it is a database that does
// not answer. It leaves callers time to be told.
const acquireTimeout = connectTimeout + pingTimeout

var (
	errAttemptTimeout = errors.New("the database did not answer within the time of an attempt")
	errAcquireTimeout = errors.New("no connection to the database in time")
)

// attempter runs single transactions. It retries nothing.
type attempter struct {
	pool *pgxpool.Pool
	sql  *catalog
	cfg  CommitterConfig
	heat *heat
	// clock is told when transactions committed.
	clock *Clock
	// clockOffset is the greatest difference between the clocks of the database's nodes.
	clockOffset time.Duration
	primary     *primary.Tracker
}

// counterSlots says in which counter shard a reaction is counted that was NONE.
// That of a cold video lies in the region of the reaction's own rows, so that the
// transaction commits in one region; who serves the slot says less of that than
// the placement does.
func (a *attempter) counterSlots(by *placement, async map[Slot]bool) func(VideoID, Slot) Slot {
	cold := a.cfg.ColdSlot
	if by != nil {
		cold = by.lowestSlot
	}
	return func(video VideoID, slot Slot) Slot {
		if async[slot] { // the projector writes a hot shard only once for many changes
			return cold(slot)
		}
		return a.heat.slot(video, slot, cold(slot))
	}
}

// attempt is one transaction: what it set out to do, and what is known of it.
type attempt struct {
	id          uuid.UUID
	plan        *plan
	replies     replyColumns
	committedAt time.Time
	identity    string                    // of the database
	shards      map[ShardKey]CounterShard // as the transaction left them
}

// failure says how an attempt ended that did not surely commit.
type failure struct {
	class   class
	err     error
	attempt *attempt // for the look-up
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

// run commits a batch in one transaction of two round trips. ctx belongs to the
// committer, never to a caller. Between the two it asks, once for each set, whether
// that is still wanted; what is not is left out.
func (a *attempter) run(ctx context.Context, sets []Set, wanted func(int) bool) (*attempt, *failure) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return nil, &failure{class: outage, err: err} // a wrong password, too
	}
	defer release(ctx, conn)

	att, f := a.on(ctx, conn, sets, wanted)
	if f != nil && f.class == outage && endsSession(f.err) {
		_ = conn.Conn().Close(ctx) // it may stay as it is, such as read-only
	}
	if f != nil && leaving(f.err) {
		a.pool.Reset() // the others that lead there end as well, each by an error
	}
	return att, f
}

// on runs the transaction on a connection.
func (a *attempter) on(ctx context.Context, conn *pgxpool.Conn, sets []Set, wanted func(int) bool) (*attempt, *failure) {
	asked := newQuestion(sets)
	texts, by := a.sql.in(asked.slots...)
	snap, err := a.lockAndRead(ctx, conn, texts, asked)
	if err != nil {
		return nil, a.failed(fmt.Errorf("lock and read: %w", err), beforeCommit, by, nil)
	}
	att := &attempt{id: uuid.New(), identity: snap.identity, plan: foldWanted(sets, wanted, snap, a.counterSlots(by, snap.async)), shards: map[ShardKey]CounterShard{}}
	att.replies = att.plan.replyColumns(sets, snap)
	began := time.Now()
	if at, err := a.write(ctx, conn, texts, att); err != nil {
		return nil, a.failed(fmt.Errorf("write and commit: %w", err), at, by, att)
	}
	a.clock.Observe(att.committedAt)
	now := time.Now()
	a.heat.observe(att.plan.changes, now.Sub(began), now)
	return att, nil
}

// failed says how a transaction ended, whose statements named regions by a
// placement. If rows did not lie there, it runs again without.
func (a *attempter) failed(err error, at stage, by *placement, att *attempt) *failure {
	f := &failure{class: classify(err, at), err: err, attempt: att}
	if f.class == broken && misplaced(err) && a.sql.unplace(by) {
		f.class = restart
	}
	return f
}

// acquire takes a connection, or makes one.
func acquire(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, acquireTimeout, errAcquireTimeout)
	defer cancel()
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire connection: %w", err)
	}
	return conn, nil
}

// release gives a connection back, without a transaction on it.
func release(ctx context.Context, conn *pgxpool.Conn) {
	defer conn.Release() // destroys a connection that is broken or still in a transaction
	if conn.Conn().IsClosed() || conn.Conn().PgConn().TxStatus() == 'I' {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTimeout)
	defer cancel()
	_, _ = conn.Exec(ctx, rollbackSQL) // if it cannot be said, the connection is destroyed, which says the same
}

// lockAndRead is the first round trip.
func (a *attempter) lockAndRead(ctx context.Context, conn *pgxpool.Conn, texts statements, asked question) (snapshot, error) {
	snap := snapshot{
		heads:       map[Slot]int64{},
		async:       map[Slot]bool{},
		videos:      map[VideoID]VideoState{},
		generations: map[VideoID]int64{},
		rows:        map[key]*row{},
		records:     map[recordKey]record{},
	}
	batch := &pgx.Batch{}
	batch.Queue(a.sql.dialect.begin)
	snap.queueFirst(batch, texts, asked)
	a.primary.Queue(batch, &snap.identity)
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return snapshot{}, err
	}
	if guardExactHeads && len(snap.heads) != len(asked.slots) {
		return snapshot{}, ErrStaleMap
	}
	return snap, nil
}

func (snap snapshot) queueHeads(batch *pgx.Batch, text string, asked question) {
	batch.Queue(text, asked.slots).Query(func(rows pgx.Rows) error {
		var slot, offset int64
		var async bool
		_, err := pgx.ForEachRow(rows, []any{&slot, &offset, &async}, func() error {
			snap.heads[Slot(slot)] = offset
			if async {
				snap.async[Slot(slot)] = true
			}
			return nil
		})
		return err
	})
}

func (snap snapshot) queueReads(batch *pgx.Batch, texts statements, asked question) {
	if len(asked.recordNames) > 0 {
		snap.queueRecordReads(batch, texts, asked)
	}
	batch.Queue(texts[readVideos], asked.videos).Query(func(rows pgx.Rows) error {
		var video VideoID
		var state VideoState
		var generation int64
		_, err := pgx.ForEachRow(rows, []any{&video, &state, &generation}, func() error {
			snap.videos[video], snap.generations[video] = state, generation
			return nil
		})
		return err
	})
	batch.Queue(texts[readReactions], asked.keySlots, asked.keyVideos, asked.keyUsers).Query(snap.readRows)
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

func (snap snapshot) queueRecordReads(batch *pgx.Batch, texts statements, asked question) {
	batch.Queue(texts[readIdempotency], asked.recordSlots, asked.recordUsers, asked.recordVideos, asked.recordNames).Query(func(rows pgx.Rows) error {
		var k recordKey
		var hash []byte
		var r Result
		_, err := pgx.ForEachRow(rows, []any{&k.key.slot, &k.key.user, &k.key.video, &k.name, &hash, &r.Previous, &r.Reaction, &r.Version, &r.Changed}, func() error {
			snap.records[k] = record{hash: slices.Clone(hash), result: r}
			return nil
		})
		return err
	})
}

// write is the second round trip. Its COMMIT cannot be taken back by anything
// that Go finds out afterwards, so every condition is an error in SQL. The
// stage says where an error struck.
func (a *attempter) write(ctx context.Context, conn *pgxpool.Conn, texts statements, att *attempt) (stage, error) {
	batch := &pgx.Batch{}
	answered := 0
	done := func() { answered++ }
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	a.queueRecords(batch, texts, att, done)
	commit := batch.Len()
	batch.Queue(commitSQL).Exec(expectCommit(done))
	a.queueClock(batch, att)
	att.queueUnchangedShards(batch, texts)
	att.replies.queue(batch, texts, a.clockOffset)
	err := send(ctx, conn, batch)
	switch {
	case answered < commit:
		return commitSent, err
	case answered == commit:
		return atCommit, err
	case !att.committedAt.IsZero() && conn.Conn().PgConn().CustomData()[warned] == nil:
		return committed, nil // a failed read of counts does not fail the write
	default:
		return committed, err
	}
}

// queueClock asks for the database's time after COMMIT.
func (a *attempter) queueClock(batch *pgx.Batch, att *attempt) {
	batch.Queue(a.sql.dialect.clock).QueryRow(func(row pgx.Row) (err error) {
		att.committedAt, err = a.sql.dialect.scanClock(row)
		return err
	})
}

// lookUp finds out whether an attempt of unknown outcome was applied. Under the
// lock of the heads that the attempt had locked, it has ended by now: either
// its changes stand at the offsets that it meant to use, or they never will.
func (a *attempter) lookUp(ctx context.Context, att *attempt) (bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return false, err
	}
	defer release(ctx, conn)

	slots := sortedSlots(att.plan.heads)
	offsets := make([]int64, len(slots))
	for i, slot := range slots {
		offsets[i] = att.plan.heads[Slot(slot)]
	}
	locked, used, own, others := 0, 0, 0, 0
	batch := &pgx.Batch{}
	batch.Queue(a.sql.dialect.begin)
	texts, by := a.sql.in(slots...)
	if guardLookUpUnderLock {
		batch.Queue(texts[lockHeads], slots).Query(func(rows pgx.Rows) error {
			var slot, next int64
			tag, err := pgx.ForEachRow(rows, []any{&slot, &next, nil}, func() error {
				if next > att.plan.heads[Slot(slot)] {
					used++
				}
				return nil
			})
			locked = int(tag.RowsAffected())
			return err
		})
		batch.Queue(texts[touchHeads], slots)
	}
	batch.Queue(texts[readAttempts], slots, offsets).Query(func(rows pgx.Rows) error {
		var id uuid.UUID
		_, err := pgx.ForEachRow(rows, []any{nil, &id}, func() error {
			if id == att.id {
				own++
			} else {
				others++
			}
			return nil
		})
		return err
	})
	a.primary.Queue(batch, &att.identity)
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	a.queueClock(batch, att)
	err = send(ctx, conn, batch)
	if err == nil && guardLookUpUnderLock && locked != len(slots) {
		err = ErrStaleMap
	}
	if misplaced(err) {
		a.sql.unplace(by) // the next look-up names no region
	}
	if err != nil {
		return false, fmt.Errorf("look up: %w", err)
	}
	if own+others < used {
		return false, fmt.Errorf("look up: the changes at the offsets of attempt %s were deleted", att.id)
	}
	if own != 0 && own != len(slots) {
		return false, fmt.Errorf("look up: attempt %s was applied in %d of %d slots, beside %d others", att.id, own, len(slots), others)
	}
	return own > 0, nil
}

// freeHeads asks without waiting, and holds no head afterwards.
func (a *attempter) freeHeads(ctx context.Context, slots []Slot) ([]Slot, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := acquire(ctx, a.pool)
	if err != nil {
		return nil, err
	}
	defer release(ctx, conn)
	texts, _ := a.sql.in()
	var free []Slot
	batch := &pgx.Batch{}
	batch.Queue(texts[findFreeHeads], slots).Query(func(rows pgx.Rows) (err error) {
		free, err = pgx.CollectRows(rows, pgx.RowTo[Slot])
		return err
	})
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		return nil, fmt.Errorf("find free heads: %w", err)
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
