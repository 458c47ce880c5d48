package regions

import (
	"context"

	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/peer"
	"likewise/regions/limits"
	"likewise/storage"
)

// Store is the part of sqlstore.Store that every Server needs.
type Store interface {
	peer.Store
	countcache.Store
	api.VideoStates
}

// limitedStore applies the per-user rate limits to each write that this node commits.
type limitedStore struct {
	peer.Store
	limiter *limits.Limiter
	share   func() float64
}

func (s limitedStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	return s.limiter.Decide(ctx, set, s.share(), s.Store.Set)
}

// writeShare estimates the fraction of the cluster's writes that this node commits. The node allows each user that
// fraction of the reaction rate limit.
//
// The estimate is the fraction of slots whose home is this node, but at least 1/n for n ready nodes. The minimum exists
// because a node with few slots must still commit writes in place of unreachable nodes.
func (s *Server) writeShare() float64 {
	routes := s.deps.Routes.Map()
	ready := routes.Route(0) // every slot's route lists all ready nodes
	return max(routes.HomeShare(s.cfg.Node), 1/float64(max(1, len(ready))))
}
