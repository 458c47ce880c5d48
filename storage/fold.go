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
	// key names one register.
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
		key  key
		name string
	}
)

func (s Set) key() key             { return key{s.Slot, s.Video, s.User} }
func (s Set) recordKey() recordKey { return recordKey{s.key(), s.IdempotencyKey} }

// row is a reaction as it was read, and as the batch has left it so far.
type row struct {
	State
	counterSlot Slot
	versionRead int64     // 0: there was no row
	updatedAt   time.Time // zero: the time of this transaction
}

// record is what an idempotency key stands for.
type record struct {
	hash   []byte
	result Result // previous, reaction, version, changed
}

// snapshot is what a transaction read under the heads' lock.
type snapshot struct {
	identity    string         // of the database
	heads       map[Slot]int64 // next offset
	async       map[Slot]bool  // slots that count asynchronously
	videos      map[VideoID]VideoState
	generations map[VideoID]int64
	rows        map[key]*row
	records     map[recordKey]record
}

// change is one transition, as the log has it.
type change struct {
	key
	offset      int64
	previous    Reaction
	next        Reaction
	version     int64
	counterSlot Slot
}

// verdict is the answer to one Set of a batch, once the batch has committed.
type verdict struct {
	result Result
	shard  *ShardKey // the counter shard that the Set changed
	own    *ShardKey // the counter shard that counts the reaction, changed or not; nil without a row, and in an asynchronous slot
	err    error
}

// plan is all that a transaction writes, and what it will answer.
type plan struct {
	slots    []int64        // all that are locked, in order
	heads    map[Slot]int64 // as read, of the slots that change
	next     map[Slot]int64 // the same, after the changes
	rows     map[key]*row
	changes  []change
	deltas   map[ShardKey]Delta
	records  map[recordKey]record
	verdicts []verdict
}

// fold applies a batch to what was read, in order of arrival, and decides all
// there is to decide. It is pure but for writing to snap.rows. counterSlot says
// where a reaction is counted whose key has no row.
func fold(sets []Set, snap snapshot, counterSlot func(VideoID, Slot) Slot) *plan {
	return foldWanted(sets, everyOne, snap, counterSlot)
}

func everyOne(int) bool { return true }

// errUnwanted answers a Set that nobody waits for any more, or will once it could be
// answered. It was left out of the transaction.
var errUnwanted = fmt.Errorf("%w: the time was up before it could be committed", context.DeadlineExceeded)

// foldWanted folds those of a batch for which wanted holds. It asks once for each.
func foldWanted(sets []Set, wanted func(int) bool, snap snapshot, counterSlot func(VideoID, Slot) Slot) *plan {
	p := &plan{
		slots:    sortedSlots(snap.heads),
		heads:    map[Slot]int64{},
		next:     map[Slot]int64{},
		rows:     map[key]*row{},
		deltas:   map[ShardKey]Delta{},
		records:  map[recordKey]record{},
		verdicts: make([]verdict, len(sets)),
	}
	for i, set := range sets {
		if wanted(i) {
			p.verdicts[i] = p.apply(set, snap, counterSlot)
			p.verdicts[i].findOwnShard(set, snap)
		} else {
			p.verdicts[i] = verdict{err: errUnwanted}
		}
	}
	return p
}

func (v *verdict) findOwnShard(set Set, snap snapshot) {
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

// apply checks in the order of the contract: idempotency, state of the video,
// expected version; each against what the batch has made of it so far.
func (p *plan) apply(set Set, snap snapshot, counterSlot func(VideoID, Slot) Slot) verdict {
	if set.IdempotencyKey != "" {
		if found, ok := p.record(set, snap); ok {
			return replay(set, found)
		}
	}
	switch state, ok := snap.videos[set.Video]; {
	case set.DeletedGeneration != 0:
		if guardCleanup && (state != VideoDeleted || snap.generations[set.Video] != set.DeletedGeneration) {
			return verdict{err: ErrRestored}
		}
	case ok && state != VideoActive && !set.Erasure:
		return verdict{err: &VideoStateError{State: state}}
	}
	r := snap.rows[set.key()]
	if r == nil {
		r = &row{}
		snap.rows[set.key()] = r
	}
	if !r.meets(set.ExpectedVersion) {
		return verdict{err: &VersionMismatchError{Current: r.State}}
	}
	if imported := set.ImportedTime; !imported.IsZero() && r.Version > 0 {
		if guardImportTime && (r.updatedAt.IsZero() || !imported.After(r.updatedAt)) {
			return verdict{result: Result{Previous: r.Reaction, Reaction: r.Reaction, Version: r.Version}}
		}
		r.updatedAt, p.rows[set.key()] = imported, r // also for an equal reaction, so that the order of a file's lines does not matter
	}
	isNew := r.Reaction == None && set.Desired != None
	used := Usage{Reaction: isNew, Video: isNew && r.Version == 0, Key: set.IdempotencyKey != ""}
	if limit := used.exceeds(set.OverLimit); limit != "" {
		return verdict{err: &LimitError{Limit: limit}}
	}
	v := p.transit(set, r, snap, counterSlot)
	if set.IdempotencyKey != "" {
		p.records[set.recordKey()] = record{hash: set.hash(), result: v.result}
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

func (p *plan) record(set Set, snap snapshot) (record, bool) {
	if found, ok := p.records[set.recordKey()]; ok {
		return found, true
	}
	found, ok := snap.records[set.recordKey()]
	return found, ok
}

func replay(set Set, found record) verdict {
	if !bytes.Equal(found.hash, set.hash()) {
		return verdict{err: &KeyReusedError{Key: set.IdempotencyKey}}
	}
	return verdict{result: found.result}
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

// transit moves the row to the desired reaction, and writes down the change.
func (p *plan) transit(set Set, r *row, snap snapshot, counterSlot func(VideoID, Slot) Slot) verdict {
	previous := r.Reaction
	delta := Transition(previous, set.Desired)
	result := Result{Previous: previous, Reaction: set.Desired, Version: r.Version, Changed: delta != Delta{}}
	if !result.Changed {
		return verdict{result: result}
	}
	offset := p.nextOffset(set.Slot, snap)
	// A reaction that comes back is counted where it was: whoever merges counter
	// shards of different times must not hold two of one user.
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
	return verdict{result: result, shard: &shard}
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

// shards returns the keys of the counter shards that the plan writes: first
// those with a delta that subtracts, then the others, each in key order.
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

// hash covers what must be equal for a repeat to be the same request.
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
