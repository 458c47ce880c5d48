package api

import (
	"cmp"
	"context"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/watch"
)

const (
	defaultWatchStreams          = 20_000
	defaultWatchStreamsPerClient = 100
)

func (s *ReactionService) newHub() *watch.Hub {
	hub := watch.New(watch.Config{
		Load:      s.loadCounts,
		Now:       s.cfg.Clock.Now,
		PerNode:   cmp.Or(s.cfg.WatchStreams, defaultWatchStreams),
		PerClient: cmp.Or(s.cfg.WatchStreamsPerClient, defaultWatchStreamsPerClient),
	})
	promauto.With(s.cfg.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_watch_streams",
		Help: "Open streams of live counts.",
	}, hub.Watchers)
	return hub
}

// Run loads the counts of the watched videos for the open streams, until ctx ends.
func (s *ReactionService) Run(ctx context.Context) { s.hub.Run(ctx) }

// WatchCounts streams the newest counts of videos.
func (s *ReactionService) WatchCounts(ctx context.Context, req *likewisev1.WatchCountsRequest, stream *connect.ServerStream[likewisev1.WatchCountsResponse]) error {
	return s.Watch(ctx, req, stream.Conn())
}

// Watch is WatchCounts for any kind of stream, such as Server-Sent Events.
func (s *ReactionService) Watch(ctx context.Context, req *likewisev1.WatchCountsRequest, stream rpc.Stream) error {
	var client string
	if call, ok := rpc.CallFrom(ctx); ok {
		caller, _ := auth.CallerFrom(ctx)
		client = clientOf(caller, call, s.cfg.TrustedProxies)
	}
	videos, _ := distinct(req.GetVideoIds())
	return s.hub.Watch(ctx, client, videos, func(message *likewisev1.WatchCountsResponse) error { return stream.Send(message) })
}
