package countcache

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/storage"
)

// R33, R42: a cache entry receives counter shards from the follower, from the primary and from writes, in random
// order. After the writes stop, the entry must hold the same shards as the database.
func TestEntryModelWithRandomOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newEntryModel()
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			m.step(t)
		}
		m.settle()
		require.Empty(t, m.violations)
	})
}

// A write puts a counter shard into the cache entry, and then a slow database read delivers an older value of
// that shard. The entry must keep the newer value. TestWithoutGuards also runs this test with guard.Rev
// switched off, to prove that entryModel notices when the older value wins.
func TestEntryModelKeepsWrittenShardWhenOlderLoadFinishesLater(t *testing.T) {
	m := newEntryModel()
	m.commit(1, 0)
	m.startLoad(storage.Primary)
	m.readPrimary()
	m.commit(1, 0)
	m.push(1)
	m.finishLoad(storage.Primary)
	requireGuard(t, len(m.violations) == 0, "the load does not lower the pushed rev")
}

// entryModel simulates a primary with one video, a follower, and that video's cache entry. The entry receives
// counter shards from loads (database reads) and from pushes (a write hands its updated shard to the cache). All
// times are microseconds on the database's clock.
type entryModel struct {
	entry entry

	now        int64
	state      storage.VideoState
	shards     map[storage.Slot]storage.CounterShard
	writes     map[storage.Slot][]modelWrite // since the shard's last deletion
	deletions  map[storage.Slot]modelWrite   // the time of the shard's last deletion, and the deleted value
	unlockedAt map[storage.Slot]int64        // when the last transaction released the shard's lock
	pushes     []modelWrite                  // not yet delivered

	history   []storage.CountShards // the primary's content after each commit; AsOf is the commit time
	replayed  int                   // the follower's index in history, which never decreases
	heartbeat int64                 // the follower's as-of, which may be older than the replayed commit

	loads     bySource[*load]
	snapshots bySource[*storage.CountShards] // the snapshot of each unfinished load, once it is taken
	newest    storage.CountShards            // the newest snapshot that the entry has received

	violations []string
}

type modelWrite struct {
	storage.CounterShard
	committedAt int64
}

func newEntryModel() *entryModel {
	m := &entryModel{
		now:        1_000_000,
		heartbeat:  1_000_000,
		state:      storage.VideoActive,
		shards:     map[storage.Slot]storage.CounterShard{},
		writes:     map[storage.Slot][]modelWrite{},
		deletions:  map[storage.Slot]modelWrite{},
		unlockedAt: map[storage.Slot]int64{},
	}
	m.recordCommit()
	return m
}

func (m *entryModel) expect(holds bool, promise string) { //nolint:revive // holds is the asserted condition
	if !holds {
		m.violations = append(m.violations, promise)
	}
}

func (m *entryModel) step(t *rapid.T) {
	slot := storage.Slot(rapid.Int64Range(0, 5).Draw(t, "slot"))
	m.now += rapid.Int64Range(0, 3).Draw(t, "elapsed")
	switch step := rapid.IntRange(0, 14).Draw(t, "step"); {
	case step < 4:
		m.commit(slot, rapid.Int64Range(0, 5).Draw(t, "duration"))
	case step < 7 && len(m.pushes) > 0:
		m.push(rapid.IntRange(0, len(m.pushes)-1).Draw(t, "push"))
	case step == 7:
		m.deleteShard(slot)
	case step == 8:
		m.state = storage.VideoState(rapid.IntRange(1, 3).Draw(t, "state"))
		m.now++
		m.recordCommit()
	case step < 12:
		m.advanceLoad(t, storage.Follower)
	default:
		m.advanceLoad(t, storage.Primary)
	}
	m.checkInvariants()
}

// advanceLoad performs the next of the three steps of a simulated database read: it starts the read, takes the
// snapshot, or delivers the snapshot to the cache entry.
func (m *entryModel) advanceLoad(t *rapid.T, from storage.Source) {
	switch {
	case m.loads[from] == nil:
		m.startLoad(from)
	case m.snapshots[from] != nil:
		m.finishLoad(from)
	case from == storage.Primary:
		m.readPrimary()
	default:
		m.readFollower(rapid.IntRange(0, 4).Draw(t, "lag"), rapid.Int64Range(0, 4).Draw(t, "heartbeat age"))
	}
}

func (m *entryModel) content(from storage.Source) storage.CountShards {
	return storage.CountShards{AsOf: time.UnixMicro(m.now), Source: from, Video: m.state, Shards: slices.Collect(maps.Values(m.shards))}
}

func (m *entryModel) recordCommit() { m.history = append(m.history, m.content(storage.Follower)) }

// commit simulates a transaction that adds a like to the counter shard in slot, and commits now. duration is how
// many microseconds ago the transaction ran its SQL statement, which sets the shard's revision (Rev).
func (m *entryModel) commit(slot storage.Slot, duration int64) {
	old := m.shards[slot]
	m.shards[slot] = shard(slot, old.Likes+1, max(old.Rev+1, m.unlockedAt[slot], m.now-duration))
	m.now++
	m.unlockedAt[slot] = m.now
	write := modelWrite{m.shards[slot], m.now}
	m.writes[slot], m.pushes = append(m.writes[slot], write), append(m.pushes, write)
	m.recordCommit()
}

// deleteShard deletes a shard, as the sweeper does.
func (m *entryModel) deleteShard(slot storage.Slot) {
	m.now += 2
	if deleted, ok := m.shards[slot]; ok {
		m.deletions[slot] = modelWrite{deleted, m.now}
	}
	delete(m.shards, slot)
	delete(m.writes, slot)
	m.unlockedAt[slot] = m.now
	m.recordCommit()
}

func (m *entryModel) push(i int) {
	write := m.pushes[i]
	m.pushes = slices.Delete(m.pushes, i, i+1)
	if m.entry.push(write.CounterShard, time.UnixMicro(write.committedAt)).loaded() || m.entry.isLoading() {
		m.expect(m.cachedRevs()[write.Slot] >= write.Rev, "a pushed shard is cached")
	}
}

func (m *entryModel) startLoad(from storage.Source) { m.loads[from], _ = m.entry.startLoad(from) }

func (m *entryModel) readPrimary() {
	m.now++ // the primary's time is after every heartbeat so far
	m.snapshots[storage.Primary] = new(m.content(storage.Primary))
	m.now++
}

// readFollower takes a snapshot on the follower, which may lack up to [lag] of the newest commits. The
// snapshot's as-of time is the last heartbeat that the follower has replayed. That heartbeat is at most
// [heartbeatAge] microseconds older than the first commit that the follower lacks.
func (m *entryModel) readFollower(lag int, heartbeatAge int64) {
	m.replayed = max(m.replayed, len(m.history)-1-lag)
	nextCommit := m.now
	if m.replayed+1 < len(m.history) {
		nextCommit = m.history[m.replayed+1].AsOf.UnixMicro()
	}
	m.heartbeat = max(m.heartbeat, nextCommit-heartbeatAge)
	snapshot := m.history[m.replayed]
	snapshot.AsOf = time.UnixMicro(m.heartbeat)
	m.snapshots[storage.Follower] = &snapshot
}

func (m *entryModel) finishLoad(from storage.Source) {
	before, snapshot := m.cachedRevs(), *m.snapshots[from]
	m.entry.finish(m.loads[from], snapshot, validity{})
	m.loads[from], m.snapshots[from] = nil, nil
	if snapshot.AsOf.After(m.newest.AsOf) {
		m.newest = snapshot
	}
	after := m.cachedRevs()
	for slot, rev := range before {
		deletedSince := len(m.writes[slot]) == 0 || m.writes[slot][0].Rev > rev
		m.expect(deletedSince || after[slot] >= rev, "a load lowers no rev")
	}
	// The load must not add a counter shard that the database deleted before the entry's as-of time. The check
	// skips shards that were already cached, because the entry cannot always detect a deletion at once.
	for slot, rev := range after {
		_, wasCached := before[slot]
		deleted := rev <= m.deletions[slot].Rev && m.deletions[slot].committedAt < m.entry.view().AsOf.UnixMicro()
		m.expect(wasCached || !deleted, "a load restores no shard that was deleted before the as-of")
	}
}

func (m *entryModel) cachedRevs() map[storage.Slot]int64 {
	revs := map[storage.Slot]int64{}
	for _, s := range m.entry.shards {
		revs[s.Slot] = s.Rev
	}
	return revs
}

func (m *entryModel) checkInvariants() {
	v, revs := m.entry.view(), m.cachedRevs()
	m.expect(v.AsOf.UnixMicro() <= m.now, "the as-of is not in the future")
	m.expect(v.AsOf.Equal(m.newest.AsOf) && v.state == m.newest.Video && v.Source == m.newest.Source, "the as-of, state and source are from the newest load")
	for slot, writes := range m.writes {
		for _, write := range writes {
			m.expect(write.committedAt >= v.AsOf.UnixMicro() || revs[slot] >= write.Rev, "every write before the as-of is cached")
		}
	}
	var likes int64
	for _, s := range m.entry.shards {
		likes += s.Likes
	}
	m.expect(likes == v.Likes, "the count is the sum of the shards")
}

// settle delivers all pending database reads and writes to the cache entry, and then reads the primary and the
// follower once more. The entry must then hold the same counter shards and video state as the database.
func (m *entryModel) settle() {
	finishBoth := func() {
		if m.loads[storage.Primary] != nil {
			m.readPrimary()
			m.finishLoad(storage.Primary)
		}
		if m.loads[storage.Follower] != nil {
			m.readFollower(0, 0)
			m.finishLoad(storage.Follower)
		}
	}
	finishBoth()
	for len(m.pushes) > 0 {
		m.push(0)
	}
	m.now += 2
	m.startLoad(storage.Primary)
	m.startLoad(storage.Follower)
	finishBoth()
	m.checkInvariants()
	stored := map[storage.Slot]int64{}
	for slot, s := range m.shards {
		stored[slot] = s.Rev
	}
	m.expect(maps.Equal(stored, m.cachedRevs()) && m.entry.view().state == m.state, "without writes, the entry converges to the database")
}
