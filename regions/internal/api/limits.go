package api

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/guard"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/storage"
)

// These constants bound the work that all visitors together have in flight on one node: see limits.Share.
const (
	visitorWrites   = 2048 // half of a queue of forwarded writes
	visitorErasures = 1
	// visitorReadIDs limits the video ids in visitors' reads of their own reactions. These reads share SQL statements.
	// A list needs its own database connection, so it counts as listIDs ids, and at most two lists run at once.
	visitorReadIDs = 4000
	listIDs        = 1500
)

// minVisitorRead is the least time that a visitor's read gets: see finishRead.
const minVisitorRead = 2 * time.Second

// LimitCalls returns the Interceptor that applies each client's rate limits to reads and to EraseMe. Opening a stream
// counts as one read. Writes have their own limits: see limits.Limiter.Receive.
func LimitCalls(cfg Config) rpc.Interceptor {
	l := &callLimiter{cfg: cfg, isRead: readProcedures()}
	reads := limits.NewShare(visitorReadIDs)
	erasures := limits.NewShare(visitorErasures)

	return func(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
		caller, _ := auth.CallerFrom(ctx)
		serve := func() error { return next(ctx, call) }

		switch {
		case l.isRead[call.Procedure]:
			if err := l.chargeRead(ctx, call); err != nil {
				return err
			}
			if caller.IsVisitor() && call.Stream == nil { // a public read has no caller, so this call reads own reactions
				return reads.Do(ctx, l.readIDs(ctx, call.Request), func() error { return finishRead(ctx, call, next) })
			}
		case call.Procedure == likewisev1connect.ReactionServiceEraseMeProcedure:
			client := clientOf(caller, call, cfg.TrustedProxies.OrDirect())
			if caller.IsVisitor() {
				return cfg.Limiter.EraseVisitor(ctx, client, func() error { return erasures.Do(ctx, 1, serve) })
			}
			return cfg.Limiter.Erase(ctx, client, serve)
		}

		return serve()
	}
}

// finishRead continues a visitor's read if the visitor disconnects, or has set a short deadline. An interrupted
// statement closes its database connection, so visitors could otherwise empty the pool that signed-in users need.
func finishRead(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
	if !guard.SignedInShare {
		return next(ctx, call)
	}

	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), max(time.Until(deadline), minVisitorRead), rpc.ErrTimeout)
	defer cancel()
	return next(ctx, call)
}

type callLimiter struct {
	cfg    Config
	isRead map[string]bool // by procedure
}

// readProcedures reports for each RPC whether the rate limits treat it as a read. An RPC is a read if it streams
// replies, or if its .proto file marks it NO_SIDE_EFFECTS. ListChanges has no rate limit, because changes.Reader
// limits how many pages a node reads at once.
func readProcedures() map[string]bool {
	isRead := make(map[string]bool)
	for _, method := range rpc.MethodsOf(likewisev1.File_likewise_v1_reaction_proto, likewisev1.File_likewise_v1_admin_proto) {
		isRead[rpc.ProcedureOf(method)] = rpc.IsReadOnly(method) || method.IsStreamingServer()
	}
	return isRead
}

// chargeRead counts a read against its client's rate limits. Callers with ScopeService or ScopeAdmin are exempt.
func (l *callLimiter) chargeRead(ctx context.Context, call *rpc.Call) error {
	caller, authenticated := auth.CallerFrom(ctx)
	if !authenticated && call.Header.Get("Authorization") != "" {
		caller, _ = l.cfg.Authenticator.Identify(ctx, call.Header) // a public read with an invalid token counts against its address
	}
	call.Guest = caller.IsGuest()

	client := cmp.Or(clientOf(caller, call, l.cfg.TrustedProxies), string(caller.User))
	if !authenticated && l.cfg.TrustedProxies == nil || isPrivileged(caller) {
		return nil
	}

	misses := l.cost(ctx, call.Request)
	if misses > 0 && !l.cfg.Limiter.HasSpareMisses(client, misses) {
		call.NearLimit = true
		misses = l.cost(ctx, call.Request) // with NearLimit, an expired count is no longer a miss
	}

	return l.cfg.Limiter.Read(ctx, client, misses)
}

// isPrivileged reports whether a caller reads without rate limits, and sees hidden dislikes.
func isPrivileged(caller auth.Caller) bool {
	return caller.HasScope(auth.ScopeService) || caller.HasScope(auth.ScopeAdmin)
}

// limitLoads adds the limits of the call's client to freshness. The loads of a client that is not signed in get a low
// priority. A client near its limit on cache misses accepts expired counts, so that repeated reads do not exceed the limit.
func limitLoads(ctx context.Context, freshness countcache.Freshness) countcache.Freshness {
	if call, ok := rpc.CallFrom(ctx); ok {
		freshness.LowPriority = call.Guest
		freshness.AcceptExpired = call.NearLimit
	}
	return freshness
}

// readIDs returns the part of visitorReadIDs that a request takes.
func (l *callLimiter) readIDs(ctx context.Context, request proto.Message) int {
	if _, isList := request.(interface{ GetPageToken() string }); isList {
		return listIDs
	}

	return l.cost(ctx, request)
}

// cost returns how many items a request must read from the database. They count against the client's rate limits.
func (l *callLimiter) cost(ctx context.Context, request proto.Message) (misses int) {
	switch req := request.(type) {
	case *likewisev1.GetCountsRequest:
		return l.countsCost(ctx, req, req.GetVideoId())
	case *likewisev1.BatchGetCountsRequest:
		return l.countsCost(ctx, req, req.GetVideoIds()...)
	case *likewisev1.WatchCountsRequest:
		return l.cfg.Counts.Cost(limitLoads(ctx, countcache.Freshness{}), req.GetVideoIds()...)
	case *likewisev1.BatchGetReactionsRequest:
		return len(req.GetVideoIds())
	case *likewisev1.ListMyReactionsRequest:
		return cmp.Or(int(req.GetPageSize()), defaultPageSize)
	case *likewisev1.ExportMyDataRequest:
		return exportPageSize
	default:
		return 1
	}
}

func (l *callLimiter) countsCost(ctx context.Context, req countsRequest, ids ...string) (misses int) {
	freshness, err := freshnessOf(req)
	if err != nil || req.GetOwnReaction() {
		return len(ids)
	}
	return l.cfg.Counts.Cost(limitLoads(ctx, freshness), ids...)
}

// clientOf returns the key under which a call is rate-limited: the user, or else the network address, or else "". A
// visitor (a browser with an anonymous token) is limited by address, because one person can obtain many such tokens.
func clientOf(caller auth.Caller, call *rpc.Call, proxies limits.Proxies) string {
	if caller.User != "" && !caller.IsVisitor() {
		return userClient(caller.User)
	}
	return proxies.Client(call.RemoteAddr, call.Header)
}

// visitorNetwork returns the network of the caller in ctx if the caller is a visitor, or else "". If the
// operator has named no proxies, the network is the connection's network, because visitors' writes need a limit.
func visitorNetwork(ctx context.Context, proxies limits.Proxies) string {
	caller, _ := auth.CallerFrom(ctx)
	if !caller.IsVisitor() {
		return ""
	}

	call, ok := rpc.CallFrom(ctx)
	if !ok {
		return ""
	}
	return clientOf(caller, call, proxies.OrDirect())
}

func userClient(user storage.UserID) string { return "user " + string(user) }
