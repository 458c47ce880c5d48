package regions

import (
	"cmp"
	"context"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/regions/userdata"
	"likewise/storage"
)

// reactionService is likewise.v1.ReactionService.
type reactionService struct {
	userdata.Service
	router   *router
	limiter  *limits.Limiter
	counts   *countcache.Cache
	readOwn  ownReader
	watch    func(context.Context, *likewisev1.WatchCountsRequest, rpc.Stream) error
	observer *rpc.Observer
	// httpMaxAge is how long HTTP caches may serve counts. 0 forbids caching.
	httpMaxAge time.Duration
}

// SetReaction brings the caller's reaction to the desired state.
func (s *reactionService) SetReaction(ctx context.Context, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	desired, err := rpc.ReactionFromProto(req.GetReaction())
	if err != nil {
		return nil, err
	}
	return s.write(ctx, storage.Set{
		Video:           storage.VideoID(req.GetVideoId()),
		Desired:         desired,
		ExpectedVersion: req.ExpectedVersion,
		IdempotencyKey:  req.GetIdempotencyKey(),
	})
}

// DeleteReaction brings the caller's reaction to NONE.
func (s *reactionService) DeleteReaction(ctx context.Context, req *likewisev1.DeleteReactionRequest) (*likewisev1.DeleteReactionResponse, error) {
	resp, err := s.write(ctx, storage.Set{
		Video:           storage.VideoID(req.GetVideoId()),
		Desired:         storage.None,
		ExpectedVersion: req.ExpectedVersion,
		IdempotencyKey:  req.GetIdempotencyKey(),
	})
	if err != nil {
		return nil, err
	}
	return deletionToProto(resp), nil
}

// CastVote brings the caller's reaction to the desired state, in other words.
func (s *reactionService) CastVote(ctx context.Context, req *likewisev1.CastVoteRequest) (*likewisev1.CastVoteResponse, error) {
	desired, err := reactionFromAction(req.GetAction())
	if err != nil {
		return nil, err
	}
	resp, err := s.write(ctx, storage.Set{
		Video:           storage.VideoID(req.GetContentId()),
		Desired:         desired,
		ExpectedVersion: req.ExpectedVersion,
		IdempotencyKey:  req.GetIdempotencyKey(),
	})
	if err != nil {
		return nil, err
	}
	return voteToProto(resp), nil
}

// write implements SetReaction, DeleteReaction and CastVote. It loads the counts concurrently
// with the write. If that load fails, the write still succeeds, and its reply has no counts.
func (s *reactionService) write(ctx context.Context, said storage.Set) (*likewisev1.SetReactionResponse, error) {
	set, err := setOf(ctx, said)
	if err != nil {
		return nil, err
	}
	withCounts := s.counts.Misses(countcache.Freshness{}, string(set.Video)) == 0 || s.limiter.AllowCacheMiss(userClient(set.User))
	if withCounts {
		s.counts.Prefetch(set.Video)
	}
	result, err := s.limiter.Receive(ctx, set, s.router.set)
	if err != nil {
		return nil, err
	}
	answerETag(ctx, result.Version)
	resp := resultToProto(result)
	if !withCounts {
		s.counts.ApplyWrite(set.Video, result)
	} else if counts, ok := s.counts.AfterWrite(ctx, set.Video, result); ok {
		resp.Counts, resp.CountsIncludeChange = countsToProto(counts), true
	}
	return resp, nil
}

// GetReaction reads the caller's reaction from the writer's database.
func (s *reactionService) GetReaction(ctx context.Context, req *likewisev1.GetReactionRequest) (*likewisev1.GetReactionResponse, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return nil, err
	}
	state, err := s.router.get(ctx, storage.VideoID(req.GetVideoId()), user)
	if err != nil {
		return nil, err
	}
	answerETag(ctx, state.Version)
	return &likewisev1.GetReactionResponse{Reaction: rpc.ReactionToProto(state.Reaction), Version: state.Version}, nil
}

// GetCounts answers from this node's cache, the follower of its region, or the
// writer's side.
func (s *reactionService) GetCounts(ctx context.Context, req *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	b, err := freshnessOf(req)
	if err != nil {
		return nil, err
	}
	if req.GetOwnReaction() {
		read := s.getWithOwn(ctx, []storage.VideoID{storage.VideoID(req.GetVideoId())}, b)[0]
		return read.got, read.err
	}
	counts, err := s.counts.Get(ctx, storage.VideoID(req.GetVideoId()), b)
	if err != nil {
		return nil, err
	}
	resp := &likewisev1.GetCountsResponse{Counts: countsToProto(counts)}
	s.allowCaching(ctx, b, resp.GetCounts())
	return resp, nil
}

// WatchCounts streams the newest counts of videos.
func (s *reactionService) WatchCounts(ctx context.Context, req *likewisev1.WatchCountsRequest, stream *connect.ServerStream[likewisev1.WatchCountsResponse]) error {
	return s.watch(ctx, req, stream.Conn())
}

type (
	ownReader     func(ctx context.Context, user storage.UserID, places []storage.Key, asOf []time.Time) ([]storage.Own, error)
	countsWithOwn = outcome[*likewisev1.GetCountsResponse]
)

func noOwnReader(context.Context, storage.UserID, []storage.Key, []time.Time) ([]storage.Own, error) {
	return nil, &rpc.InvalidError{Field: "own_reaction", Message: "is not supported by this server"}
}

// getWithOwn reads counts from the cache, then the caller's reactions from the primary.
// The primary also returns the counts of each video whose cached counts may lack the reaction.
func (s *reactionService) getWithOwn(ctx context.Context, videos []storage.VideoID, b countcache.Freshness) []countsWithOwn {
	who, _ := auth.CallerFrom(ctx)
	cached := s.counts.GetMany(ctx, videos, b)
	places, asOf := make([]storage.Key, len(videos)), make([]time.Time, len(videos))
	for i, video := range videos {
		places[i], asOf[i] = storage.Key{Slot: rpc.SlotOf(video, who.User), Video: video}, cached[i].Counts.AsOf
	}
	own, err := s.readOwn(ctx, who.User, places, asOf)
	results := make([]countsWithOwn, len(videos))
	for i := range results {
		if results[i].err = cmp.Or(cached[i].Err, err); results[i].err != nil {
			continue
		}
		counts := cached[i].Counts
		if fresh := own[i].Counts; fresh != nil {
			counts = countcache.Counts{Likes: fresh.Likes, Dislikes: fresh.Dislikes, AsOf: fresh.AsOf, Source: storage.Primary}
		} else if own[i].Recent {
			results[i].err = &countcache.StaleError{Cause: countcache.ErrProjectionLag}
			continue
		}
		results[i].got = &likewisev1.GetCountsResponse{
			Counts: countsToProto(counts), OwnReaction: &likewisev1.ReactionState{Reaction: rpc.ReactionToProto(own[i].Reaction), Version: own[i].Version},
		}
	}
	return results
}

// allowCaching lets HTTP caches store counts that a GET requested without a maximum age or a token.
func (s *reactionService) allowCaching(ctx context.Context, b countcache.Freshness, counts ...*likewisev1.Counts) {
	if c, ok := rpc.CallFrom(ctx); ok && c.IsGet && s.httpMaxAge > 0 && b == (countcache.Freshness{}) {
		setCacheHeaders(c.Writer.Header(), s.httpMaxAge, counts...)
	}
}

// setOf completes what a request says by what its headers and its token say.
func setOf(ctx context.Context, said storage.Set) (storage.Set, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return storage.Set{}, err
	}
	said.User, said.Slot = user, rpc.SlotOf(said.Video, user)
	said.IdempotencyKey, said.ExpectedVersion, err = conditionsOf(ctx, said.IdempotencyKey, said.ExpectedVersion)
	return said, err
}

// youngRequest says how old counts may be.
type youngRequest interface {
	GetMaxStaleness() *durationpb.Duration
	GetConsistencyToken() string
	GetOwnReaction() bool
}

// freshnessOf says how old counts may be for a caller.
func freshnessOf(req youngRequest) (b countcache.Freshness, err error) {
	if staleness := req.GetMaxStaleness(); staleness != nil {
		b.MaxStaleness, b.Strict = staleness.AsDuration(), true
	}
	if token := req.GetConsistencyToken(); token != "" {
		b.After, err = parseToken(token)
	}
	return b, err
}
