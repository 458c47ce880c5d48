package watch

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// fakeCache stands in for the count cache. It reports the same number of likes for every video, with an as-of
// time one second in the past.
type fakeCache struct{ likes, loads atomic.Int64 }

func (s *fakeCache) load(_ context.Context, videos []storage.VideoID) (outcomes []*likewisev1.CountsOutcome) {
	for _, video := range videos {
		s.loads.Add(1)
		counts := &likewisev1.Counts{Likes: s.likes.Load(), AsOf: timestamppb.New(time.Now().Add(-time.Second))}
		outcomes = append(outcomes, &likewisev1.CountsOutcome{VideoId: string(video), Outcome: &likewisev1.CountsOutcome_Counts{Counts: counts}})
	}
	return outcomes
}

// open starts a stream that watches one video, and returns a channel with the counts from each message. The
// stream blocks until the test receives from the channel. A keep-alive message has no counts, and arrives as
// nil.
func open(ctx context.Context, h *Hub, client string) <-chan *likewisev1.Counts {
	messages := make(chan *likewisev1.Counts)
	go func() {
		_ = h.Watch(ctx, Client{Key: client, LimitStreams: client != ""}, []storage.VideoID{"cat"}, func(message *likewisev1.WatchCountsResponse) error {
			select {
			case messages <- append(message.GetOutcomes(), nil)[0].GetCounts():
			case <-ctx.Done():
			}
			return nil
		})
	}()
	synctest.Wait()
	return messages
}

// R14
func TestStalledWatcherSkipsValuesAndDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := &fakeCache{}, time.Now()
		h := New(Config{Load: s.load, Now: time.Now, PerNode: 2})
		go h.Run(t.Context())
		stalled, quick := open(t.Context(), h, ""), open(t.Context(), h, "")
		for round := range int64(10) {
			s.likes.Store(round)
			require.Equal(t, round, (<-quick).GetLikes())
			require.Equal(t, time.Duration(round)*minInterval, time.Since(began))
		}
		require.EqualValues(t, 10, s.loads.Load(), "one load per round, for both watchers")
		require.Zero(t, (<-stalled).GetLikes())
		require.EqualValues(t, 9, (<-stalled).GetLikes())

		changed := time.Now()
		require.True(t, (<-quick).GetAsOf().AsTime().After(changed), "one more message once the as-of has passed the change")
		require.Nil(t, <-quick)
		require.Equal(t, keepAlive, time.Since(began))
	})
}

// R14
func TestWatchEnforcesStreamLimitsAndReleasesClosedStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(Config{Load: new(fakeCache).load, Now: time.Now, PerNode: 2, PerClient: 1})
		ctx, cancel := context.WithCancel(t.Context())
		open(ctx, h, "ann")
		require.ErrorIs(t, h.Watch(ctx, Client{Key: "ann", LimitStreams: true}, nil, nil), ErrClientFull)
		open(ctx, h, "bob")
		require.ErrorIs(t, h.Watch(ctx, Client{}, nil, nil), ErrNodeFull)
		cancel()
		synctest.Wait()
		require.Zero(t, int(h.Watchers())+len(h.topics)+len(h.clients))
	})
}

// R14
func TestRoundsReachEveryVideoOfManyLargeClients(t *testing.T) {
	h := New(Config{PerNode: 2 * roundSize})
	for client := range roundSize {
		_, err := h.join(Client{Key: fmt.Sprint(client)}, videosOf(client, videosPerStream+1))
		require.NoError(t, err)
	}
	loaded := map[*topic]bool{}
	for range videosPerStream + 1 {
		for _, chosen := range h.startRound() {
			loaded[chosen] = true
		}
	}
	require.Len(t, h.topics, len(loaded))
}

// R14
func TestRoundsReachEveryPageAndNeverSkipClientWithinItsShare(t *testing.T) {
	const rounds = 5
	h := New(Config{PerNode: roundSize})
	for page := range rounds*roundSize/videosPerStream - 1 {
		_, err := h.join(Client{Key: fmt.Sprint(page)}, videosOf(page, videosPerStream))
		require.NoError(t, err)
	}
	small, err := h.join(Client{Key: "small"}, []storage.VideoID{"cat"})
	require.NoError(t, err)
	loaded := map[*topic]bool{}
	for range rounds {
		for _, chosen := range h.startRound() {
			loaded[chosen] = true
		}
		require.Equal(t, h.round, small.topics[0].round, "the last round that loaded the small client's video")
	}
	require.Zero(t, len(h.topics)-len(loaded), "videos that no round has loaded")
}

// R14
func TestNewStreamReloadsVideoThatRoundsHaveSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeCache{}
		h := New(Config{Load: s.load, AllowLoad: func(string) bool { return false }, Now: time.Now, PerNode: 2})
		go h.Run(t.Context())
		go func() {
			videos := []storage.VideoID{"cat", "a", "b", "c", "d", "e", "f", "g"} // each round loads one video
			_ = h.Watch(t.Context(), Client{LimitLoads: true}, videos, func(*likewisev1.WatchCountsResponse) error { return nil })
		}()
		time.Sleep((staleRounds + 3) * minInterval)
		synctest.Wait()
		s.likes.Store(7)
		require.EqualValues(t, 7, (<-open(t.Context(), h, "")).GetLikes())
	})
}

// R14, R59
func TestRoundsLoadOneVideoOfClientOverItsLimit(t *testing.T) {
	h := New(Config{AllowLoad: func(string) bool { return false }, PerNode: 1})
	_, err := h.join(Client{LimitLoads: true}, []storage.VideoID{"cat", "dog"})
	require.NoError(t, err)
	for _, want := range []storage.VideoID{"cat", "dog", "cat"} {
		require.Equal(t, []*topic{h.topics[want]}, h.startRound())
	}
}

// R14
func TestWakeReachesOnlyOpenStreamsAfterOthersLeaveInAnyOrder(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		h, watchers := New(Config{PerNode: len(order)}), make([]*watcher, len(order))
		for i := range watchers {
			var err error
			watchers[i], err = h.join(Client{}, []storage.VideoID{"cat"})
			require.NoError(t, err)
		}
		for step, leaving := range order {
			h.leave(Client{}, watchers[leaving])
			h.round++
			open := order[step+1:]
			require.Equal(t, len(open), h.wake(watchers[leaving].topics))
			for _, i := range open {
				require.Equal(t, h.round, watchers[i].round)
			}
			require.Len(t, h.topics, min(len(open), 1))
		}
	}
}

// R59: the small streams reach the limit on streams first, and the larger streams the limit on videos.
func TestGuestsLeaveStreamsVideosAndTurnsForSignedInClient(t *testing.T) {
	for _, size := range []int{1, videosPerStream} {
		h := New(Config{PerNode: 5000})
		for guest := range h.cfg.PerNode {
			_, _ = h.join(Client{Key: fmt.Sprint(guest)}, videosOf(guest, size))
		}
		_, err := h.join(Client{}, videosOf(-1, 1))
		require.ErrorIs(t, err, ErrNodeFull)

		user, err := h.join(Client{SignedIn: true}, videosOf(-1, 100))
		require.NoError(t, err)
		h.startRound()
		require.Equal(t, h.round, user.topics[99].round)
	}
}

// videosOf returns ids that no other client watches.
func videosOf(client, count int) []storage.VideoID {
	videos := make([]storage.VideoID, count)
	for i := range videos {
		videos[i] = storage.VideoID(fmt.Sprint(client, "-", i))
	}
	return videos
}
