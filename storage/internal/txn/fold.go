package txn

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"likewise/storage"
	"likewise/storage/guard"
)

type (
	// key identifies one user's reaction to one video.
	key struct {
		slot  storage.Slot
		video storage.VideoID
		user  storage.UserID
	}
	// recordKey names one idempotency record.
	recordKey struct {
		key
		name string
	}
)

func keyOf(s storage.Set) key             { return key{s.Slot, s.Video, s.User} }
func recordKeyOf(s storage.Set) recordKey { return recordKey{keyOf(s), s.IdempotencyKey} }

// row is a reaction row as read, with the batch's writes so far applied to it.
type row struct {
	storage.State
	counterSlot storage.Slot // names the counter shard that counts the reaction
	versionRead int64        // the version in the database, or 0 if the database has no such row
	updatedAt   time.Time    // if zero, the row gets the time of this transaction
	erasing     bool         // an incomplete erasure covers this version of the row
}

// idempotencyRecord is the request hash and the result stored under an idempotency key.
type idempotencyRecord struct {
	hash   []byte
	result storage.Result // only Previous, Reaction, Version and Changed are stored
}

// snapshot holds the data that a write transaction read after locking its slots against other writers.
type snapshot struct {
	began       time.Time              // the start of the transaction, on the database's clock
	identity    string                 // identifies the database; changes when it may have lost writes
	heads       map[storage.Slot]int64 // next offset in each slot's change log
	async       map[storage.Slot]bool  // slots whose counts a background job updates after the write
	videos      map[storage.VideoID]storage.VideoState
	generations map[storage.VideoID]int64
	rows        map[key]*row
	records     map[recordKey]idempotencyRecord
	cutoffs     map[string]time.Time // the cutoffs of erasures, by Set.UserHash
}

// Change is an entry in a slot's change log: one user's reaction to a video went from previous to next.
type Change struct {
	key
	offset      int64
	previous    storage.Reaction
	next        storage.Reaction
	cause       storage.Cause
	version     int64
	counterSlot storage.Slot
}

// Reply is the answer to one write of a batch. It is valid once the batch has committed.
type Reply struct {
	Result storage.Result
	Shard  *storage.ShardKey // the counter shard that the write changed
	Err    error

	// own is the counter shard that counts the user's reaction, even if the write changed nothing.
	// It is nil if the reaction has no row, or if a background job counts the reaction.
	own *storage.ShardKey
}

// Plan holds everything that a transaction will write, and the reply to each write of its batch.
type Plan struct {
	heads   map[storage.Slot]int64 // next offset of each changed slot, as read
	next    map[storage.Slot]int64 // next offset of each changed slot, after the changes
	rows    map[key]*row
	Changes []Change
	deltas  map[storage.ShardKey]storage.Tally
	records map[recordKey]idempotencyRecord
	cleared []storage.Set // the writes by which a clear removes a reaction
	Replies []Reply
}

// ErrAbandoned is the reply to a write whose caller has given up, or will time out before
// the commit. The transaction omitted the write.
var ErrAbandoned = fmt.Errorf("%w: the write timed out before its commit", context.DeadlineExceeded)

// counterSlotFunc chooses the counter shard for a new reaction to a video. The reaction's row is in the given slot.
type counterSlotFunc func(storage.VideoID, storage.Slot) storage.Slot

// fold computes, without I/O, the rows to write and the replies for a batch, taking its writes in order of arrival.
// Its only side effect is to apply the writes to the rows in snap. counterSlot chooses the counter shard for a
// reaction that has no row. fold calls stillWaiting once for each write, and skips the write if the result is false.
func fold(sets []storage.Set, stillWaiting func(int) bool, snap snapshot, counterSlot counterSlotFunc) *Plan {
	p := &Plan{
		heads:   map[storage.Slot]int64{},
		next:    map[storage.Slot]int64{},
		rows:    make(map[key]*row, len(sets)),
		deltas:  make(map[storage.ShardKey]storage.Tally, len(sets)),
		records: map[recordKey]idempotencyRecord{},
		Replies: make([]Reply, len(sets)),
		Changes: make([]Change, 0, len(sets)),
	}

	for i, set := range sets {
		included := stillWaiting(i)
		if !included {
			p.Replies[i] = Reply{Err: ErrAbandoned}
			continue
		}

		reply := p.apply(set, snap, counterSlot)
		reply.own = ownShard(set, reply, snap)
		p.Replies[i] = reply
	}

	return p
}

// ownShard returns the counter shard that counts the user's reaction after a write. See Reply.own.
func ownShard(set storage.Set, reply Reply, snap snapshot) *storage.ShardKey {
	if snap.async[set.Slot] || reply.Err != nil {
		return nil
	}
	if reply.Shard != nil {
		return reply.Shard
	}

	r := snap.rows[keyOf(set)]
	if r == nil || r.Version == 0 {
		return nil
	}
	return &storage.ShardKey{Video: set.Video, Slot: r.counterSlot}
}

// apply adds one write to the plan. It checks in the order of the API contract: idempotency
// key, video state, expected version. Each check sees the earlier writes of the batch.
func (p *Plan) apply(set storage.Set, snap snapshot, counterSlot counterSlotFunc) Reply {
	if set.IdempotencyKey != "" {
		if found, ok := p.record(set, snap); ok {
			return replay(set, found)
		}
	}

	state, hasState := snap.videos[set.Video]
	switch {
	// This write comes from the job that undoes a deleted video's reactions. Refuse it if the video was restored
	// since.
	case set.DeletedGeneration != 0:
		if guard.Cleanup && (state != storage.VideoDeleted || snap.generations[set.Video] != set.DeletedGeneration) {
			return Reply{Err: storage.ErrRestored}
		}
	case hasState && !allowedIn(state, set):
		return Reply{Err: &storage.VideoStateError{State: state}}
	}

	// An erasure is stored first, and then waits for the slots' locks. So either this transaction sees the erasure, or
	// the erasure sees this write.
	if guard.ErasureCutoff && set.ImportedTime.Before(snap.cutoffs[set.UserHash]) {
		return Reply{Err: storage.ErrErased}
	}

	r := snap.rows[keyOf(set)]
	if r == nil {
		r = &row{}
		snap.rows[keyOf(set)] = r
	}

	if !r.meets(set.ExpectedVersion) {
		return Reply{Err: &storage.VersionMismatchError{Current: r.State}}
	}
	if guard.ImportTime && r.winsAgainst(set) || snap.lacksCopy(set) {
		return Reply{Result: storage.Result{Previous: r.Reaction, Reaction: r.Reaction, Version: r.Version}}
	}
	if set.DryRun {
		return Reply{Result: storage.Result{Previous: r.Reaction, Reaction: set.Desired, Changed: r.Reaction != set.Desired}}
	}

	// Repeating a reaction leaves its row unchanged, so the erasure would undo the acknowledged write. The client must
	// retry after the erasure. The error is not UnavailableError, because that error sends the write to other nodes.
	if r.erasing && set.Cause == storage.CauseUser && set.Desired == r.Reaction && set.Desired != storage.None {
		return Reply{Err: &storage.OverloadedError{RetryAfter: time.Second}}
	}

	// Store the timestamp of an imported reaction even if the reaction is unchanged. Otherwise an older record later
	// in the import file could overwrite this newer record. Unix time 0 means that the record has no timestamp.
	imported := set.ImportedTime
	if imported.Unix() > 0 && r.Reaction != storage.None && !imported.Equal(r.updatedAt) {
		r.updatedAt = imported
		p.rows[keyOf(set)] = r
	}

	used, err := checkLimits(set, r.Reaction)
	if err != nil {
		return Reply{Err: err}
	}

	reply := p.applyTransition(set, r, snap, counterSlot)
	if used.Key {
		p.records[recordKeyOf(set)] = idempotencyRecord{hash: requestHash(set), result: reply.Result}
	}
	reply.Result.Used = used
	return reply
}

// allowedIn reports whether a video in the given state accepts the write.
func allowedIn(state storage.VideoState, set storage.Set) bool {
	switch set.Cause {
	case storage.CauseErasure:
		return true
	case storage.CauseAdmin:
		return state != storage.VideoDeleted || set.Desired == storage.None
	case storage.CauseImport:
		return state != storage.VideoDeleted
	default:
		return state == storage.VideoActive
	}
}

// winsAgainst reports whether an import must leave the stored row unchanged. That is the case if the row is at least
// as new as set.ReplaceBefore, which defaults to the imported reaction's timestamp.
func (r *row) winsAgainst(set storage.Set) bool {
	if set.ImportedTime.IsZero() || r.Version == 0 {
		return false
	}
	return r.updatedAt.IsZero() || !r.updatedAt.Before(cmp.Or(set.ReplaceBefore, set.ImportedTime))
}

// lacksCopy reports whether the write relies on a copy of its reaction, and that copy is gone.
func (snap *snapshot) lacksCopy(set storage.Set) bool {
	return set.Copy != nil && cmp.Or(snap.rows[keyOf(*set.Copy)], &row{}).Reaction == storage.None
}

// checkLimits reports whether a write will store a reaction and an idempotency key, which count against the client's limits.
// It returns a *storage.LimitError if the client has exhausted a limit that the write needs.
func checkLimits(set storage.Set, current storage.Reaction) (storage.Usage, error) {
	used := storage.Usage{Reaction: set.Desired != current, Key: set.IdempotencyKey != ""}

	switch {
	// A user can always remove a reaction. Over the limit for idempotency keys, the write succeeds without storing
	// its key.
	case set.Desired == storage.None:
		return storage.Usage{Key: used.Key && !set.OverLimit.Key}, nil
	case used.Key && set.OverLimit.Key:
		return storage.Usage{}, &storage.LimitError{Limit: storage.LimitBytes}
	case used.Reaction && set.OverLimit.Reaction:
		return storage.Usage{}, &storage.LimitError{Limit: storage.LimitReactions}
	default:
		return used, nil
	}
}

// record finds the idempotency record of a write, among the batch's earlier writes or the stored records.
func (p *Plan) record(set storage.Set, snap snapshot) (idempotencyRecord, bool) {
	if found, ok := p.records[recordKeyOf(set)]; ok {
		return found, true
	}
	found, ok := snap.records[recordKeyOf(set)]
	return found, ok
}

func replay(set storage.Set, found idempotencyRecord) Reply {
	if !bytes.Equal(found.hash, requestHash(set)) {
		return Reply{Err: &storage.KeyReusedError{Key: set.IdempotencyKey}}
	}
	return Reply{Result: found.result}
}

// meets reports whether the row has the version that the client expects, if any. Expecting 0 means "no
// reaction": never set, or removed.
func (r *row) meets(expected *int64) bool {
	switch {
	case expected == nil:
		return true
	case *expected == 0:
		return r.Reaction == storage.None
	default:
		return r.Version == *expected
	}
}

// applyTransition moves the row to the desired reaction and records the change.
func (p *Plan) applyTransition(set storage.Set, r *row, snap snapshot, counterSlot counterSlotFunc) Reply {
	previous := r.Reaction
	delta := storage.Transition(previous, set.Desired)
	result := storage.Result{Previous: previous, Reaction: set.Desired, Version: r.Version, Changed: delta != storage.Tally{}}
	if !result.Changed {
		return Reply{Result: result}
	}

	// An existing reaction stays in the counter shard that first counted it. Otherwise a cache that merges
	// counter shards read at different times could count one user twice.
	if r.Version == 0 || !guard.CounterSlot {
		r.counterSlot = counterSlot(set.Video, set.Slot)
	}

	if r.Version == 0 {
		r.Version = snap.firstVersion(set.Slot)
	} else {
		r.Version++
	}
	result.Version = r.Version

	r.Reaction = set.Desired
	r.erasing = false
	r.updatedAt = set.ImportedTime
	if set.Desired == storage.None {
		// An undone reaction gets the transaction's time (zero means now()), never an imported time. The retention
		// job scans such rows in time order. It would miss a backdated row behind its position, or delete the row
		// too early.
		r.updatedAt = time.Time{}
	}
	p.rows[keyOf(set)] = r

	if !set.ClearStart.IsZero() {
		p.cleared = append(p.cleared, set)
	}

	shard := storage.ShardKey{Video: set.Video, Slot: r.counterSlot}
	if !snap.async[set.Slot] {
		p.deltas[shard] = p.deltas[shard].Plus(delta)
	}

	offset := p.nextOffset(set.Slot, snap)
	p.Changes = append(p.Changes, Change{
		key:         keyOf(set),
		offset:      offset,
		previous:    previous,
		next:        set.Desired,
		cause:       set.Cause,
		version:     r.Version,
		counterSlot: r.counterSlot,
	})

	return Reply{Result: result, Shard: &shard}
}

// nextOffset reserves and returns the next offset in a slot's change log.
func (p *Plan) nextOffset(slot storage.Slot, snap snapshot) int64 {
	if _, ok := p.next[slot]; !ok {
		p.heads[slot] = snap.heads[slot]
		p.next[slot] = snap.heads[slot]
	}

	offset := p.next[slot]
	p.next[slot]++
	return offset
}

// shards returns the keys of the counter shards that the transaction writes: the shards in which
// a count falls, and the other shards. Both lists are sorted.
func (p *Plan) shards() (subtract, add []storage.ShardKey) {
	for shard, delta := range p.deltas {
		if delta.Subtracts() {
			subtract = append(subtract, shard)
		} else {
			add = append(add, shard)
		}
	}

	slices.SortFunc(subtract, compareShards)
	slices.SortFunc(add, compareShards)
	return subtract, add
}

func compareShards(a, b storage.ShardKey) int {
	return cmp.Or(cmp.Compare(a.Video, b.Video), cmp.Compare(a.Slot, b.Slot))
}

// requestHash hashes a write's parameters, to detect an idempotency key that is reused for a different request.
func requestHash(s storage.Set) []byte {
	text := make([]byte, 0, 11)
	text = binary.BigEndian.AppendUint16(text, uint16(s.Desired)) //nolint:gosec // one of three
	if s.ExpectedVersion != nil {
		text = append(text, 1)
		text = binary.BigEndian.AppendUint64(text, uint64(*s.ExpectedVersion)) //nolint:gosec // same bits
	}

	sum := sha256.Sum256(text)
	return sum[:]
}
