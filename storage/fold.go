package storage

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
)

type (
	// key identifies one user's reaction to one video.
	key struct {
		slot  Slot
		video VideoID
		user  UserID
	}
	// ShardKey names one counter shard.
	ShardKey struct {
		Video VideoID
		Slot  Slot
	}
	// recordKey names one idempotency record.
	recordKey struct {
		key
		name string
	}
)

func (s Set) key() key             { return key{s.Slot, s.Video, s.User} }
func (s Set) recordKey() recordKey { return recordKey{s.key(), s.IdempotencyKey} }

// row is a reaction row as read, with the batch's writes so far applied to it.
type row struct {
	State
	counterSlot Slot
	versionRead int64     // 0: there was no row
	updatedAt   time.Time // zero: the time of this transaction
}

// idempotencyRecord is the request hash and the result stored under an idempotency key.
type idempotencyRecord struct {
	hash   []byte
	result Result // previous, reaction, version, changed
}

// snapshot holds the data that a transaction read while it held the locks of the slot heads.
type snapshot struct {
	identity    string         // of the database
	heads       map[Slot]int64 // next offset
	async       map[Slot]bool  // slots that count asynchronously
	videos      map[VideoID]VideoState
	generations map[VideoID]int64
	rows        map[key]*row
	records     map[recordKey]idempotencyRecord
}

// change is one transition: an entry in a slot's change log.
type change struct {
	key
	offset      int64
	previous    Reaction
	next        Reaction
	version     int64
	counterSlot Slot
}

// reply is the answer to one write of a batch. It is valid once the batch has committed.
type reply struct {
	result Result
	shard  *ShardKey // the counter shard that the write changed
	own    *ShardKey // the counter shard that counts the reaction, changed or not; nil without a row, and in an asynchronous slot
	err    error
}

// plan holds everything that a transaction writes, and its replies.
type plan struct {
	heads   map[Slot]int64 // next offset of each changed slot, as read
	next    map[Slot]int64 // next offset of each changed slot, after the changes
	rows    map[key]*row
	changes []change
	deltas  map[ShardKey]Tally
	records map[recordKey]idempotencyRecord
	replies []reply
}

func allWaiting(int) bool { return true }

// errAbandoned is the reply to a write whose caller has given up, or will time out before
// the commit. The transaction omitted the write.
var errAbandoned = fmt.Errorf("%w: the write timed out before its commit", context.DeadlineExceeded)

// fold applies a batch to a snapshot in order of arrival, and returns the plan. Its only
// side effect is to modify snap.rows. counterSlot chooses the counter shard for a key that
// has no row. fold skips writes for which stillWaiting returns false. It calls
// stillWaiting once for each write.
func fold(sets []Set, stillWaiting func(int) bool, snap snapshot, counterSlot func(VideoID, Slot) Slot) *plan {
	p := &plan{
		heads:   map[Slot]int64{},
		next:    map[Slot]int64{},
		rows:    map[key]*row{},
		deltas:  map[ShardKey]Tally{},
		records: map[recordKey]idempotencyRecord{},
		replies: make([]reply, len(sets)),
	}
	for i, set := range sets {
		if stillWaiting(i) {
			p.replies[i] = p.apply(set, snap, counterSlot)
			p.replies[i].findOwnShard(set, snap)
		} else {
			p.replies[i] = reply{err: errAbandoned}
		}
	}
	return p
}

func (v *reply) findOwnShard(set Set, snap snapshot) {
	if snap.async[set.Slot] {
		return
	}
	if v.own = v.shard; v.own != nil || v.err != nil {
		return
	}
	if r := snap.rows[set.key()]; r != nil && r.Version > 0 {
		v.own = &ShardKey{set.Video, r.counterSlot}
	}
}

// apply adds one write to the plan. It checks in the order of the API contract: idempotency
// key, video state, expected version. Each check sees the earlier writes of the batch.
func (p *plan) apply(set Set, snap snapshot, counterSlot func(VideoID, Slot) Slot) reply {
	if set.IdempotencyKey != "" {
		if found, ok := p.record(set, snap); ok {
			return replay(set, found)
		}
	}
	switch state, ok := snap.videos[set.Video]; {
	case set.DeletedGeneration != 0:
		if guardCleanup && (state != VideoDeleted || snap.generations[set.Video] != set.DeletedGeneration) {
			return reply{err: ErrRestored}
		}
	case ok && state != VideoActive && !set.Erasure:
		return reply{err: &VideoStateError{State: state}}
	}
	r := snap.rows[set.key()]
	if r == nil {
		r = &row{}
		snap.rows[set.key()] = r
	}
	if !r.meets(set.ExpectedVersion) {
		return reply{err: &VersionMismatchError{Current: r.State}}
	}
	if imported := set.ImportedTime; !imported.IsZero() && r.Version > 0 {
		if guardImportTime && (r.updatedAt.IsZero() || !imported.After(r.updatedAt)) {
			return reply{result: Result{Previous: r.Reaction, Reaction: r.Reaction, Version: r.Version}}
		}
		r.updatedAt, p.rows[set.key()] = imported, r // also for an equal reaction, so that the order of a file's lines does not matter
	}
	isNew := r.Reaction == None && set.Desired != None
	used := Usage{Reaction: isNew, Video: isNew && r.Version == 0, Key: set.IdempotencyKey != ""}
	if limit := used.exceeds(set.OverLimit); limit != "" {
		return reply{err: &LimitError{Limit: limit}}
	}
	v := p.applyTransition(set, r, snap, counterSlot)
	if set.IdempotencyKey != "" {
		p.records[set.recordKey()] = idempotencyRecord{hash: set.hash(), result: v.result}
	}
	v.result.Used = used
	return v
}

// exceeds returns a limit that is marked in both u and exhausted, or "".
func (u Usage) exceeds(exhausted Usage) Limit {
	switch {
	case u.Video && exhausted.Video:
		return LimitVideos
	case u.Key && exhausted.Key:
		return LimitKeys
	case u.Reaction && exhausted.Reaction:
		return LimitReactions
	default:
		return ""
	}
}

func (p *plan) record(set Set, snap snapshot) (idempotencyRecord, bool) {
	if found, ok := p.records[set.recordKey()]; ok {
		return found, true
	}
	found, ok := snap.records[set.recordKey()]
	return found, ok
}

func replay(set Set, found idempotencyRecord) reply {
	if !bytes.Equal(found.hash, set.hash()) {
		return reply{err: &KeyReusedError{Key: set.IdempotencyKey}}
	}
	return reply{result: found.result}
}

// meets reports whether the row has the expected version. Version 0 means NONE,
// with or without a tombstone.
func (r *row) meets(expected *int64) bool {
	switch {
	case expected == nil:
		return true
	case *expected == 0:
		return r.Reaction == None
	default:
		return r.Version == *expected
	}
}

// applyTransition moves the row to the desired reaction and records the change.
func (p *plan) applyTransition(set Set, r *row, snap snapshot, counterSlot func(VideoID, Slot) Slot) reply {
	previous := r.Reaction
	delta := Transition(previous, set.Desired)
	result := Result{Previous: previous, Reaction: set.Desired, Version: r.Version, Changed: delta != Tally{}}
	if !result.Changed {
		return reply{result: result}
	}
	offset := p.nextOffset(set.Slot, snap)
	// A key that has a row keeps its counter shard. Otherwise a cache that merges counter shards
	// read at different times could count one user twice.
	if r.Version == 0 || !guardCounterSlot {
		r.counterSlot = counterSlot(set.Video, set.Slot)
	}
	if r.Version == 0 {
		r.Version = offset // above every version that the key ever had
	} else {
		r.Version++
	}
	r.Reaction, r.updatedAt = set.Desired, set.ImportedTime
	result.Version = r.Version
	shard := ShardKey{set.Video, r.counterSlot}
	p.rows[set.key()] = r
	if !snap.async[set.Slot] {
		p.deltas[shard] = p.deltas[shard].Plus(delta)
	}
	p.changes = append(p.changes, change{
		key: set.key(), offset: offset, previous: previous, next: set.Desired,
		version: r.Version, counterSlot: r.counterSlot,
	})
	return reply{result: result, shard: &shard}
}

// nextOffset takes the next offset of a slot's log.
func (p *plan) nextOffset(slot Slot, snap snapshot) int64 {
	if _, ok := p.next[slot]; !ok {
		p.heads[slot], p.next[slot] = snap.heads[slot], snap.heads[slot]
	}
	offset := p.next[slot]
	p.next[slot]++
	return offset
}

// shards returns the keys of the counter shards that the plan writes, split by whether the
// delta subtracts. Both lists are sorted.
func (p *plan) shards() (subtract, add []ShardKey) {
	for shard, delta := range p.deltas {
		if delta.subtracts() {
			subtract = append(subtract, shard)
		} else {
			add = append(add, shard)
		}
	}
	slices.SortFunc(subtract, compareShards)
	slices.SortFunc(add, compareShards)
	return subtract, add
}

func compareShards(a, b ShardKey) int {
	if c := strings.Compare(string(a.Video), string(b.Video)); c != 0 {
		return c
	}
	return int(a.Slot - b.Slot)
}

// hash covers the fields that must be equal when a write repeats an idempotency key.
func (s Set) hash() []byte {
	text := make([]byte, 0, 11)
	text = binary.BigEndian.AppendUint16(text, uint16(s.Desired)) //nolint:gosec // one of three
	if s.ExpectedVersion != nil {
		text = append(text, 1)
		text = binary.BigEndian.AppendUint64(text, uint64(*s.ExpectedVersion)) //nolint:gosec // same bits
	}
	sum := sha256.Sum256(text)
	return sum[:]
}
