package regions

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

// outcome holds the value or the error of one item of a batch.
type outcome[T any] struct {
	got T
	err error
}

// BatchGetReactions reads the caller's reactions to many videos.
func (s *reactionService) BatchGetReactions(ctx context.Context, req *likewisev1.BatchGetReactionsRequest) (*likewisev1.BatchGetReactionsResponse, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return nil, err
	}
	outcomes, err := batch(ctx, s.observer.ItemErrors(likewisev1connect.ReactionServiceBatchGetReactionsProcedure), req.GetVideoIds(),
		func(ctx context.Context, videos []storage.VideoID) []outcome[storage.State] {
			return s.router.getMany(ctx, user, videos)
		}, reactionOutcomeToProto)
	return &likewisev1.BatchGetReactionsResponse{Outcomes: outcomes}, err
}

// BatchGetCounts answers the counts of many videos from this node's cache, and
// the rest by one read of the follower of its region, or of the writer's side.
func (s *reactionService) BatchGetCounts(ctx context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	b, err := freshnessOf(req)
	if err != nil {
		return nil, err
	}
	ends := s.observer.ItemErrors(likewisev1connect.ReactionServiceBatchGetCountsProcedure)
	if req.GetOwnReaction() {
		outcomes, err := batch(ctx, ends, req.GetVideoIds(),
			func(ctx context.Context, videos []storage.VideoID) []countsWithOwn {
				return s.getWithOwn(ctx, videos, b)
			}, ownOutcomeToProto)
		return &likewisev1.BatchGetCountsResponse{Outcomes: outcomes}, err
	}
	outcomes, err := batch(ctx, ends, req.GetVideoIds(),
		func(ctx context.Context, videos []storage.VideoID) []outcome[countcache.Counts] {
			outcomes := make([]outcome[countcache.Counts], len(videos))
			for i, result := range s.counts.GetMany(ctx, videos, b) {
				outcomes[i] = outcome[countcache.Counts]{result.Counts, result.Err}
			}
			return outcomes
		}, countsOutcomeToProto)
	if counts, complete := countsOf(outcomes); complete && err == nil {
		s.allowCaching(ctx, b, counts...)
	}
	return &likewisev1.BatchGetCountsResponse{Outcomes: outcomes}, err
}

func ownOutcomeToProto(id string, read *likewisev1.GetCountsResponse, failed *likewisev1.ItemError) *likewisev1.CountsOutcome {
	if failed != nil {
		return countsOutcomeToProto(id, countcache.Counts{}, failed)
	}
	return &likewisev1.CountsOutcome{VideoId: id, Outcome: &likewisev1.CountsOutcome_Counts{Counts: read.GetCounts()}, OwnReaction: read.GetOwnReaction()}
}

// countsOf returns the counts of each outcome, or nil for a deleted video. Any other
// error makes the batch incomplete.
func countsOf(outcomes []*likewisev1.CountsOutcome) (counts []*likewisev1.Counts, complete bool) {
	counts = make([]*likewisev1.Counts, len(outcomes))
	for i, item := range outcomes {
		if counts[i] = item.GetCounts(); counts[i] == nil && item.GetError().GetCode() != connect.CodeNotFound.String() {
			return nil, false
		}
	}
	return counts, true
}

// batch reads each video once and answers each id, in order. What cannot be read
// in time is an error of its own item; only a caller who has gone fails all.
func batch[T, Outcome any](
	ctx context.Context, ends *rpc.ItemErrors, ids []string,
	read func(context.Context, []storage.VideoID) []outcome[T],
	words func(string, T, *likewisev1.ItemError) *Outcome,
) ([]*Outcome, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	limited, cancel := answerTime(ctx)
	defer cancel()
	videos, at := distinct(ids)
	outcomes := read(limited, videos)
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, context.Cause(ctx)
	}
	answers := make([]*Outcome, len(ids))
	for i, id := range ids {
		became := outcomes[at[i]]
		answers[i] = words(id, became.got, ends.Add(ctx, became.err))
	}
	ends.Report()
	return answers, nil
}

// distinct returns each video once, and for each id which of them it is.
func distinct(ids []string) (videos []storage.VideoID, at []int) {
	known := make(map[string]int, len(ids))
	at = make([]int, len(ids))
	for i, id := range ids {
		place, ok := known[id]
		if !ok {
			place = len(videos)
			known[id] = place
			videos = append(videos, storage.VideoID(id))
		}
		at[i] = place
	}
	return videos, at
}

var errBatchTimeout = fmt.Errorf("%w: the batch took too long", context.DeadlineExceeded)

// answerTime returns a context that ends before the call does, so that time is
// left to bring the caller what was read until then.
func answerTime(ctx context.Context) (context.Context, context.CancelFunc) {
	const most = 250 * time.Millisecond
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	spare := max(0, min(most, time.Until(deadline)/5))
	return context.WithDeadlineCause(ctx, deadline.Add(-spare), errBatchTimeout)
}
