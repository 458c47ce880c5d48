package regions

import (
	"errors"
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"likewise/storage"
)

// entryModel is a database with one video and a standby, one cache entry, and
// whatever is on the way between them: pushes in any order, and from each side a
// load, alone or in a batch.
type entryModel struct {
	entry countEntry

	now    int64 // the database's clock, in microseconds
	state  storage.VideoState
	shards map[storage.Slot]storage.CounterShard
	likes  map[storage.Slot][]committed
	free   map[storage.Slot]int64     // since when nobody holds the shard's lock
	purged map[storage.Slot]committed // the last removal of a shard, and its rev then
	pushes []pushed

	// The standby has replayed to one of the moments, and never goes back. Its
	// heartbeat may be older than what it has replayed.
	moments  []moment
	replayed int
	beat     int64

	flights sides[*flight]
	loaded  sides[*storage.CountShards] // the snapshots of flights, once taken
	newest  storage.CountShards         // the newest that the entry was given

	// fault is the first promise that was broken.
	fault error
}

type (
	committed struct{ at, rev int64 }
	pushed    struct {
		shard storage.CounterShard
		at    int64
	}
	// moment is what the database held from one time on until the next moment.
	moment struct {
		at   int64
		held storage.CountShards
	}
)

func newEntryModel() *entryModel {
	m := &entryModel{
		now:    1_000_000,
		state:  storage.VideoActive,
		shards: make(map[storage.Slot]storage.CounterShard),
		likes:  make(map[storage.Slot][]committed),
		free:   make(map[storage.Slot]int64),
		purged: make(map[storage.Slot]committed),
	}
	m.beat = m.now
	m.remember()
	return m
}

// hold is what the database holds now.
func (m *entryModel) hold(side storage.Source) storage.CountShards {
	return storage.CountShards{Source: side, Video: m.state, Shards: slices.Collect(maps.Values(m.shards))}
}

func (m *entryModel) remember() {
	m.moments = append(m.moments, moment{m.now, m.hold(storage.Follower)})
}

// commit is a write that took some time from its statement to its commit.
func (m *entryModel) commit(slot storage.Slot, took int64) {
	shard := m.shards[slot]
	shard.Slot, shard.Likes, shard.Rev = slot, shard.Likes+1, max(shard.Rev+1, m.free[slot], m.now-took)
	m.shards[slot] = shard
	m.now++
	m.free[slot] = m.now
	m.likes[slot] = append(m.likes[slot], committed{at: m.now, rev: shard.Rev})
	m.pushes = append(m.pushes, pushed{shard, m.now})
	m.remember()
}

// remove is what a purge does: the shard is gone, and with it its history.
func (m *entryModel) remove(slot storage.Slot) {
	m.now += 2
	if shard, ok := m.shards[slot]; ok {
		m.purged[slot] = committed{at: m.now, rev: shard.Rev}
	}
	delete(m.shards, slot)
	delete(m.likes, slot)
	m.free[slot] = m.now
	m.remember()
}

func (m *entryModel) push(i int) {
	p := m.pushes[i]
	m.pushes = slices.Delete(m.pushes, i, i+1)
	known := m.entry.loading() || m.entry.read().loaded()
	m.entry.push(p.shard, time.UnixMicro(p.at))
	if known {
		m.requireRev(p.shard.Slot, p.shard.Rev, "a push that came is in")
	}
}

func (m *entryModel) setState(state storage.VideoState) {
	m.state = state
	m.now++
	m.remember()
}

func (m *entryModel) begin(side storage.Source) {
	m.flights[side], _ = m.entry.begin(side, time.UnixMicro(m.now))
}

// write reads the writer's side.
func (m *entryModel) write() {
	held := m.hold(storage.Primary)
	held.AsOf = time.UnixMicro(m.now)
	m.now++
	m.loaded[storage.Primary] = &held
}

// follow lets the standby replay until it lags by so many moments, and its heart
// beat so long before the next one, and reads it.
func (m *entryModel) follow(lag int, before int64) {
	m.replayed = max(m.replayed, len(m.moments)-1-lag)
	until := m.now
	if m.replayed+1 < len(m.moments) {
		until = m.moments[m.replayed+1].at
	}
	m.beat = max(m.beat, until-before)
	held := m.moments[m.replayed].held
	held.AsOf = time.UnixMicro(m.beat)
	m.loaded[storage.Follower] = &held
}

func (m *entryModel) finish(side storage.Source) {
	before, loaded := m.revs(), *m.loaded[side]
	m.entry.finish(m.flights[side], loaded, time.Time{})
	if loaded.AsOf.After(m.newest.AsOf) {
		m.newest = loaded
	}
	for slot, rev := range before {
		if len(m.likes[slot]) > 0 && m.likes[slot][0].rev <= rev { // not removed since
			m.requireRev(slot, rev, "a load takes nothing back")
		}
	}
	m.requireGone(before)
	m.flights[side], m.loaded[side] = nil, nil
}

// requireGone asks that a load has shown no shard that was removed before the
// as-of. One that was shown before may stay: a load that ran when it came cannot
// tell a removal from a snapshot that is too old. The next one can.
func (m *entryModel) requireGone(before map[storage.Slot]int64) {
	snapshotTime := m.entry.read().snapshotTime.UnixMicro()
	for slot, rev := range m.revs() {
		_, was := before[slot]
		gone := m.purged[slot]
		if !was && rev <= gone.rev && gone.at < snapshotTime && m.fault == nil {
			m.fault = errors.New("a shard that was removed before the as-of stays away")
		}
	}
}

func (m *entryModel) revs() map[storage.Slot]int64 {
	revs := make(map[storage.Slot]int64)
	for _, s := range m.entry.shards {
		revs[s.Slot] = s.Rev
	}
	return revs
}

func (m *entryModel) requireRev(slot storage.Slot, rev int64, promise string) {
	if m.revs()[slot] < rev && m.fault == nil {
		m.fault = errors.New(promise)
	}
}

// check holds after every step: every write committed before the as-of is in,
// the as-of is never ahead, and the sums are those of the shards.
func (m *entryModel) check() {
	got := m.entry.read()
	if got.snapshotTime.After(time.UnixMicro(m.now)) {
		m.fault = errors.New("the as-of is ahead of the database")
	}
	for slot, writes := range m.likes {
		for _, w := range writes {
			if got.loaded() && w.at < got.snapshotTime.UnixMicro() {
				m.requireRev(slot, w.rev, "a write before the as-of is in")
			}
		}
	}
	var likes int64
	for _, s := range m.entry.shards {
		likes += s.Likes
	}
	if likes != got.likes {
		m.fault = errors.New("the sum is that of the shards")
	}
	if got.state != m.newest.Video || got.side != m.newest.Source || !got.snapshotTime.Equal(m.newest.AsOf) {
		m.fault = errors.New("as-of, state and side are those of the newest load")
	}
}

// settle delivers everything and loads once more: shown = stored, whichever side
// is the last to say something.
func (m *entryModel) settle() {
	if m.flights[storage.Follower] != nil {
		m.follow(0, 0)
		m.finish(storage.Follower)
	}
	if m.flights[storage.Primary] != nil {
		m.write()
		m.finish(storage.Primary)
	}
	for len(m.pushes) > 0 {
		m.push(0)
	}
	m.now += 2
	m.begin(storage.Primary)
	m.begin(storage.Follower)
	m.write()
	m.finish(storage.Primary)
	m.follow(0, 0)
	m.finish(storage.Follower)
	m.check()
	stored := make(map[storage.Slot]int64)
	for slot, s := range m.shards {
		stored[slot] = s.Rev
	}
	if (!maps.Equal(stored, m.revs()) || m.entry.read().state != m.state) && m.fault == nil {
		m.fault = errors.New("in the quiet, shown = stored")
	}
}

func (m *entryModel) step(t *rapid.T) {
	slot := storage.Slot(rapid.Int64Range(0, 5).Draw(t, "slot"))
	m.now += rapid.Int64Range(0, 3).Draw(t, "pass")
	switch step := rapid.IntRange(0, 14).Draw(t, "step"); {
	case step < 4:
		m.commit(slot, rapid.Int64Range(0, 5).Draw(t, "took"))
	case step < 7 && len(m.pushes) > 0:
		m.push(rapid.IntRange(0, len(m.pushes)-1).Draw(t, "push"))
	case step == 7:
		m.remove(slot)
	case step == 8:
		m.setState(storage.VideoState(rapid.IntRange(1, 3).Draw(t, "state")))
	case step < 12:
		m.load(t, storage.Follower)
	default:
		m.load(t, storage.Primary)
	}
	m.check()
}

// load takes a load from a side one step further.
func (m *entryModel) load(t *rapid.T, side storage.Source) {
	switch {
	case m.flights[side] == nil:
		m.begin(side)
	case m.loaded[side] != nil:
		m.finish(side)
	case side == storage.Primary:
		m.write()
	default:
		m.follow(rapid.IntRange(0, 4).Draw(t, "lag"), rapid.Int64Range(0, 4).Draw(t, "beat"))
	}
}
