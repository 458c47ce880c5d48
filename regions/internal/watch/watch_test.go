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

const pollInterval = 250 * time.Millisecond

// fakeCache stands in for the count cache. It reports the same number of likes for every video, with an as-of
// time one second in the past. Only the video "cat" is cached.
type fakeCache struct {
	likes, reads atomic.Int64
	hangs        atomic.Bool // blocks loads
}

func (s *fakeCache) counts() *likewisev1.Counts {
	s.reads.Add(1)
	return &likewisev1.Counts{Likes: s.likes.Load(), AsOf: timestamppb.New(time.Now().Add(-time.Second))}
}

type fakeTracker struct {
	cache *fakeCache
	video storage.VideoID
}

func (s *fakeCache) track(video storage.VideoID) Tracker { return fakeTracker{s, video} }

func (fakeTracker) Unchanged(time.Time) bool { return false }

func (f fakeTracker) Counts() *likewisev1.Counts {
	if f.video != "cat" {
		return nil
	}
	return f.cache.counts()
}

func (s *fakeCache) load(ctx context.Context, videos []storage.VideoID) (outcomes []*likewisev1.CountsOutcome) {
	if s.hangs.Load() {
		<-ctx.Done()
	}

	for range videos {
		outcomes = append(outcomes, &likewisev1.CountsOutcome{Outcome: &likewisev1.CountsOutcome_Counts{Counts: s.counts()}})
	}
	return outcomes
}

func nextPoll() <-chan struct{} {
	polled := make(chan struct{})
	time.AfterFunc(pollInterval, func() { close(polled) })
	return polled
}

func startHub(ctx context.Context, streams int) (*Hub, *fakeCache) {
	s := &fakeCache{}
	h := New(Config{Load: s.load, Track: s.track, Polled: nextPoll, Now: time.Now, PerNode: streams, PerClient: 1})
	go h.Run(ctx)
	return h, s
}

// open starts a stream, and returns a channel with the first counts from each message. The
// stream blocks until the test receives from the channel. A keep-alive message has no counts, and arrives as
// nil.
func open(ctx context.Context, h *Hub, client Client, videos ...storage.VideoID) <-chan *likewisev1.Counts {
	messages := make(chan *likewisev1.Counts)
	go func() {
		_ = h.Watch(ctx, client, videos, func(message *likewisev1.WatchCountsResponse) error {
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
		began := time.Now()
		h, s := startHub(t.Context(), 2)
		stalled := open(t.Context(), h, Client{}, "cat")
		quick := open(t.Context(), h, Client{}, "cat")

		for round := range int64(10) {
			s.likes.Store(round)
			require.Equal(t, round, (<-quick).GetLikes())
			require.Equal(t, time.Duration(round)*pollInterval, time.Since(began))
		}
		require.EqualValues(t, 2+9, s.reads.Load(), "one read for each new stream, and one for each poll")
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
		h, s := startHub(t.Context(), 2)
		ctx, cancel := context.WithCancel(t.Context())
		open(ctx, h, Client{Key: "ann", LimitStreams: true}, "cat")
		require.ErrorIs(t, h.Watch(ctx, Client{Key: "ann", LimitStreams: true}, nil, nil), ErrClientFull)
		open(ctx, h, Client{Key: "bob"}, "cat")
		require.ErrorIs(t, h.Watch(ctx, Client{}, nil, nil), ErrNodeFull)
		cancel()
		time.Sleep(time.Second)
		require.EqualValues(t, 2, s.reads.Load(), "a hub without streams does not read the cache")

		h.mu.Lock()
		defer h.mu.Unlock()
		require.Zero(t, h.watchers+len(h.topics)+len(h.ordered)+len(h.clients))
	})
}

// R14
func TestHangingReloadDelaysNoCachedVideo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, s := startHub(t.Context(), 1)
		stream := open(t.Context(), h, Client{}, "uncached", "cat")

		s.hangs.Store(true)
		time.Sleep(2 * pollInterval)
		require.LessOrEqual(t, timeToShowLike(s, stream), 2*pollInterval)
	})
}

// R14, R59: 100 guests watch 10,000 uncached videos, which is ten times maxReloads. The client shares videos with a guest.
func TestReloadsOfLargeGuestsDelayOnlyLargeGuests(t *testing.T) {
	for _, tt := range []struct {
		class         Class
		videos, polls int
	}{{Guest, 5, 3}, {SignedIn, 200, 3}, {Guest, 100, 12}} {
		synctest.Test(t, func(t *testing.T) {
			h, s := startHub(t.Context(), 200)
			for guest := range 100 {
				open(t.Context(), h, Client{Key: fmt.Sprint(guest)}, videosOf(guest, 100)...)
			}
			stream := open(t.Context(), h, Client{Class: tt.class}, videosOf(0, tt.videos)...)

			s.reads.Store(0)
			time.Sleep(10 * pollInterval)
			synctest.Wait()
			require.LessOrEqual(t, int(s.reads.Load()), 10*(maxReloads+tt.videos))

			for range 3 {
				require.LessOrEqual(t, timeToShowLike(s, stream), time.Duration(tt.polls)*pollInterval)
			}
		})
	}
}

// timeToShowLike adds a like, and waits until the stream shows the like, for at most a minute.
func timeToShowLike(s *fakeCache, stream <-chan *likewisev1.Counts) time.Duration {
	began := time.Now()
	want := s.likes.Add(1)
	for counts := range stream {
		if counts.GetLikes() == want || time.Since(began) > time.Minute {
			break
		}
	}
	return time.Since(began)
}

// R14
func TestWakeReachesOnlyOpenStreamsAfterOthersLeaveInAnyOrder(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		h, watchers := New(Config{Track: new(fakeCache).track, PerNode: len(order)}), make([]*watcher, len(order))
		for i := range watchers {
			var err error
			watchers[i], err = h.join(Client{}, []storage.VideoID{"cat"})
			require.NoError(t, err)
		}
		for step, leaving := range order {
			h.leave(watchers[leaving])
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
func TestGuestsLeaveStreamsAndVideosForSignedInClient(t *testing.T) {
	for _, size := range []int{1, videosPerStream} {
		h := New(Config{Track: new(fakeCache).track, PerNode: 5000})
		for guest := range h.cfg.PerNode {
			_, _ = h.join(Client{Key: fmt.Sprint(guest)}, videosOf(guest, size))
		}
		_, err := h.join(Client{}, videosOf(-1, 1))
		require.ErrorIs(t, err, ErrNodeFull)

		_, err = h.join(Client{Class: SignedIn}, videosOf(-1, 100))
		require.NoError(t, err)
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
