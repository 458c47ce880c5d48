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

// visitorCommits bounds the visitors' writes in this node's commit queue, from all nodes together. It is half of a
// default batch, and the queue always admits a write that fits the next batch.
const visitorCommits = 256

// limitedStore applies the limits to each write that this node commits.
type limitedStore struct {
	peer.Store
	server *Server
	commit limits.SetFunc
}

func (s limitedStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	if s.server.cfg.Peers == nil { // a single node receives all writes of a user, and limits them on arrival
		return s.commit(ctx, set)
	}
	return s.server.limiter.Decide(ctx, set, s.server.writeShare(), s.commit)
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
