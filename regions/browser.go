package regions

import (
	"cmp"
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/watch"
	"likewise/storage"
)

// This file connects the packages watch and auth to the count cache, the interceptors and the errors of a node.

func (s *Server) newHub() *watch.Hub {
	hub := watch.New(watch.Config{
		Load: s.loadCounts, Now: s.deps.Clock.Now,
		PerNode: cmp.Or(s.cfg.WatchStreams, 20_000), PerClient: cmp.Or(s.cfg.WatchStreamsPerClient, 100),
	})
	promauto.With(s.deps.Registerer).NewGaugeFunc(prometheus.GaugeOpts{Name: "likewise_regions_watch_streams", Help: "Open streams of live counts."}, hub.Watchers)
	return hub
}

func (s *Server) loadCounts(ctx context.Context, videos []storage.VideoID) []*likewisev1.CountsOutcome {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Deadline)
	defer cancel()
	outcomes := make([]*likewisev1.CountsOutcome, len(videos))
	for i, read := range s.counts.GetMany(ctx, videos, countcache.Freshness{}) {
		var failed *likewisev1.ItemError
		if read.Err != nil {
			failed = rpc.ToItemError(rpc.ToConnect(read.Err))
		}
		outcomes[i] = countsOutcomeToProto(string(videos[i]), read.Counts, failed)
	}
	return outcomes
}

// watch serves WatchCounts over any protocol. A client is its token's user, or else its address.
func (s *Server) watch(ctx context.Context, req *likewisev1.WatchCountsRequest, stream rpc.Stream) error {
	who, _ := auth.CallerFrom(ctx)
	call, _ := rpc.CallFrom(ctx)
	videos, _ := distinct(req.GetVideoIds())
	return s.hub.Watch(ctx, s.clientOf(who, call), videos, func(message *likewisev1.WatchCountsResponse) error { return stream.Send(message) })
}

// issueVisitorToken limits new visitors by the client's network: a /24 for IPv4, and a /48 for IPv6.
func (s *Server) issueVisitorToken(r *http.Request) (string, error) {
	return s.auth.IssueVisitorToken(s.cfg.TrustedProxies.Client(r.RemoteAddr, r.Header, 24, 48))
}
