package testkit

import (
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"likewise/storage"
)

// Database keeps reactions, idempotency keys, counter shards and video states in memory, by the
// rules of package storage. Several stores may share one Database. It is safe for concurrent use.
type Database struct {
	mu      sync.Mutex
	states  map[reactionKey]storage.State
	records map[recordKey]record
	shards  map[storage.VideoID]map[storage.Slot]storage.CounterShard
	videos  map[storage.VideoID]storage.VideoChange // the last change of each video
	log     []commit
}

type (
	reactionKey struct {
		video storage.VideoID
		user  storage.UserID
	}
	recordKey struct {
		reactionKey
		name string
	}
)

// record is the request and the result that are stored under an idempotency key.
type record struct {
	request storage.Set
	result  storage.Result
}

// commit is an entry of the log that a follower replays: a counter shard or a video's state.
type commit struct {
	at    time.Time
	video storage.VideoID
	shard *storage.CounterShard
	state storage.VideoState
}

// NewDatabase returns an empty database.
func NewDatabase() *Database {
	return &Database{
		states:  make(map[reactionKey]storage.State),
		records: make(map[recordKey]record),
		shards:  make(map[storage.VideoID]map[storage.Slot]storage.CounterShard),
		videos:  make(map[storage.VideoID]storage.VideoChange),
	}
}

// DatabaseTime returns the current time, truncated to whole microseconds like a PostgreSQL timestamp.
func DatabaseTime() time.Time { return time.Now().UTC().Truncate(time.Microsecond) }

// Write commits a write. It checks the idempotency key, the video's state and the expected
// version, in that order.
func (db *Database) Write(set storage.Set) (storage.Result, error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	key := recordKey{reactionKey{set.Video, set.User}, set.IdempotencyKey}
	if stored, ok := db.records[key]; ok {
		if !sameRequest(stored.request, set) {
			return storage.Result{}, &storage.KeyReusedError{Key: set.IdempotencyKey}
		}
		stored.result.CommittedAt = DatabaseTime()
		stored.result.Shard = nil
		return stored.result, nil
	}

	if state := db.videoStateLocked(set.Video); state != storage.VideoActive {
		return storage.Result{}, &storage.VideoStateError{State: state}
	}
	if current := db.states[key.reactionKey]; !hasVersion(current, set.ExpectedVersion) {
		return storage.Result{}, &storage.VersionMismatchError{Current: current}
	}

	result := db.setLocked(set)
	if set.IdempotencyKey != "" {
		db.records[key] = record{set, result}
	}
	return result, nil
}

func sameRequest(a, b storage.Set) bool {
	if a.ExpectedVersion == nil || b.ExpectedVersion == nil {
		return a.Desired == b.Desired && a.ExpectedVersion == b.ExpectedVersion
	}
	return a.Desired == b.Desired && *a.ExpectedVersion == *b.ExpectedVersion
}

func hasVersion(state storage.State, expected *int64) bool {
	return expected == nil || *expected == state.Version || *expected == 0 && state.Reaction == storage.None
}

// Set changes a reaction and its counter shard. Unlike Write, it does not check the idempotency key, the video's state
// or the expected version.
func (db *Database) Set(set storage.Set) storage.Result {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.setLocked(set)
}

func (db *Database) setLocked(set storage.Set) storage.Result {
	key := reactionKey{set.Video, set.User}
	before := db.states[key]
	result := storage.Result{Previous: before.Reaction, Reaction: set.Desired, Version: before.Version}

	if set.Desired != before.Reaction {
		result.Changed = true
		result.Version++
		result.Shard = db.addLocked(set.Video, set.Slot, storage.Transition(before.Reaction, set.Desired))
		db.states[key] = storage.State{Reaction: set.Desired, Version: result.Version}
	}

	result.CommittedAt = DatabaseTime()
	return result
}

func (db *Database) addLocked(video storage.VideoID, slot storage.Slot, delta storage.Tally) *storage.CounterShard {
	if db.shards[video] == nil {
		db.shards[video] = make(map[storage.Slot]storage.CounterShard)
	}

	now := DatabaseTime()
	before := db.shards[video][slot]
	shard := storage.CounterShard{
		Slot:     slot,
		Likes:    before.Likes + delta.Likes,
		Dislikes: before.Dislikes + delta.Dislikes,
		Rev:      max(before.Rev+1, now.UnixMicro()),
	}

	db.shards[video][slot] = shard
	db.log = append(db.log, commit{at: now, video: video, shard: new(shard)})
	return &shard
}

// State returns a user's reaction to a video.
func (db *Database) State(video storage.VideoID, user storage.UserID) storage.State {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.states[reactionKey{video, user}]
}

// PutState overwrites a user's reaction to a video, and leaves the counts unchanged.
func (db *Database) PutState(video storage.VideoID, user storage.UserID, state storage.State) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.states[reactionKey{video, user}] = state
}

// SetVideoState changes a video's state.
func (db *Database) SetVideoState(video storage.VideoID, state storage.VideoState) storage.VideoChange {
	db.mu.Lock()
	defer db.mu.Unlock()

	change := storage.VideoChange{
		Previous:    db.videoStateLocked(video),
		State:       state,
		Generation:  db.videos[video].Generation,
		CommittedAt: DatabaseTime(),
	}
	if change.Previous != state {
		change.Changed = true
		change.Generation++
	}

	db.videos[video] = change
	db.log = append(db.log, commit{at: change.CommittedAt, video: video, state: state})
	return change
}

// VideoState returns a video's state.
func (db *Database) VideoState(video storage.VideoID) storage.VideoState {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.videoStateLocked(video)
}

func (db *Database) videoStateLocked(video storage.VideoID) storage.VideoState {
	if change, ok := db.videos[video]; ok {
		return change.State
	}
	return storage.VideoActive
}

// PutShards replaces all counter shards of a video. Like a correction by SQL, it bypasses the log.
// So neither a follower nor a poll sees the change.
func (db *Database) PutShards(video storage.VideoID, shards ...storage.CounterShard) {
	db.mu.Lock()
	defer db.mu.Unlock()

	db.shards[video] = make(map[storage.Slot]storage.CounterShard)
	for _, shard := range shards {
		db.shards[video][shard.Slot] = shard
	}
}

// current returns loaded with the video's state and counter shards, as the primary has them.
func (db *Database) current(video storage.VideoID, loaded storage.CountShards) storage.CountShards {
	db.mu.Lock()
	defer db.mu.Unlock()

	loaded.Video = db.videoStateLocked(video)
	loaded.Shards = slices.Collect(maps.Values(db.shards[video]))
	return loaded
}

// replay computes a video's state and counter shards from a log, and adds them to loaded.
func replay(log []commit, video storage.VideoID, loaded storage.CountShards) storage.CountShards {
	loaded.Video = storage.VideoActive
	shards := make(map[storage.Slot]storage.CounterShard)
	for _, entry := range log {
		switch {
		case entry.video != video:
		case entry.shard != nil:
			shards[entry.shard.Slot] = *entry.shard
		default:
			loaded.Video = entry.state
		}
	}

	loaded.Shards = slices.Collect(maps.Values(shards))
	return loaded
}

// Clear deletes all data, as the restore of an empty backup does. See [Store.Restored].
func (db *Database) Clear() {
	db.mu.Lock()
	defer db.mu.Unlock()

	clear(db.states)
	clear(db.records)
	clear(db.shards)
	clear(db.videos)
	db.log = nil
}

// logUntil returns the entries of the log up to a time. Their number is the position of a snapshot at that time.
func (db *Database) logUntil(until time.Time) []commit {
	db.mu.Lock()
	defer db.mu.Unlock()

	return db.log[:sort.Search(len(db.log), func(i int) bool { return db.log[i].at.After(until) })]
}
