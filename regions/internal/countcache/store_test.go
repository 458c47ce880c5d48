package countcache

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"likewise/storage"
)

// noFollower is a special value for followerLag: the database has no follower, and the primary answers all
// queries.
const noFollower = -1

var errDatabaseDown = errors.New("connection refused")

// fault is a hook that fakeStore calls before a query reads its snapshot. If the hook returns an error, the
// query fails.
type fault func(context.Context) error

func refuse(context.Context) error { return errDatabaseDown }

func hang(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// fakeStore is a primary with an optional follower. The database's clock differs from the node's
// wall clock by years, so every test fails if the cache compares the two clocks.
type fakeStore struct {
	clock *storage.Clock

	mu            sync.Mutex // guards the following fields; tests set them inside change
	clockOffset   time.Duration
	uncertainty   time.Duration // subtracted from the primary's as-of, as on CockroachDB
	followerLag   time.Duration
	heartbeat     time.Duration // the follower's as-of is rounded down to a multiple of heartbeat
	replayPaused  time.Time     // if not zero, the follower has replayed nothing after this local time
	projectionLag time.Duration
	otherChanges  int64 // the number of changes to other videos that each poll finds
	identity      string
	faults        bySource[fault]
	latency       bySource[time.Duration] // the time between a query's snapshot and its reply
	queries       bySource[[]int]         // the number of videos in each query, by the requested source
	commits       map[storage.VideoID][]commit
}

// commit is one committed change in fakeStore: a new value of either a counter shard or the video's state.
type commit struct {
	at    time.Time // local time
	shard *storage.CounterShard
	state storage.VideoState
}

func newFakeStore(followerLag time.Duration) *fakeStore {
	return &fakeStore{clock: &storage.Clock{}, clockOffset: 100_000 * time.Hour, followerLag: followerLag, commits: map[storage.VideoID][]commit{}}
}

// change modifies the store by calling the function [edit] with the store's lock held. It first waits until all
// running queries have finished or blocked.
func (s *fakeStore) change(edit func()) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	edit()
}

func (s *fakeStore) setFault(server storage.Source, f fault) {
	s.change(func() { s.faults[server] = f })
}

func (s *fakeStore) setLatency(server storage.Source, d time.Duration) {
	s.change(func() { s.latency[server] = d })
}

func (s *fakeStore) setOtherChanges(n int64) {
	s.change(func() { s.otherChanges = n })
}

// queriesOn returns the number of videos in each query that the cache has sent to a source.
func (s *fakeStore) queriesOn(from storage.Source) (sizes []int) {
	s.change(func() { sizes = slices.Clone(s.queries[from]) })
	return sizes
}

// now returns the database's time.
func (s *fakeStore) now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.databaseTimeLocked(time.Now())
}

func (s *fakeStore) databaseTimeLocked(local time.Time) time.Time {
	return local.Add(s.clockOffset).UTC().Truncate(time.Microsecond)
}

// commit adds c to the video's history. It sleeps for a microsecond before and afterwards, so that no read has
// the same timestamp as the commit.
func (s *fakeStore) commit(video storage.VideoID, c commit) (committedAt time.Time) {
	time.Sleep(time.Microsecond)
	defer time.Sleep(time.Microsecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	c.at = time.Now()
	s.commits[video] = append(s.commits[video], c)
	return s.databaseTimeLocked(c.at)
}

// like commits one like. Successive likes of a video rotate through eight counter shards.
func (s *fakeStore) like(video storage.VideoID) storage.Result {
	s.mu.Lock()
	n := int64(len(s.commits[video]))
	s.mu.Unlock()
	shard := &storage.CounterShard{Slot: storage.Slot(n % 8), Likes: n/8 + 1, Rev: s.now().UnixMicro()}
	return storage.Result{Version: 1, Shard: shard, Identity: s.Identity(), CommittedAt: s.commit(video, commit{shard: shard})}
}

// restore simulates a restore from a backup. The database gets the given identity, and holds only the video "v"
// with the given number of likes. The video's counter shard has a lower revision (Rev) than any shard that
// [like] writes.
func (s *fakeStore) restore(identity string, likes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.identity = identity
	s.commits = map[storage.VideoID][]commit{"v": {{shard: &storage.CounterShard{Likes: likes, Rev: likes}}}}
}

func (s *fakeStore) Identity() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.identity
}

func (s *fakeStore) CountShards(ctx context.Context, from storage.Source, video storage.VideoID) (storage.CountShards, error) {
	results, err := s.CountShardsOf(ctx, from, []storage.VideoID{video})
	if err != nil {
		return storage.CountShards{}, err
	}
	return results[0], nil
}

func (s *fakeStore) CountShardsOf(ctx context.Context, from storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	s.mu.Lock()
	s.queries[from] = append(s.queries[from], len(videos))
	s.mu.Unlock()

	return s.query(ctx, from, videos...)
}

// CountChanges uses local times as positions in the change log.
func (s *fakeStore) CountChanges(ctx context.Context, since storage.Position, limit int) (changes storage.CountChanges, err error) {
	results, err := s.query(ctx, storage.Follower, "")
	if err != nil {
		return changes, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for video, commits := range s.commits {
		for _, c := range commits {
			switch position := (storage.Position{c.at.UnixNano()}); {
			case since.Covers(position) || !results[0].Position.Covers(position):
			case c.shard == nil:
				changes.Reload = append(changes.Reload, video)
			default:
				changes.Shards = append(changes.Shards, storage.VideoShard{Video: video, CounterShard: *c.shard})
			}
		}
	}

	changes.Snapshot = results[0]
	changes.Changes = s.otherChanges + int64(len(changes.Shards))
	changes.Complete = changes.Changes <= int64(limit)
	if !changes.Complete {
		changes.Shards = nil
	}
	return changes, nil
}

func (s *fakeStore) query(ctx context.Context, from storage.Source, videos ...storage.VideoID) ([]storage.CountShards, error) {
	s.mu.Lock()
	if s.followerLag == noFollower {
		from = storage.Primary
	}
	fail, latency := s.faults[from], s.latency[from]
	s.mu.Unlock()
	if fail != nil {
		if err := fail(ctx); err != nil {
			return nil, err
		}
	}
	results := make([]storage.CountShards, len(videos))
	for i, video := range videos {
		results[i] = s.snapshot(from, video)
	}
	time.Sleep(latency)
	return results, nil
}

func (s *fakeStore) snapshot(server storage.Source, video storage.VideoID) storage.CountShards {
	s.mu.Lock()
	defer s.mu.Unlock()
	until := time.Now()
	snapshotTime := s.databaseTimeLocked(until.Add(-s.uncertainty))
	if server == storage.Primary {
		s.clock.Observe(s.databaseTimeLocked(until))
	} else {
		if !s.replayPaused.IsZero() {
			until = s.replayPaused
		}
		until = until.Add(-s.followerLag)
		snapshotTime = s.databaseTimeLocked(until).Truncate(s.heartbeat)
	}
	result := storage.CountShards{
		AsOf: snapshotTime.Add(-s.projectionLag), ProjectionLag: s.projectionLag,
		Source: server, Video: storage.VideoActive, Identity: s.identity,
		Position: storage.Position{until.Add(-s.projectionLag).UnixNano()},
	}
	shards := map[storage.Slot]storage.CounterShard{}
	for _, c := range s.commits[video] {
		switch {
		case c.shard == nil && !c.at.After(until):
			result.Video = c.state
		case c.shard != nil && !c.at.After(until.Add(-s.projectionLag)):
			shards[c.shard.Slot] = *c.shard
		}
	}
	result.Shards = slices.Collect(maps.Values(shards))
	return result
}
