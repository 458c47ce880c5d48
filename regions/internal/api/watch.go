package api

import (
	"cmp"
	"context"
	"sync"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/watch"
	"likewise/storage"
)

func (s *ReactionService) addHubs() {
	s.hubs = map[visibility]*watch.Hub{showDislikes: s.newHub(showDislikes)}
	if s.publicVisibility() == hideDislikes {
		s.hubs[hideDislikes] = s.newHub(hideDislikes)
	}

	promauto.With(s.cfg.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_watch_streams",
		Help: "Open streams of live counts.",
	}, s.openStreams)
}

func (s *ReactionService) newHub(v visibility) *watch.Hub {
	return watch.New(watch.Config{
		Load: func(ctx context.Context, videos []storage.VideoID) []*likewisev1.CountsOutcome {
			return s.loadCounts(ctx, videos, v)
		},
		Track:     func(video storage.VideoID) watch.Tracker { return &tracker{s.cfg.Counts.Track(video), v} },
		Polled:    s.cfg.Counts.Polled,
		Now:       s.cfg.Clock.Now,
		PerNode:   s.cfg.WatchStreams,
		PerClient: s.cfg.WatchStreamsPerClient,
	})
}

// tracker implements watch.Tracker. It omits hidden dislikes from the counts, so a hidden dislike causes no message.
type tracker struct {
	countcache.Tracker
	visibility visibility
}

func (t *tracker) Counts() *likewisev1.Counts {
	counts, ok := t.Read()
	if !ok {
		return nil
	}
	return countsToProto(counts, t.visibility)
}

func (s *ReactionService) openStreams() (streams float64) {
	for _, hub := range s.hubs {
		streams += hub.Watchers()
	}
	return streams
}

// Run updates the open streams, until ctx ends.
func (s *ReactionService) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, hub := range s.hubs {
		wg.Go(func() { hub.Run(ctx) })
	}
	wg.Wait()
}

// WatchCounts streams the newest counts of videos.
func (s *ReactionService) WatchCounts(
	ctx context.Context, req *likewisev1.WatchCountsRequest, stream *connect.ServerStream[likewisev1.WatchCountsResponse],
) error {
	return s.Watch(ctx, req, stream.Conn())
}

// Watch implements WatchCounts for both Connect and Server-Sent Events. It clears req, so that a long-lived stream does
// not keep the request's video ids in memory.
func (s *ReactionService) Watch(ctx context.Context, req *likewisev1.WatchCountsRequest, stream rpc.Stream) error {
	videos, _ := distinct(req.GetVideoIds())
	req.Reset()

	var client watch.Client
	if call, ok := rpc.CallFrom(ctx); ok {
		proto.Reset(call.Request)
		client = s.watchClient(ctx, call)
	}

	hub := s.hubs[s.visibilityFor(ctx)]
	return hub.Watch(ctx, client, videos, func(message *likewisev1.WatchCountsResponse) error { return stream.Send(message) })
}

// watchClient identifies the client of a stream by user id, or else by IP address, or else by connection. In the last
// case the per-client limit on streams does not apply, because one connection from a proxy can carry many clients.
func (s *ReactionService) watchClient(ctx context.Context, call *rpc.Call) watch.Client {
	caller, _ := auth.CallerFrom(ctx)
	key := clientOf(caller, call, s.cfg.TrustedProxies)

	client := watch.Client{Key: cmp.Or(key, "connection "+call.RemoteAddr), LimitStreams: key != ""}
	if !isPrivileged(caller) {
		client.ReloadRate = s.cfg.WatchReloadRate
	}
	if !caller.IsGuest() {
		client.Class = watch.SignedIn
	}
	return client
}
