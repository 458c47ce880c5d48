package api

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/watch"
	"likewise/regions/limits"
	"likewise/storage"
)

var (
	errBadAction    = &rpc.InvalidError{Field: "action", Message: "must be like, dislike or none"}
	errUnknownVideo = &rpc.InvalidError{Field: "video_id", Message: "is not an id of this site: it does not match the node's --video-ids"}
)

// ReactionService implements likewise.v1.ReactionService. It is safe for concurrent use.
type ReactionService struct {
	cfg          Config
	isKnownVideo func(storage.VideoID) bool
	route        limits.SetFunc // Router.Set, with a bound on visitors' writes
	// hubs send updated counts to streams. Streams that must not see dislikes have their own hub, so a dislike
	// causes no event in these streams.
	hubs map[visibility]*watch.Hub
}

// NewReactionService returns a ReactionService, and registers its metrics. Its streams get updates only while Run runs.
func NewReactionService(cfg Config) *ReactionService {
	s := &ReactionService{cfg: cfg, isKnownVideo: cfg.videoMatcher()}
	s.route = limits.ShareWrites(visitorWrites, cfg.Router.Set)
	s.addHubs()
	return s
}

// SetReaction sets the caller's reaction to a video.
func (s *ReactionService) SetReaction(ctx context.Context, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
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

// DeleteReaction sets the caller's reaction to NONE.
func (s *ReactionService) DeleteReaction(
	ctx context.Context, req *likewisev1.DeleteReactionRequest,
) (*likewisev1.DeleteReactionResponse, error) {
	resp, err := s.write(ctx, storage.Set{
		Video:           storage.VideoID(req.GetVideoId()),
		Desired:         storage.None,
		ExpectedVersion: req.ExpectedVersion,
		IdempotencyKey:  req.GetIdempotencyKey(),
	})
	if err != nil {
		return nil, err
	}
	return toDeleteResponse(resp), nil
}

// CastVote is SetReaction with other field names, and with the reaction as a lowercase word.
func (s *ReactionService) CastVote(ctx context.Context, req *likewisev1.CastVoteRequest) (*likewisev1.CastVoteResponse, error) {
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
	return toVoteResponse(resp), nil
}

// write implements SetReaction, DeleteReaction and CastVote. It loads the counts concurrently
// with the write. If that load fails, the write still succeeds, and its reply has no counts.
func (s *ReactionService) write(ctx context.Context, set storage.Set) (*likewisev1.SetReactionResponse, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return nil, err
	}
	if set.Desired == storage.Dislike && s.cfg.Dislikes == likewisev1.DislikeMode_DISLIKES_OFF {
		return nil, errDislikesOff
	}

	set.User = user
	set.Slot = rpc.SlotOf(set.Video, user)
	set, err = withPreconditions(ctx, set)
	if err != nil {
		return nil, err
	}

	if !s.isKnownVideo(set.Video) {
		if set.Desired != storage.None {
			return nil, errUnknownVideo
		}
		// An undo must pass, because the reaction may be imported, or older than Config.VideoIDs. Without an
		// idempotency key, the undo stores nothing unless the reaction exists.
		set.IdempotencyKey = ""
	}

	cache := s.cfg.Counts
	network := visitorNetwork(ctx, s.cfg.TrustedProxies)
	withCounts := cache.Has(set.Video) || s.cfg.Limiter.AllowCacheMiss(cmp.Or(network, userClient(user)))
	if withCounts {
		cache.Prefetch(set.Video)
	}

	result, err := s.cfg.Limiter.Receive(ctx, network, set, s.route)
	if err != nil {
		return nil, err
	}

	setETag(ctx, result.Version)
	resp := &likewisev1.SetReactionResponse{
		Reaction:         rpc.ReactionToProto(result.Reaction),
		Version:          result.Version,
		PreviousReaction: rpc.ReactionToProto(result.Previous),
		Changed:          result.Changed,
		ConsistencyToken: FormatConsistencyToken(result.CommittedAt),
		CommittedAt:      timestamppb.New(result.CommittedAt),
	}

	if !withCounts {
		cache.ApplyWrite(set.Video, result)
		return resp, nil
	}

	counts, ok := cache.AfterWrite(ctx, set.Video, result)
	if ok {
		resp.Counts = countsToProto(counts, s.visibilityFor(ctx))
		resp.CountsIncludeChange = true
	}
	return resp, nil
}

// GetReaction reads the caller's reaction to a video from the primary.
func (s *ReactionService) GetReaction(ctx context.Context, req *likewisev1.GetReactionRequest) (*likewisev1.GetReactionResponse, error) {
	user, err := auth.UserFrom(ctx)
	if err != nil {
		return nil, err
	}

	state, err := s.cfg.Router.Get(ctx, storage.VideoID(req.GetVideoId()), user)
	if err != nil {
		return nil, err
	}

	setETag(ctx, state.Version)
	return &likewisev1.GetReactionResponse{Reaction: rpc.ReactionToProto(state.Reaction), Version: state.Version}, nil
}

func reactionFromAction(action string) (storage.Reaction, error) {
	switch action {
	case "none":
		return storage.None, nil
	case "like":
		return storage.Like, nil
	case "dislike":
		return storage.Dislike, nil
	default:
		return storage.None, errBadAction
	}
}

func toDeleteResponse(r *likewisev1.SetReactionResponse) *likewisev1.DeleteReactionResponse {
	return &likewisev1.DeleteReactionResponse{
		Reaction:            r.GetReaction(),
		Version:             r.GetVersion(),
		PreviousReaction:    r.GetPreviousReaction(),
		Changed:             r.GetChanged(),
		ConsistencyToken:    r.GetConsistencyToken(),
		CommittedAt:         r.GetCommittedAt(),
		Counts:              r.GetCounts(),
		CountsIncludeChange: r.GetCountsIncludeChange(),
	}
}

func toVoteResponse(r *likewisev1.SetReactionResponse) *likewisev1.CastVoteResponse {
	return &likewisev1.CastVoteResponse{
		Reaction:            r.GetReaction(),
		Version:             r.GetVersion(),
		PreviousReaction:    r.GetPreviousReaction(),
		Changed:             r.GetChanged(),
		ConsistencyToken:    r.GetConsistencyToken(),
		CommittedAt:         r.GetCommittedAt(),
		Counts:              r.GetCounts(),
		CountsIncludeChange: r.GetCountsIncludeChange(),
	}
}
