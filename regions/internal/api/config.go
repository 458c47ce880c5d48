package api

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/storage"
	"likewise/storage/reconcile"
)

// Config holds the dependencies and the settings of the services. A field is required unless its comment says otherwise.
type Config struct {
	Router        Router
	Counts        *countcache.Cache
	VideoStates   VideoStates
	UserData      UserData
	Limiter       *limits.Limiter
	Authenticator *auth.Authenticator
	Observer      *rpc.Observer
	// Clock estimates the database's time.
	Clock *storage.Clock
	// ReadOwn serves reads of counts with own_reaction. If it is nil, these reads fail.
	ReadOwn OwnReader
	// Reconciler serves VerifyVideo and ListAudits. If its Store is nil, these calls are rejected.
	Reconciler reconcile.Reconciler
	// Audit records the changes by administrators, and erasures. It must not sample or filter:
	// an operator needs its lines to repeat erasures after a restore.
	Audit *zap.Logger
	// Registerer receives the metrics. It may be nil.
	Registerer prometheus.Registerer

	// TrustedProxies finds the address of a client. If it is nil, no limit applies to an address.
	TrustedProxies limits.Proxies
	// HTTPMaxAge is how long an HTTP cache may serve counts. 0 forbids caching.
	HTTPMaxAge time.Duration
	// LoadTimeout bounds each read of counts for the open streams or for a list.
	LoadTimeout time.Duration
	// WatchStreams and WatchStreamsPerClient limit the open WatchCounts calls. Defaults: 20,000 and 100.
	WatchStreams, WatchStreamsPerClient int
}

// Router writes and reads reactions, at this node or at another node.
type Router interface {
	Set(ctx context.Context, set storage.Set) (storage.Result, error)
	Get(ctx context.Context, video storage.VideoID, user storage.UserID) (storage.State, error)
	// GetMany returns one outcome for each video, in order.
	GetMany(ctx context.Context, user storage.UserID, videos []storage.VideoID) []rpc.Outcome[storage.State]
}

// VideoStates changes the states of videos. When SetVideoState returns, the state applies to the writes of every node.
type VideoStates interface {
	SetVideoState(ctx context.Context, video storage.VideoID, state storage.VideoState) (storage.VideoChange, error)
}

// OwnReader reads a user's reactions from the primary, as sqlstore.Store.GetWithCounts does.
// It also returns the counts of each video whose reaction may have changed after asOf.
type OwnReader func(ctx context.Context, user storage.UserID, keys []storage.Key, asOf []time.Time) ([]storage.Own, error)
