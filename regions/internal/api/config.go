package api

import (
	"context"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/storage"
	"likewise/storage/moderation"
	"likewise/storage/reconcile"
)

// Config holds the dependencies and the settings of the services. A field is required unless its comment says otherwise.
type Config struct {
	Router        Router
	Counts        *countcache.Cache
	VideoStates   VideoStates
	UserData      UserData
	Eraser        Eraser
	Merger        moderation.Merger
	Limiter       *limits.Limiter
	Authenticator *auth.Authenticator
	Observer      *rpc.Observer
	// Clock estimates the database's time.
	Clock *storage.Clock
	// ReadOwn serves the count requests that set own_reaction, which asks for the caller's reaction together with the
	// counts. If ReadOwn is nil, these requests fail.
	ReadOwn OwnReader
	// Clears serves the calls that preview, make, list and undo clears.
	Clears moderation.Clears
	// Ranker serves ListTopVideos and ListNetworks.
	Ranker *moderation.Ranker
	// Reconciler serves VerifyVideo and ListRepairs. If its Store is nil, these calls are rejected.
	Reconciler reconcile.Reconciler
	// Audit logs each erasure, and each change that an administrator makes. The logger must not sample or filter lines:
	// after restoring a backup, an operator repeats the erasures from this log.
	Audit *zap.Logger
	// Registerer receives the metrics. It may be nil.
	Registerer prometheus.Registerer

	// TrustedProxies determines the network address of a client. If it is nil, addresses are unknown, so reads
	// without a token are not rate-limited.
	TrustedProxies limits.Proxies
	// Dislikes says whether users may dislike, and which callers get the number of dislikes.
	Dislikes likewisev1.DislikeMode
	// VideoIDs is a valid regular expression. Clients can like or dislike a video only if its whole id matches. An empty
	// string allows every id.
	VideoIDs string
	// HTTPMaxAge is how long an HTTP cache may serve counts. 0 forbids caching.
	HTTPMaxAge time.Duration
	// LoadTimeout limits each load of counts for WatchCounts streams or for a page of ListMyReactions.
	LoadTimeout time.Duration
	// WatchStreams limits the open WatchCounts streams on this node. WatchStreamsPerClient limits the
	// open streams of one client.
	WatchStreams, WatchStreamsPerClient int
	// WatchReloadRate is how many videos a second the open streams of one client may reload. 0 means no limit.
	WatchReloadRate int
}

// videoMatcher returns a predicate: does VideoIDs allow the id?
func (c Config) videoMatcher() func(storage.VideoID) bool {
	pattern := regexp.MustCompile(c.VideoIDs)
	pattern.Longest() // "cat|cats" must match all of "cats"

	return func(video storage.VideoID) bool {
		return c.VideoIDs == "" || pattern.FindString(string(video)) == string(video)
	}
}

// Router writes and reads reactions. It either runs an operation on this node or forwards it to another node.
type Router interface {
	Set(ctx context.Context, set storage.Set) (storage.Result, error)
	Get(ctx context.Context, video storage.VideoID, user storage.UserID) (storage.State, error)
	// GetMany returns one outcome for each video, in order.
	GetMany(ctx context.Context, user storage.UserID, videos []storage.VideoID) []rpc.Outcome[storage.State]
}

// VideoStates changes and lists the states of videos. When SetVideoState returns, the state applies to the writes of every node.
type VideoStates interface {
	SetVideoState(ctx context.Context, video storage.VideoID, state storage.VideoState) (storage.VideoChange, error)
	ListVideoStates(ctx context.Context, from storage.VideoID, limit int) ([]storage.VideoRecord, error)
}

// OwnReader reads a user's reactions. If a reaction may disagree with the cached counts, OwnReader also returns that
// video's counts.
type OwnReader func(context.Context, storage.Page) ([]storage.Own, error)
