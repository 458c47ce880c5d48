package sqlstore_test

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R1, R6, R7, R21, R25: a reaction can change from each of NONE, LIKE and DISLIKE to each of the three. Every pair
// works as a plain write, with an expected version, and with an idempotency key.
func TestNineTransitions(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	paths := map[string]func(storage.Set, int64) storage.Set{
		"plain":       func(s storage.Set, _ int64) storage.Set { return s },
		"conditional": func(s storage.Set, v int64) storage.Set { s.ExpectedVersion = &v; return s },
		"keyed":       func(s storage.Set, _ int64) storage.Set { s.IdempotencyKey = "once"; return s },
	}
	reactions := []storage.Reaction{storage.None, storage.Like, storage.Dislike}
	for name, path := range paths {
		for _, previous := range reactions {
			for _, desired := range reactions {
				t.Run(fmt.Sprintf("%s %s to %s", name, previous, desired), func(t *testing.T) {
					t.Parallel()
					video := storage.VideoID(fmt.Sprintf("%s-%s-%s", name, previous, desired))
					before, err := s.Set(t.Context(), set(video, "ann", previous))
					require.NoError(t, err)

					got, err := s.Set(t.Context(), path(set(video, "ann", desired), before.Version))
					require.NoError(t, err)

					require.Equal(t, previous, got.Previous)
					require.Equal(t, desired, got.Reaction)
					require.Equal(t, previous != desired, got.Changed)
					switch {
					case !got.Changed:
						require.Equal(t, before.Version, got.Version)
						require.Equal(t, got.Version > 0, got.Shard != nil)
					case before.Version > 0:
						require.Equal(t, before.Version+1, got.Version)
					}
					state := readReaction(t, s, video, "ann")
					require.Equal(t, storage.State{Reaction: desired, Version: got.Version}, state)
					requireExact(t, s, video, desired.Tally())
				})
			}
		}
	}
}

// register is an in-memory model of one user's reaction to one video. Tests compare the store's results with it.
type register struct {
	state storage.State
	keys  map[string]remembered
}

type remembered struct {
	desired  storage.Reaction
	expected *int64
	result   storage.Result
}

// R9, R10, R22: random calls of Set and Get return the same results from the database as from an in-memory model.
func TestSetAndGetFollowTheModel(t *testing.T) {
	t.Parallel()
	checkModel(t, storagetest.Store(t), math.MaxInt)
}

// checkModel compares the store with the model, in at most maxRuns of rapid's random runs.
func checkModel(t *testing.T, s *sqlstore.Store, maxRuns int) {
	run := 0
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		run++
		if run > maxRuns {
			return
		}

		video := storage.VideoID(fmt.Sprintf("run-%d", run))
		model := map[storage.UserID]*register{}
		for range rapid.IntRange(1, 15).Draw(t, "steps") {
			user := storage.UserID(rapid.SampledFrom([]string{"ann", "bob"}).Draw(t, "user"))
			if model[user] == nil {
				model[user] = &register{keys: map[string]remembered{}}
			}
			checkRandomWrite(ctx, t, s, model[user], video, user)
		}
		want := storage.Tally{}
		for user, r := range model {
			state, err := s.Get(ctx, slotOf(video, user), video, user)
			require.NoError(t, err)
			require.Equal(t, r.state, state)
			want = want.Plus(r.state.Reaction.Tally())
		}
		recount, err := s.Recount(ctx, video)
		require.NoError(t, err)
		require.Equal(t, storage.Recount{Stored: want, Rows: want}, recount)
	})
}

// checkRandomWrite sends one random write and checks its result against the model.
func checkRandomWrite(ctx context.Context, t *rapid.T, s *sqlstore.Store, r *register, video storage.VideoID, user storage.UserID) {
	write := set(video, user, storage.Reaction(rapid.IntRange(0, 2).Draw(t, "desired")))
	write.IdempotencyKey = rapid.SampledFrom([]string{"", "", "k1", "k2"}).Draw(t, "key")
	switch rapid.IntRange(0, 4).Draw(t, "condition") {
	case 0:
		write.ExpectedVersion = new(int64(0))
	case 1:
		write.ExpectedVersion = new(r.state.Version)
	case 2:
		write.ExpectedVersion = new(r.state.Version + 1)
	}
	got, err := s.Set(ctx, write)

	if old, ok := r.keys[write.IdempotencyKey]; ok {
		if old.desired == write.Desired && reflect.DeepEqual(old.expected, write.ExpectedVersion) {
			require.NoError(t, err)
			requireSameResult(t, old.result, got)
		} else {
			var reused *storage.KeyReusedError
			require.ErrorAs(t, err, &reused)
		}
		return
	}
	if e := write.ExpectedVersion; e != nil && *e != r.state.Version && (*e != 0 || r.state.Reaction != storage.None) {
		var mismatch *storage.VersionMismatchError
		require.ErrorAs(t, err, &mismatch)
		require.Equal(t, r.state, mismatch.Current)
		return
	}
	require.NoError(t, err)
	require.Equal(t, r.state.Reaction, got.Previous)
	require.Equal(t, r.state.Reaction != write.Desired, got.Changed)
	r.follow(t, write, got)
}

func (r *register) follow(t *rapid.T, write storage.Set, got storage.Result) {
	switch {
	case !got.Changed:
		require.Equal(t, r.state.Version, got.Version)
	case r.state.Version == 0:
		require.WithinDuration(t, got.CommittedAt, time.UnixMicro(got.Version), time.Minute)
		require.Less(t, got.Version, int64(1<<53))
	default:
		require.Equal(t, r.state.Version+1, got.Version)
	}
	r.state = storage.State{Reaction: got.Reaction, Version: got.Version}
	if write.IdempotencyKey != "" {
		r.keys[write.IdempotencyKey] = remembered{write.Desired, write.ExpectedVersion, got}
	}
}

func requireSameResult(t require.TestingT, want, got storage.Result) {
	want.Shard, got.Shard = nil, nil
	// A write that repeats an idempotency key uses none of the user's quota, so its Used field is zero.
	want.CommittedAt, want.Used = got.CommittedAt, storage.Usage{}
	require.Equal(t, want, got)
}

// R3
func TestNoOpAndRepeatReturnOwnCounterShard(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	withKey := set("cat", "ann", storage.Like)
	withKey.IdempotencyKey = "key"
	for _, write := range []storage.Set{withKey, withKey, set("cat", "ann", storage.Like)} {
		got, err := s.Set(t.Context(), write)
		require.NoError(t, err)
		require.NotNil(t, got.Shard)
		require.EqualValues(t, 1, got.Shard.Likes)
	}
}

func TestVersionsRevealNoWriteOfAnotherUser(t *testing.T) { // R18, R22
	t.Parallel()
	require.Empty(t, spyOnSlots(t))
}

// spyOnSlots tries to learn from version numbers which user has disliked a post, and returns the users that it
// identifies. For each user, the attacker writes to the slot that would hold the user's dislike, before and after the
// dislike happens. If versions were a counter per slot, a skipped version would reveal the user's write.
func spyOnSlots(t *testing.T) (named []string) {
	store := open(t, storagetest.URL(t))
	invented := 0
	probe := func(member string) int64 {
		for {
			invented++
			video := fmt.Sprint("invented-", invented)
			if storagetest.Set(video, "spy", storage.Like).Slot == storagetest.Set("post", member, storage.Dislike).Slot {
				return storagetest.Write(t, store, video, "spy", storage.Like).Version
			}
		}
	}

	before := map[string]int64{"ann": probe("ann"), "bob": probe("bob"), "eve": probe("eve")}
	storagetest.Write(t, store, "post", "bob", storage.Dislike)

	for member, version := range before {
		if probe(member) == version+2 {
			named = append(named, member)
		}
	}
	return named
}
