package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

var errBatchTimeout = fmt.Errorf("%w: the batch took too long", context.DeadlineExceeded)

// BatchGetReactions reads the caller's reactions to many videos from the primary.
func (s *ReactionService) BatchGetReactions(
	ctx context.Context, req *likewisev1.BatchGetReactionsRequest,
) (*likewisev1.BatchGetReactionsResponse, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return nil, err
	}

	itemErrors := s.cfg.Observer.ItemErrors(likewisev1connect.ReactionServiceBatchGetReactionsProcedure)
	defer itemErrors.Report()

	outcomes, err := readBatch(ctx, req.GetVideoIds(),
		func(ctx context.Context, videos []storage.VideoID) []rpc.Outcome[storage.State] {
			return s.cfg.Router.GetMany(ctx, user, videos)
		},
		func(id string, read rpc.Outcome[storage.State]) *likewisev1.ReactionOutcome {
			if failure := itemErrors.Add(ctx, read.Err); failure != nil {
				return &likewisev1.ReactionOutcome{VideoId: id, Outcome: &likewisev1.ReactionOutcome_Error{Error: failure}}
			}
			return &likewisev1.ReactionOutcome{VideoId: id, Outcome: &likewisev1.ReactionOutcome_State{State: stateToProto(read.Value)}}
		})
	return &likewisev1.BatchGetReactionsResponse{Outcomes: outcomes}, err
}

// BatchGetCounts is GetCounts for many videos. One database read loads all counts that the cache lacks.
func (s *ReactionService) BatchGetCounts(
	ctx context.Context, req *likewisev1.BatchGetCountsRequest,
) (*likewisev1.BatchGetCountsResponse, error) {
	freshness, err := freshnessOf(req)
	if err != nil {
		return nil, err
	}

	itemErrors := s.cfg.Observer.ItemErrors(likewisev1connect.ReactionServiceBatchGetCountsProcedure)
	defer itemErrors.Report()

	v := s.visibilityFor(ctx)
	if req.GetOwnReaction() {
		outcomes, err := s.batchWithOwnReaction(ctx, req, freshness, v, itemErrors)
		return &likewisev1.BatchGetCountsResponse{Outcomes: outcomes, DislikeMode: s.cfg.Dislikes}, err
	}

	outcomes, err := readBatch(ctx, req.GetVideoIds(),
		func(ctx context.Context, videos []storage.VideoID) []countcache.Result {
			return s.cfg.Counts.GetMany(ctx, videos, limitLoads(ctx, freshness))
		},
		func(id string, read countcache.Result) *likewisev1.CountsOutcome {
			if failure := itemErrors.Add(ctx, read.Err); failure != nil {
				return failedCounts(id, failure)
			}
			return countsOutcome(id, read.Counts, v)
		})
	if err != nil {
		return nil, err
	}

	if header, ok := s.cacheableResponse(ctx, freshness, v); ok {
		if counts, complete := countsOf(outcomes); complete {
			s.allowHTTPCaching(header, counts...)
		}
	}
	return &likewisev1.BatchGetCountsResponse{Outcomes: outcomes, DislikeMode: s.cfg.Dislikes}, nil
}

func (s *ReactionService) batchWithOwnReaction(
	ctx context.Context, req *likewisev1.BatchGetCountsRequest, freshness countcache.Freshness, v visibility, itemErrors *rpc.ItemErrors,
) ([]*likewisev1.CountsOutcome, error) {
	return readBatch(ctx, req.GetVideoIds(),
		func(ctx context.Context, videos []storage.VideoID) []ownOutcome {
			return s.countsWithOwnReaction(ctx, req, videos, freshness)
		},
		func(id string, read ownOutcome) *likewisev1.CountsOutcome {
			if failure := itemErrors.Add(ctx, read.Err); failure != nil {
				return failedCounts(id, failure)
			}

			outcome := countsOutcome(id, read.Counts, v)
			outcome.OwnReaction = stateToProto(read.own)
			outcome.CountsMayLackOwnReaction = read.mayLackOwn
			return outcome
		})
}

// countsOf extracts the counts from the items of a batch reply. The element for a deleted video is nil. If an item has
// any error other than "not found", countsOf returns nil and false.
func countsOf(outcomes []*likewisev1.CountsOutcome) (counts []*likewisev1.Counts, complete bool) {
	counts = make([]*likewisev1.Counts, len(outcomes))
	for i, item := range outcomes {
		counts[i] = item.GetCounts()
		if counts[i] == nil && item.GetError().GetCode() != connect.CodeNotFound.String() {
			return nil, false
		}
	}
	return counts, true
}

// readBatch calls read once with the distinct ids, and uses toItem to build one reply item for each id, in order. If the
// read of a video times out, only that video's items hold an error. readBatch itself fails only if ctx has already
// ended, or if the client cancels the call.
func readBatch[Result, Item any](
	ctx context.Context, ids []string,
	read func(context.Context, []storage.VideoID) []Result,
	toItem func(id string, result Result) *Item,
) ([]*Item, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	readCtx, cancel := reserveReplyTime(ctx)
	defer cancel()

	videos, indexes := distinct(ids)
	results := read(readCtx, videos)
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, context.Cause(ctx)
	}

	items := make([]*Item, len(ids))
	for i, id := range ids {
		items[i] = toItem(id, results[indexes[i]])
	}
	return items, nil
}

// distinct removes duplicates from ids. For each i, videos[indexes[i]] is ids[i].
func distinct(ids []string) (videos []storage.VideoID, indexes []int) {
	indexOf := make(map[string]int, len(ids))
	videos = make([]storage.VideoID, 0, len(ids))
	indexes = make([]int, len(ids))

	for i, id := range ids {
		index, ok := indexOf[id]
		if !ok {
			index = len(videos)
			indexOf[id] = index
			videos = append(videos, storage.VideoID(id))
		}
		indexes[i] = index
	}
	return videos, indexes
}

// reserveReplyTime returns a context for a batch read, with a deadline slightly earlier than the deadline of ctx. If the
// read times out, the node can still send the partial results before the client's deadline.
func reserveReplyTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}

	reserve := max(0, min(rpc.NetworkReserve, time.Until(deadline)/5))
	return context.WithDeadlineCause(ctx, deadline.Add(-reserve), errBatchTimeout)
}
