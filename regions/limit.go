package regions

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/types/descriptorpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/regions/userdata"
	"likewise/storage"
)

// This file connects the package limits to the tokens, the count cache and the store of a node.

// limitedStore limits each user's writes at the node that commits them.
type limitedStore struct {
	store
	limiter *limits.Limiter
	share   func() float64
}

func (s limitedStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	return s.limiter.Decide(ctx, set, s.share(), s.store.Set)
}

// writeShare returns the fraction of all writes that this node commits. It returns at least an equal
// share, because a node with few slots also commits writes whose home node is unreachable.
func (s *Server) writeShare() float64 {
	routes := s.deps.Routes.Map()
	ready := routes.Route(0) // every slot's route lists all ready nodes
	return max(routes.HomeShare(s.cfg.Node), 1/float64(max(1, len(ready))))
}

// limitCalls limits reads and erasures. Writes have their own limits: see limits.Limiter.Receive.
func (s *Server) limitCalls() rpc.Interceptor {
	readOnly := make(map[string]bool)
	methods := likewisev1.File_likewise_v1_reaction_proto.Services().ByName("ReactionService").Methods()
	for i := range methods.Len() {
		options, _ := methods.Get(i).Options().(*descriptorpb.MethodOptions)
		procedure := "/" + likewisev1connect.ReactionServiceName + "/" + string(methods.Get(i).Name())
		readOnly[procedure] = options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS
	}
	return func(ctx context.Context, call *rpc.Call, next rpc.Handler) (err error) {
		if _, erases := call.Request.(*likewisev1.EraseMeRequest); erases {
			who, _ := auth.CallerFrom(ctx)
			err = s.limiter.Erase(ctx, cmp.Or(s.clientOf(who, call), string(who.User)))
		} else if readOnly[call.Procedure] || call.Stream != nil {
			err = s.limitRead(ctx, call)
		}
		if err != nil {
			return err
		}
		return next(ctx, call)
	}
}

// limitRead charges a read to its client. Services and administrators have no limit.
func (s *Server) limitRead(ctx context.Context, call *rpc.Call) error {
	who, verified := auth.CallerFrom(ctx)
	if !verified && s.cfg.TrustedProxies != nil && call.Header.Get("Authorization") != "" {
		who, _ = s.auth.Identify(ctx, call.Header) // a public read with an invalid token counts against its address
	}
	client := cmp.Or(s.clientOf(who, call), string(who.User))
	if client == "" || who.HasScope(auth.ScopeService) || who.HasScope(auth.ScopeAdmin) {
		return nil
	}
	return s.limiter.Read(ctx, client, s.cacheMisses(call.Request))
}

func userClient(user storage.UserID) string { return "user " + string(user) }

// clientOf returns the caller's user, or else its address, or "" if both are unknown.
// A visitor counts as its address, because one address can collect many visitors' tokens.
func (s *Server) clientOf(who auth.Caller, call *rpc.Call) string {
	if who.User != "" && !who.IsVisitor() {
		return userClient(who.User)
	}
	return s.cfg.TrustedProxies.Client(call.RemoteAddr, call.Header, 32, 64)
}

// cacheMisses returns the number of ids that a request will read from the database.
func (s *Server) cacheMisses(request any) int {
	switch req := request.(type) {
	case *likewisev1.GetCountsRequest:
		return s.uncached(req, req.GetVideoId())
	case *likewisev1.BatchGetCountsRequest:
		return s.uncached(req, req.GetVideoIds()...)
	case *likewisev1.WatchCountsRequest:
		return s.uncached(&likewisev1.GetCountsRequest{}, req.GetVideoIds()...)
	case *likewisev1.BatchGetReactionsRequest:
		return len(req.GetVideoIds())
	case *likewisev1.ListMyReactionsRequest:
		return cmp.Or(int(req.GetPageSize()), userdata.DefaultPageSize)
	case *likewisev1.ExportMyDataRequest:
		return userdata.ExportPageSize
	default:
		return 1
	}
}

// uncached counts the ids whose cached counts do not meet the request. It adds no entry to the cache.
func (s *Server) uncached(req youngRequest, ids ...string) int {
	freshness, err := freshnessOf(req)
	if err != nil || req.GetOwnReaction() {
		return len(ids)
	}
	return s.counts.Misses(freshness, ids...)
}
