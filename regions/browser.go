package regions

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/gateway"
	"likewise/regions/internal/countcache"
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
			failed = itemErrorToProto(toConnect(read.Err))
		}
		outcomes[i] = countsOutcomeToProto(string(videos[i]), read.Counts, failed)
	}
	return outcomes
}

// watch serves WatchCounts over any protocol. A client is its token's user, or else its address.
func (s *Server) watch(ctx context.Context, req *likewisev1.WatchCountsRequest, conn connect.StreamingHandlerConn) error {
	if err := s.limitRead(ctx, conn.Peer(), conn.RequestHeader(), req); err != nil {
		return err
	}
	who, _ := auth.CallerFrom(ctx)
	client := s.clientOf(who, conn.Peer(), conn.RequestHeader())
	videos, _ := distinct(req.GetVideoIds())
	return s.hub.Watch(ctx, client, videos, func(message *likewisev1.WatchCountsResponse) error { return conn.Send(message) })
}

// eventsHandler serves WatchCounts as Server-Sent Events.
func (s *Server) eventsHandler() http.Handler {
	const procedure = likewisev1connect.ReactionServiceWatchCountsProcedure
	serve := s.frontChain().WrapStreamingHandler(func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		req := &likewisev1.WatchCountsRequest{}
		if err := conn.Receive(req); err != nil {
			return err
		}
		return s.watch(ctx, req, conn)
	})
	return s.onlyMethod(http.MethodGet, procedure, func(c *call, r *http.Request) {
		if !s.cfg.PrivateCounts {
			c.Header().Set("Access-Control-Allow-Origin", "*")
		}
		query, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil || len(query) != 1 || !query.Has("videoIds") {
			c.refuseWith(invalid("this path takes only the query parameter videoIds, once for each video"))
			return
		}
		stream := &gateway.EventStream{Writer: c, Request: r, Procedure: procedure, Message: &likewisev1.WatchCountsRequest{VideoIds: query["videoIds"]}}
		if err := serve(r.Context(), stream); !stream.Began { // after a later error, the client's next request gets that error
			writeProblem(c, refusalFrom(cmp.Or(err, error(toConnect(storage.ErrClosing)))))
		}
	})
}

const visitorsPath = "/v1/visitors"

// visitorsHandler returns the token of a new visitor.
func (s *Server) visitorsHandler() http.Handler {
	return s.onlyMethod(http.MethodPost, visitorsPath, func(c *call, r *http.Request) {
		if !s.cfg.Visitors {
			c.refuseWith(&refusal{Kind: notFound().Kind, Err: public(connect.CodeUnimplemented, "visitors are off: start the node with --visitors")})
			return
		}
		if !slices.Contains(s.cfg.HTTP.CORSOrigins, r.Header.Get("Origin")) && http.NewCrossOriginProtection().Check(r) != nil {
			c.refuseWith(refusalOf(toConnect(&auth.PermissionDeniedError{Message: "this origin is not in --cors-origins"}))) // this POST has no preflight
			return
		}
		_ = s.observe(r.Context(), visitorsPath, func() error {
			token, err := s.auth.IssueVisitorToken(s.cfg.TrustedProxies.Client(r.RemoteAddr, r.Header, 24, 48))
			if err != nil {
				writeProblem(c, refusalOf(toConnect(err)))
				return err
			}
			c.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(c, `{"token":%q}`, token)
			return nil
		})
	})
}

// onlyMethod serves a path with one HTTP method, and counts its refusals.
func (s *Server) onlyMethod(method, procedure string, serve func(*call, *http.Request)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := newCall(w, r, procedure)
		defer s.metrics.conclude(c, r, time.Now())
		if r.Method != method {
			c.Header().Set("Allow", method)
			c.refuseWith(&refusal{Kind: kindMethod, Err: public(connect.CodeInvalidArgument, "this path takes "+method)})
			return
		}
		serve(c, c.with(r))
	})
}
