package api

import (
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/moderation"
)

// countingPrefix starts the continuation tokens of a merge's second pass. An encoded position has no dot.
const countingPrefix = "count."

var errBadContinuation = &rpc.InvalidError{Field: "continuation_token", Message: "must be the continuation_token of the previous reply"}

// MergeUsers does one step of a merge of two users. The audit log omits both ids, because the users may be erased later.
func (s *AdminService) MergeUsers(ctx context.Context, req *likewisev1.MergeUsersRequest) (*likewisev1.MergeUsersResponse, error) {
	oldID, ok := storage.EncodeUserID(req.GetOldUserId())
	if !ok {
		return nil, &rpc.InvalidError{Field: "old_user_id", Message: errBadUserID.Message}
	}
	newID, ok := storage.EncodeUserID(req.GetNewUserId())
	if !ok {
		return nil, &rpc.InvalidError{Field: "new_user_id", Message: errBadUserID.Message}
	}

	s.merging.Lock()
	defer s.merging.Unlock()

	step, next, err := mergeStep(ctx, s.cfg.Audit, "user", s.cfg.Merger.Users, oldID, newID, req.GetContinuationToken())
	return &likewisev1.MergeUsersResponse{Added: step.Added, Removed: step.Removed, Left: step.Left, ContinuationToken: next}, err
}

// MergeVideos does one step of a merge of two videos.
func (s *AdminService) MergeVideos(ctx context.Context, req *likewisev1.MergeVideosRequest) (*likewisev1.MergeVideosResponse, error) {
	oldID := storage.VideoID(req.GetOldVideoId())
	newID := storage.VideoID(req.GetNewVideoId())
	if !s.isKnownVideo(newID) {
		return nil, &rpc.InvalidError{Field: "new_video_id", Message: "must match the pattern of --video-ids"}
	}

	s.merging.Lock()
	defer s.merging.Unlock()

	audit := s.cfg.Audit.With(zap.String("old_video_id", string(oldID)), zap.String("new_video_id", string(newID)))
	step, next, err := mergeStep(ctx, audit, "video", s.cfg.Merger.Videos, oldID, newID, req.GetContinuationToken())
	return &likewisev1.MergeVideosResponse{Added: step.Added, Removed: step.Removed, Left: step.Left, ContinuationToken: next}, err
}

// mergeStep does the step that token names, and returns the token of the next step. kind is "user" or "video".
// It logs the step also after an error, because writes may have committed anyway.
func mergeStep[ID any](
	ctx context.Context, audit *zap.Logger, kind string,
	merge func(context.Context, ID, ID, moderation.MergePosition) (moderation.MergeStep, error),
	oldID, newID ID, token string,
) (step moderation.MergeStep, next string, err error) {
	position, counting := strings.CutPrefix(token, countingPrefix)
	after, ok := decodePosition(position)
	if !ok {
		return step, "", errBadContinuation
	}

	step, err = merge(ctx, oldID, newID, moderation.MergePosition{Counting: counting, After: after})
	if refusal, ok := errors.AsType[*moderation.MergeError](err); ok {
		return step, "", &rpc.InvalidError{Field: refusal.Side + "_" + kind + "_id", Message: refusal.Reason}
	}

	if !counting {
		caller, _ := auth.CallerFrom(ctx)
		audit.Info("merging "+kind+"s", zap.String("subject", caller.Subject),
			zap.Int64("added", step.Added), zap.Int64("removed", step.Removed), zap.Bool("interrupted", err != nil))
	}

	if step.Next.Counting {
		next = countingPrefix
	}
	return step, next + continuationToken("", step.Next.After), err
}
