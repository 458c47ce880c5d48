package limits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// defaults holds the default limits of the command "likewise serve".
var defaults = Config{Reactions: 10, Bytes: 3e6, NetworkBytes: 9.9e6, Erasures: 10, Calls: 200, CacheMisses: 1000, WaitingWrites: 32}

// R9, R54, R59
func TestByteQuotaChargesEveryWriteButAnUndo(t *testing.T) {
	store := storagetest.Store(t)
	keyedLike := StoredBytes(storage.Set{Video: "a", User: "ann", IdempotencyKey: "1"}, storage.Usage{Reaction: true, Key: true})
	l := New(Config{Bytes: 3*keyedLike/quotaDays + 1}, nil) // three reactions and three keys

	for i, step := range []struct {
		video   string
		desired storage.Reaction
		key     string
		refused storage.Limit
	}{
		{"a", storage.Like, "1", ""},
		{"a", storage.Like, "1", ""}, // a repeat is free
		{"a", storage.Like, "2", ""}, // a no-op pays only for its key
		{"a", storage.None, "3", ""}, // an undo pays only for its key
		{"a", storage.Like, "", ""},
		{"a", storage.Dislike, "", ""}, // the switch uses up the quota
		{"a", storage.Like, "", storage.LimitBytes},
		{"b", storage.Like, "", storage.LimitBytes},
		{"a", storage.Dislike, "4", storage.LimitBytes},
		{"a", storage.Dislike, "", ""},
		{"a", storage.None, "5", ""},
		{"a", storage.None, "5", ""},
		{"a", storage.Like, "5", storage.LimitBytes}, // a KeyReusedError would show that the undo stored its key
		{"a", storage.Like, "1", ""},
	} {
		set := storagetest.Set(step.video, "ann", step.desired)
		set.IdempotencyKey = step.key
		before, err := store.Get(t.Context(), set.Slot, set.Video, set.User)
		require.NoError(t, err)
		_, err = l.Receive(t.Context(), "", set, store.Set)
		if step.refused == "" {
			require.NoError(t, err, "step %d", i)
			continue
		}
		var over *storage.LimitError
		require.ErrorAs(t, err, &over, "step %d", i)
		require.Equal(t, step.refused, over.Limit)
		require.Greater(t, over.RetryAfter, 20*time.Hour)
		state, err := store.Get(t.Context(), set.Slot, set.Video, set.User)
		require.NoError(t, err)
		require.Equal(t, before, state, "a refused write changes nothing")
	}
}

// R54: a very active user reacts to 1,000 videos in one day, in 20 sessions with three clicks a second. The default
// limits must refuse none of these requests. The clock is simulated, and the database is real.
func TestDefaultLimitsAllowADayOfHeavyLegitimateUse(t *testing.T) {
	store, sets, results := storagetest.Store(t), make(chan storage.Set), make(chan func() (storage.Result, error))
	defer close(sets)
	go func() { // outside the simulated clock
		for set := range sets {
			result, err := store.Set(t.Context(), set)
			results <- func() (storage.Result, error) { return result, err }
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		l := New(defaults, nil)
		commit := func(ctx context.Context, set storage.Set) (storage.Result, error) {
			return l.Decide(ctx, set, 1.0/6, func(_ context.Context, set storage.Set) (storage.Result, error) {
				sets <- set
				return (<-results)()
			})
		}
		for i := range 1000 {
			clicks := []storage.Reaction{storage.Like}
			if i%5 == 0 { // a retry, a change of mind and a no-op
				clicks = []storage.Reaction{storage.Like, storage.Like, storage.None, storage.Dislike, storage.Dislike}
			}
			if i == 1 { // twenty changes of mind
				clicks = slices.Repeat([]storage.Reaction{storage.Like, storage.Dislike}, 11)
			}
			for click, desired := range clicks {
				set := storagetest.Set(fmt.Sprint("video-", i), "ann", desired)
				set.IdempotencyKey = fmt.Sprint(desired, click/2)
				_, err := l.Receive(t.Context(), "", set, commit)
				require.NoError(t, errors.Join(err, l.Read(t.Context(), "ann", 100)))
				<-time.After(time.Second / 3)
			}
			if i%50 == 49 {
				<-time.After(time.Hour)
			}
		}
	})
}

// unmarkedOf200 passes 200 likes of one user to the method limit, with no time between them. It returns how many likes
// were within the rate limit (storage.Set.OverLimit.Reaction is false). Every commit returns storage.ErrOutcomeUnknown.
func unmarkedOf200(t *testing.T, limit func(*Limiter, context.Context, storage.Set, SetFunc) (storage.Result, error)) (n int) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{Reactions: 10, Visitors: 3}, nil)
		for range 200 {
			_, _ = limit(l, t.Context(), storagetest.Set("cat", "ann", storage.Like), func(_ context.Context, set storage.Set) (storage.Result, error) {
				if !set.OverLimit.Reaction {
					n++
				}
				return storage.Result{}, storage.ErrOutcomeUnknown
			})
		}
	})
	return n
}

func receiveFromUser(l *Limiter, ctx context.Context, set storage.Set, commit SetFunc) (storage.Result, error) { //nolint:revive // as decideAlone
	return l.Receive(ctx, "", set, commit)
}

// decideAlone calls Limiter.Decide as a single node would: the node commits all writes, so it allows the full rate.
func decideAlone(l *Limiter, ctx context.Context, set storage.Set, commit SetFunc) (storage.Result, error) { //nolint:revive // the signature of a method expression
	return l.Decide(ctx, set, 1, commit)
}

// acceptedInMinute sends 100 likes a second from one user, for one simulated minute. It returns how many likes
// Limiter.Decide accepts on a node that commits a fifth of all writes.
func acceptedInMinute(t *testing.T) (accepted int) {
	synctest.Test(t, func(t *testing.T) {
		l := New(defaults, nil)
		for range 6000 {
			_, _ = l.Decide(t.Context(), storagetest.Set(strconv.Itoa(accepted), "ann", storage.Like), 0.2, func(_ context.Context, set storage.Set) (storage.Result, error) {
				if set.OverLimit.Reaction {
					return storage.Result{}, &storage.LimitError{Limit: storage.LimitReactions}
				}
				accepted++
				return storage.Result{Used: storage.Usage{Reaction: true}}, nil
			})
			<-time.After(10 * time.Millisecond)
		}
	})
	return accepted
}

// R54
func TestCommittingNodeAllowsFullBurstButOnlyAFractionOfTheRate(t *testing.T) {
	require.InDelta(t, 50+60*10/5, acceptedInMinute(t), 2)
}

// R54: a write with an unknown outcome must count against the rate limit. If such writes were free, a client could
// escape the limit by disconnecting before each reply.
func TestWriteWithUnknownOutcomeCountsAgainstRateLimit(t *testing.T) {
	require.Equal(t, 50, unmarkedOf200(t, receiveFromUser))
	require.Equal(t, 50, unmarkedOf200(t, decideAlone))
}

// R59: a client that disconnects before each reply must still use up its quota.
func TestByteQuotaChargesWriteWithUnknownOutcome(t *testing.T) {
	l := New(Config{Bytes: 1}, nil)

	for i := range 2 {
		_, _ = l.Receive(t.Context(), "", storage.Set{Desired: storage.Like}, func(_ context.Context, set storage.Set) (storage.Result, error) {
			require.Equal(t, i > 0, set.OverLimit.Reaction)
			return storage.Result{}, storage.ErrOutcomeUnknown
		})
	}
}

// R59: one user sends 5,000 writes while the database is locked, and the write queue holds only 4,096. Another user's
// writes must still succeed. The loop's last iteration turns Config.WaitingWrites off, to show that the queue overflows
// without that limit.
func TestUserWith5000OpenWritesLeavesRoomForOthers(t *testing.T) {
	for i, limit := range []int{32, 32, 0} {
		url := storagetest.URL(t)
		store := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Committer.RequestTimeout = time.Minute })
		conn, l := storagetest.Conn(t, url), New(Config{WaitingWrites: limit}, nil)
		send := receiveFromUser
		if i == 1 { // the writes are forwarded by other nodes
			send = decideAlone
		}
		storagetest.Exec(t, conn, "BEGIN; SELECT 1 FROM slots FOR UPDATE")
		var writes sync.WaitGroup
		var limited, overloaded, othersFailed atomic.Int64
		for range 5000 {
			writes.Go(func() {
				_, err := send(l, t.Context(), storagetest.Set("cat", "flooder", storage.Like), store.Set)
				if _, ok := errors.AsType[*storage.LimitError](err); ok {
					limited.Add(1)
				} else if err != nil {
					overloaded.Add(1)
				}
			})
		}
		wait.Until(t, "the excess is refused", func() bool { return limited.Load() == 5000-32 || overloaded.Load() > 0 })
		for i := range 8 {
			writes.Go(func() {
				if _, err := send(l, t.Context(), storagetest.Set(fmt.Sprint(i), "ann", storage.Like), store.Set); err != nil {
					othersFailed.Add(1)
				}
			})
		}
		storagetest.Exec(t, conn, "ROLLBACK")
		writes.Wait()
		require.Equal(t, limit == 0, overloaded.Load()+othersFailed.Load() > 0, "limit %d", limit)
		require.Empty(t, l.receiving.byClient)
		require.Empty(t, l.committing.byClient)
	}
}
