package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

const (
	readBackClient      = -1 // Op.Client of the Gets that ReadBack returns
	readBackConcurrency = 32
	readBackTimeout     = time.Minute // limits the retries of one batch
)

// ReadBack reads the current reaction of each key, and returns one successful Get for each key.
// The Gets have times on the history's clock, but ReadBack does not add them to the history.
func (h *History) ReadBack(ctx context.Context, nodes verify.Nodes, token TokenFunc, keys []Key) ([]Op, error) {
	videosOf := map[storage.UserID][]string{}
	for _, key := range keys {
		videosOf[key.User] = append(videosOf[key.User], string(key.Video))
	}

	var mu sync.Mutex
	var gets []Op
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readBackConcurrency)
	for user, videos := range videosOf {
		for batch := range slices.Chunk(videos, maxBatch) {
			g.Go(func() error {
				ops, err := h.readBatch(ctx, nodes, token, user, batch)

				mu.Lock()
				defer mu.Unlock()
				gets = append(gets, ops...)
				return err
			})
		}
	}

	err := g.Wait()
	return gets, err
}

// readBatch reads one user's reactions to videos. It tries the nodes repeatedly, because the cluster may still be recovering from a fault.
func (h *History) readBatch(ctx context.Context, nodes verify.Nodes, token TokenFunc, user storage.UserID, videos []string) ([]Op, error) {
	bearer, err := token(string(user))
	if err != nil {
		return nil, fmt.Errorf("minting a token for %q: %w", user, err)
	}

	ctx, cancel := context.WithTimeout(ctx, readBackTimeout)
	defer cancel()

	names := slices.Collect(maps.Keys(nodes)) // the random order of a map spreads the batches over the nodes
	for i := 0; ; i++ {
		get := Op{Kind: Get, Client: readBackClient, Node: names[i%len(names)], Call: h.Now(), Attempts: i + 1}
		reply, err := nodes[get.Node].BatchGetReactions(verify.WithToken(ctx, bearer), &likewisev1.BatchGetReactionsRequest{VideoIds: videos})
		get.Return = h.Now()

		var gets []Op
		for _, item := range reply.GetOutcomes() {
			if item.GetState() == nil {
				err = fmt.Errorf("video %s: %s", item.GetVideoId(), item.GetError().GetMessage())
			}
			get.Key = Key{storage.VideoID(item.GetVideoId()), user}
			get.Result = resultOf(item.GetState())
			gets = append(gets, get)
		}
		if err == nil {
			return gets, nil
		}

		if !storage.Sleep(ctx, defaultBackoff) {
			return nil, fmt.Errorf("reading back the reactions of %q from %s: %w", user, get.Node, err)
		}
	}
}
