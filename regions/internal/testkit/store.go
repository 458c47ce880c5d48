package testkit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqlstore"
)

// ErrDatabaseDown imitates an error of the database driver. It contains an internal address, so tests can check
// that a node does not reveal such errors to clients.
var ErrDatabaseDown = errors.New("connect to 10.0.0.1:5432: connection refused")

// Store is one node's access to a Database. Its methods stand in for those of sqlstore.Store.
// Change a field that is not atomic only while no call runs.
type Store struct {
	DB    *Database
	Clock *storage.Clock // observes the time of each count read from the primary

	// A hook may block to delay a call. If a hook returns an error, the call fails with that error.
	BeforeSet   func(context.Context, storage.Set) error
	AfterSet    func(context.Context, storage.Set) error // runs after a successful commit
	BeforeGet   func(context.Context) error
	BeforeCount func(context.Context) error // runs before the primary takes its snapshot
	AfterCount  func(context.Context) error // runs after the primary has taken its snapshot
	BeforeState func(context.Context) error // runs before SetVideoState changes the state

	Follower      *Follower     // nil: the primary also serves the reads that ask for the follower
	ProjectionLag time.Duration // is reported with all counts, and subtracted from their as-of
	Down          atomic.Bool   // fails count reads and polls of the primary with ErrDatabaseDown
	PollsFail     atomic.Bool   // fails CountChanges, so that cached counts expire
	Restored      atomic.Bool   // changes the database's identity

	// Sets counts the calls that write reactions, and Gets the calls that read reactions. Counts counts the calls that
	// read counts, and States the calls that set a video's state. A batch is one call. Polls are not counted.
	Sets, Gets, Counts, States atomic.Int64
	CountsFrom                 [storage.Primary + 1]atomic.Int64 // Counts, by requested source

	mu           sync.Mutex
	countBatches []int // guarded by mu
	getBatches   []int // guarded by mu
}

// Follower is a source of counts that lags behind the Database.
type Follower struct {
	Lag         time.Duration
	ExtraLag    atomic.Int64                // nanoseconds that are added to Lag
	Heartbeat   time.Duration               // the as-of is rounded down to a multiple of this interval
	BeforeCount func(context.Context) error // a hook that runs before each read, but not before a poll
}

// NewStore returns a store with an empty database.
func NewStore() *Store { return &Store{DB: NewDatabase(), Clock: &storage.Clock{}} }

// Hang is a hook for writes. It blocks until ctx ends, and then reports an unknown outcome.
func Hang(ctx context.Context, _ storage.Set) error {
	<-ctx.Done()
	return fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, context.Cause(ctx))
}

func runHook(ctx context.Context, hook func(context.Context) error) error {
	if hook == nil {
		return nil
	}
	return hook(ctx)
}

// Identity returns "" until a test sets Restored.
func (s *Store) Identity() string {
	if s.Restored.Load() {
		return "restored"
	}
	return ""
}

// CountBatches returns the number of videos in each call of CountShardsOf.
func (s *Store) CountBatches() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.countBatches)
}

// GetBatches returns the number of keys in each call of GetMany.
func (s *Store) GetBatches() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.getBatches)
}

func (s *Store) recordBatch(sizes *[]int, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*sizes = append(*sizes, size)
}

// Set commits a write, even if ctx has ended.
func (s *Store) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	s.Sets.Add(1)
	if s.BeforeSet != nil {
		if err := s.BeforeSet(ctx, set); err != nil {
			return storage.Result{}, err
		}
	}

	result, err := s.DB.Write(set)
	result.Identity = s.Identity()
	if err == nil && s.AfterSet != nil {
		if err := s.AfterSet(ctx, set); err != nil {
			return storage.Result{}, err
		}
	}
	return result, err
}

// Get returns a user's reaction to a video.
func (s *Store) Get(ctx context.Context, _ storage.Slot, video storage.VideoID, user storage.UserID) (storage.State, error) {
	s.Gets.Add(1)
	if err := runHook(ctx, s.BeforeGet); err != nil {
		return storage.State{}, err
	}

	if s.DB.VideoState(video) == storage.VideoDeleted {
		return storage.State{}, &storage.VideoDeletedError{}
	}
	return s.DB.State(video, user), nil
}

// GetMany returns a user's reactions, in the order of keys.
func (s *Store) GetMany(ctx context.Context, user storage.UserID, keys []storage.Key) ([]storage.VideoReaction, error) {
	s.Gets.Add(1)
	s.recordBatch(&s.getBatches, len(keys))
	if err := runHook(ctx, s.BeforeGet); err != nil {
		return nil, err
	}

	reactions := make([]storage.VideoReaction, len(keys))
	for i, key := range keys {
		reactions[i] = storage.VideoReaction{State: s.DB.State(key.Video, user), Video: s.DB.VideoState(key.Video)}
	}
	return reactions, nil
}

// ListByUser is a stub that always lists one like, of the video "cat". It fails whenever Get fails, so that tests can
// inject errors.
func (s *Store) ListByUser(ctx context.Context, user storage.UserID, _ sqlstore.ListEntry, _ int) ([]sqlstore.ListEntry, error) {
	_, err := s.Get(ctx, 0, "cat", user)
	return []sqlstore.ListEntry{{Video: "cat", User: user, Reaction: storage.Like}}, err
}

// ListByVideo is a stub that always lists one like, by the user "alice". It fails whenever Get fails, so that tests can
// inject errors.
func (s *Store) ListByVideo(ctx context.Context, _ storage.VideoID, after sqlstore.ListEntry, limit int) ([]sqlstore.ListEntry, error) {
	return s.ListByUser(ctx, "alice", after, limit)
}

// Erase is a stub that erases nothing. It fails whenever Get fails, so that tests can inject errors.
func (s *Store) Erase(ctx context.Context, user storage.UserID, _ func(erasure.Receipt)) (erasure.Result, error) {
	_, err := s.Get(ctx, 0, "cat", user)
	return erasure.Result{}, err
}

// CountShards returns a video's counter shards.
func (s *Store) CountShards(ctx context.Context, source storage.Source, video storage.VideoID) (storage.CountShards, error) {
	loaded, err := s.readCounts(ctx, source, []storage.VideoID{video})
	if err != nil {
		return storage.CountShards{}, err
	}
	return loaded[0], nil
}

// CountShardsOf returns the counter shards of each video.
func (s *Store) CountShardsOf(ctx context.Context, source storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	s.recordBatch(&s.countBatches, len(videos))
	return s.readCounts(ctx, source, videos)
}

func (s *Store) readCounts(ctx context.Context, source storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	s.Counts.Add(1)
	s.CountsFrom[source].Add(1)

	if source == storage.Follower && s.Follower != nil {
		return s.readFollower(ctx, videos)
	}

	if s.Down.Load() {
		return nil, ErrDatabaseDown
	}
	if err := runHook(ctx, s.BeforeCount); err != nil {
		return nil, err
	}

	snapshot, _ := s.snapshot(storage.Primary)
	if s.Follower == nil {
		snapshot.Position = nil
	}

	loaded := make([]storage.CountShards, len(videos))
	for i, video := range videos {
		loaded[i] = s.DB.current(video, snapshot)
	}

	if err := runHook(ctx, s.AfterCount); err != nil {
		return nil, err
	}
	return loaded, nil
}

func (s *Store) readFollower(ctx context.Context, videos []storage.VideoID) ([]storage.CountShards, error) {
	if err := runHook(ctx, s.Follower.BeforeCount); err != nil {
		return nil, err
	}

	snapshot, log := s.snapshot(storage.Follower)
	loaded := make([]storage.CountShards, len(videos))
	for i, video := range videos {
		loaded[i] = replay(log, video, snapshot)
	}
	return loaded, nil
}

// snapshot returns the times and the position of a source, and the part of the log that the source has counted.
func (s *Store) snapshot(source storage.Source) (storage.CountShards, []commit) {
	now := DatabaseTime()
	counted := now.Add(-s.ProjectionLag)
	snapshot := storage.CountShards{AsOf: counted, ProjectionLag: s.ProjectionLag, Source: storage.Primary, Identity: s.Identity()}

	if source == storage.Follower && s.Follower != nil {
		counted = counted.Add(-s.Follower.Lag - time.Duration(s.Follower.ExtraLag.Load()))
		snapshot.AsOf = counted.Truncate(s.Follower.Heartbeat)
		snapshot.Source = source
	} else {
		s.Clock.Observe(now)
	}

	log := s.DB.logUntil(counted)
	snapshot.Position = storage.Position{int64(len(log))}
	return snapshot, log
}

// CountChanges polls the log of the follower, or of the primary if there is no follower. It runs no hook.
func (s *Store) CountChanges(_ context.Context, since storage.Position, limit int) (storage.CountChanges, error) {
	if s.PollsFail.Load() || s.Down.Load() && s.Follower == nil {
		return storage.CountChanges{}, ErrDatabaseDown
	}

	snapshot, log := s.snapshot(storage.Follower)
	changes := storage.CountChanges{Snapshot: snapshot}
	if since == nil {
		return changes, nil
	}

	log = log[min(int(since[0]), len(log)):]
	changes.Changes = int64(len(log))
	if len(log) > limit {
		return changes, nil
	}

	changes.Complete = true
	for _, entry := range log {
		if entry.shard == nil {
			changes.Reload = append(changes.Reload, entry.video)
		} else {
			changes.Shards = append(changes.Shards, storage.VideoShard{Video: entry.video, CounterShard: *entry.shard})
		}
	}
	return changes, nil
}

// SetVideoState changes a video's state.
func (s *Store) SetVideoState(ctx context.Context, video storage.VideoID, state storage.VideoState) (storage.VideoChange, error) {
	s.States.Add(1)
	if err := runHook(ctx, s.BeforeState); err != nil {
		return storage.VideoChange{}, err
	}
	return s.DB.SetVideoState(video, state), nil
}

// ListVideoStates lists the videos whose state has been set, starting at from.
func (s *Store) ListVideoStates(_ context.Context, from storage.VideoID, limit int) (records []storage.VideoRecord, _ error) {
	s.DB.mu.Lock()
	defer s.DB.mu.Unlock()

	for _, video := range slices.Sorted(maps.Keys(s.DB.videos)) {
		if change := s.DB.videos[video]; video >= from && len(records) < limit {
			records = append(records, storage.VideoRecord{Video: video, State: change.State, UpdatedAt: change.CommittedAt})
		}
	}
	return records, nil
}
