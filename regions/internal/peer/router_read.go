package peer

import (
	"context"
	"errors"
	"sync"

	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// Get reads a reaction from the primary database, through a node of the region that serves the
// reaction's slot. It returns a *storage.VideoDeletedError if the video is deleted.
func (r *Router) Get(ctx context.Context, video storage.VideoID, user storage.UserID) (storage.State, error) {
	reactions, err := r.read(ctx, r.deps.Routes.Map(), user, []storage.Key{keyOf(video, user)})
	if err != nil {
		return storage.State{}, err
	}
	return stateOf(reactions[0])
}

// GetMany is Get for several videos, and returns the outcomes in the order of videos. It makes one
// call to each serving region, concurrently. A region that fails affects only its own videos.
func (r *Router) GetMany(ctx context.Context, user storage.UserID, videos []storage.VideoID) []rpc.Outcome[storage.State] {
	routes := r.deps.Routes.Map()
	groups := groupByRegion(routes, user, videos)

	outcomes := make([]rpc.Outcome[storage.State], len(videos))
	readGroup := func(group keyGroup) {
		reactions, err := r.readRecovering(ctx, routes, user, group.keys)
		for i, index := range group.indexes {
			if err != nil {
				outcomes[index].Err = err
				continue
			}
			outcomes[index].Value, outcomes[index].Err = stateOf(reactions[i])
		}
	}

	var remote sync.WaitGroup
	for region, group := range groups {
		if region != r.self.Region {
			remote.Go(func() { readGroup(group) })
		}
	}
	if local, ok := groups[r.self.Region]; ok {
		readGroup(local)
	}

	remote.Wait()
	return outcomes
}

// keyGroup holds the keys of a GetMany call that one region serves.
type keyGroup struct {
	keys    []storage.Key
	indexes []int // the position of each key in the call
}

func groupByRegion(routes *routing.Map, user storage.UserID, videos []storage.VideoID) map[routing.Region]keyGroup {
	groups := make(map[routing.Region]keyGroup)
	for i, video := range videos {
		key := keyOf(video, user)
		region := routes.Serving(routing.Slot(key.Slot)) //nolint:gosec // a slot is below 256
		group := groups[region]
		groups[region] = keyGroup{append(group.keys, key), append(group.indexes, i)}
	}
	return groups
}

// readRecovering calls [Router.read], and turns a panic into an error. Use it in a new goroutine, where a
// panic would end the process.
func (r *Router) readRecovering(
	ctx context.Context, routes *routing.Map, user storage.UserID, keys []storage.Key,
) (_ []storage.VideoReaction, err error) {
	defer rpc.Recover(&err)
	return r.read(ctx, routes, user, keys)
}

// read reads the user's reactions for keys, which must all be served by one region. It chooses the node by the
// slot of the first key; that node can read the other keys too. If a peer fails, read tries the next node, unless
// the peer reported overload.
func (r *Router) read(ctx context.Context, routes *routing.Map, user storage.UserID, keys []storage.Key) ([]storage.VideoReaction, error) {
	slot := routing.Slot(keys[0].Slot) //nolint:gosec // a slot is below 256
	if routes.Serving(slot) == r.self.Region && !r.deps.DatabaseDown() {
		return r.deps.Store.GetMany(ctx, user, keys)
	}

	var lastErr error
	nodes := r.candidates(routes, slot)
	for ctx.Err() == nil {
		node, ok := nodes.next()
		if !ok {
			break
		}
		if node.Name == r.self.Name {
			return r.deps.Store.GetMany(ctx, user, keys)
		}

		reactions, err := r.client.getMany(ctx, node, nodes.routes.Topology(), user, keys)
		if _, overloaded := errors.AsType[*storage.OverloadedError](err); err == nil || overloaded {
			return reactions, err
		}

		nodes.recordFailure(ctx, err)
		lastErr = err
	}

	return nil, noNodeError(ctx, lastErr)
}

func keyOf(video storage.VideoID, user storage.UserID) storage.Key {
	return storage.Key{Slot: rpc.SlotOf(video, user), Video: video}
}

func stateOf(reaction storage.VideoReaction) (storage.State, error) {
	if reaction.Video == storage.VideoDeleted {
		return storage.State{}, &storage.VideoDeletedError{}
	}
	return reaction.State, nil
}
