package api

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

var errNoOwnReader = &rpc.InvalidError{Field: "own_reaction", Message: "is not supported by this server"}

// GetCounts returns the counts of a video, as fresh as the request asks. Package countcache decides
// whether they come from the cache, from a follower or from the primary.
func (s *ReactionService) GetCounts(ctx context.Context, req *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	freshness, err := freshnessOf(req)
	if err != nil {
		return nil, err
	}

	video := storage.VideoID(req.GetVideoId())
	v := s.visibilityFor(ctx)

	if req.GetOwnReaction() {
		read := s.countsWithOwnReaction(ctx, req, []storage.VideoID{video}, freshness)[0]
		if read.Err != nil {
			return nil, read.Err
		}
		return &likewisev1.GetCountsResponse{
			Counts:                   countsToProto(read.Counts, v),
			OwnReaction:              stateToProto(read.own),
			CountsMayLackOwnReaction: read.mayLackOwn,
		}, nil
	}

	counts, err := s.cfg.Counts.Get(ctx, video, limitLoads(ctx, freshness))
	if err != nil {
		return nil, err
	}

	resp := &likewisev1.GetCountsResponse{Counts: countsToProto(counts, v)}
	if header, ok := s.cacheableResponse(ctx, freshness, v); ok {
		s.allowHTTPCaching(header, resp.GetCounts())
	}
	return resp, nil
}

// countsRequest is a GetCountsRequest or a BatchGetCountsRequest.
type countsRequest interface {
	GetMaxStaleness() *durationpb.Duration
	GetConsistencyToken() string
	GetOwnReaction() bool
	GetAllowStaleOwnReaction() bool
}

// freshnessOf returns how fresh the counts must be for a request.
func freshnessOf(req countsRequest) (freshness countcache.Freshness, err error) {
	if staleness := req.GetMaxStaleness(); staleness != nil {
		freshness.Strict = true
		freshness.MaxStaleness = staleness.AsDuration()
	}
	if token := req.GetConsistencyToken(); token != "" {
		freshness.After, err = ParseConsistencyToken(token)
	}
	return freshness, err
}

// ownOutcome holds the counts of one video together with the caller's reaction.
type ownOutcome struct {
	countcache.Result
	own        storage.State
	mayLackOwn *bool // nil if the counts include own, so that the reply omits the field
}

// countsWithOwnReaction returns each video's counts together with the caller's reaction. If the cached counts may
// disagree with the reaction, the counts come from the database. If asynchronous counting is too far behind for that, the
// outcome has the cached counts and mayLackOwn. A caller that asked for fresh counts gets an error instead.
func (s *ReactionService) countsWithOwnReaction(
	ctx context.Context, req countsRequest, videos []storage.VideoID, freshness countcache.Freshness,
) []ownOutcome {
	page := storage.Page{AllowStale: req.GetAllowStaleOwnReaction() && !freshness.Strict, Token: freshness.After}
	if page.AllowStale {
		// The reactions include the token's write, and the counts agree with the reactions. So the cache can ignore the token.
		freshness.After = time.Time{}
	}

	cached := s.cfg.Counts.GetMany(ctx, videos, limitLoads(ctx, freshness))
	page.FollowerAfter = s.cfg.Counts.FollowerAfter(freshness)
	own, ownErr := s.readOwn(ctx, page, videos, cached)

	outcomes := make([]ownOutcome, len(videos))
	for i := range outcomes {
		outcome := &outcomes[i]
		outcome.Err = cmp.Or(cached[i].Err, ownErr)
		if outcome.Err != nil {
			continue
		}

		outcome.Counts = cached[i].Counts
		outcome.Counts.AsOf = own[i].AsOf
		outcome.own = own[i].State

		switch fresh := own[i].Counts; {
		case fresh != nil:
			outcome.Counts.Likes = fresh.Likes
			outcome.Counts.Dislikes = fresh.Dislikes
			outcome.Counts.AsOf = fresh.AsOf
			outcome.Counts.Source = own[i].Source
		case own[i].Recent && freshness.HasBound():
			outcome.Err = &countcache.StaleError{Cause: countcache.ErrProjectionLag}
		case own[i].Recent:
			outcome.mayLackOwn = new(true)
		}
	}
	return outcomes
}

// readOwn adds the caller and the videos to page, and reads the page.
func (s *ReactionService) readOwn(
	ctx context.Context, page storage.Page, videos []storage.VideoID, cached []countcache.Result,
) ([]storage.Own, error) {
	if s.cfg.ReadOwn == nil {
		return nil, errNoOwnReader
	}

	caller, _ := auth.CallerFrom(ctx)
	page.User = caller.User
	page.Keys = make([]storage.Key, len(videos))
	page.Cached = make([]storage.CachedTimes, len(videos))
	for i, video := range videos {
		page.Keys[i] = storage.Key{Slot: rpc.SlotOf(video, caller.User), Video: video}
		page.Cached[i] = storage.CachedTimes{AsOf: cached[i].Counts.AsOf, ChangedAt: cached[i].ChangedAt}
	}

	return s.cfg.ReadOwn(ctx, page)
}

// loadCounts returns the counts or an error for each video, for WatchCounts and ListMyReactions.
func (s *ReactionService) loadCounts(ctx context.Context, videos []storage.VideoID, v visibility) []*likewisev1.CountsOutcome {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.LoadTimeout)
	defer cancel()

	outcomes := make([]*likewisev1.CountsOutcome, len(videos))
	for i, read := range s.cfg.Counts.GetMany(ctx, videos, limitLoads(ctx, countcache.Freshness{})) {
		if read.Err != nil {
			outcomes[i] = failedCounts(string(videos[i]), rpc.ToItemError(rpc.ToConnect(read.Err)))
		} else {
			outcomes[i] = countsOutcome(string(videos[i]), read.Counts, v)
		}
	}
	return outcomes
}

// countsOutcome builds the four messages of a video's counts in one allocation, because a page has many videos.
func countsOutcome(id string, counts countcache.Counts, v visibility) *likewisev1.CountsOutcome {
	m := new(struct {
		outcome likewisev1.CountsOutcome
		oneof   likewisev1.CountsOutcome_Counts
		counts  countsMessages
	})

	m.oneof.Counts = m.counts.fill(counts, v)
	m.outcome.VideoId = id
	m.outcome.Outcome = &m.oneof
	return &m.outcome
}

func failedCounts(id string, failure *likewisev1.ItemError) *likewisev1.CountsOutcome {
	return &likewisev1.CountsOutcome{VideoId: id, Outcome: &likewisev1.CountsOutcome_Error{Error: failure}}
}

func countsToProto(counts countcache.Counts, v visibility) *likewisev1.Counts {
	return new(countsMessages).fill(counts, v)
}

func stateToProto(state storage.State) *likewisev1.ReactionState {
	return &likewisev1.ReactionState{Reaction: rpc.ReactionToProto(state.Reaction), Version: state.Version}
}
