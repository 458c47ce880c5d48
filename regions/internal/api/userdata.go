package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqlstore"
)

const (
	defaultPageSize = 100 // for a list request without a page size
	exportPageSize  = 1000
	// positionFormat is the content of a page token: slot, time, video and user. Only a video id can contain spaces.
	positionFormat = "%d %d %q %s"
)

var (
	errBadPageToken = &rpc.InvalidError{Field: "page_token", Message: "must be the next_page_token of an earlier reply"}
	errBadUserID    = &rpc.InvalidError{Field: "user_id", Message: "must be " + storage.UserIDRule}
)

// UserData reads the stored reactions of users. sqlstore.Store implements it.
type UserData interface {
	ListByUser(ctx context.Context, user storage.UserID, after sqlstore.ListEntry, limit int) ([]sqlstore.ListEntry, error)
	ListByVideo(ctx context.Context, video storage.VideoID, after sqlstore.ListEntry, limit int) ([]sqlstore.ListEntry, error)
}

// Eraser undoes all reactions of a user. erasure.Eraser implements it.
type Eraser interface {
	Erase(ctx context.Context, user storage.UserID, log func(erasure.Receipt)) (erasure.Result, error)
}

// ListMyReactions lists the caller's reactions, newest first.
func (s *ReactionService) ListMyReactions(
	ctx context.Context, req *likewisev1.ListMyReactionsRequest,
) (*likewisev1.ListMyReactionsResponse, error) {
	caller, _ := auth.CallerFrom(ctx)
	reactions, next, err := readPage(ctx, s.cfg.UserData.ListByUser, caller.User, req.GetPageToken(), req.GetPageSize())
	if err != nil {
		return nil, err
	}

	if next != "" {
		position, _ := decodePosition(next)
		position.User = "me" // the token must not reveal the user, because proxies log URLs
		next = encodePosition(position)
	}

	if req.GetWithCounts() && len(reactions) > 0 {
		videos := make([]storage.VideoID, len(reactions))
		for i, r := range reactions {
			videos[i] = storage.VideoID(r.GetVideoId())
		}
		for i, outcome := range s.loadCounts(ctx, videos, s.visibilityFor(ctx)) {
			reactions[i].Counts = outcome.GetCounts()
		}
	}

	return &likewisev1.ListMyReactionsResponse{Reactions: reactions, NextPageToken: next}, nil
}

// ExportMyData lists the caller's reactions as ListMyReactions does, but with the fixed page size exportPageSize.
func (s *ReactionService) ExportMyData(ctx context.Context, req *likewisev1.ExportMyDataRequest) (*likewisev1.ExportMyDataResponse, error) {
	page, err := s.ListMyReactions(ctx, &likewisev1.ListMyReactionsRequest{PageToken: req.GetPageToken(), PageSize: exportPageSize})
	return &likewisev1.ExportMyDataResponse{Reactions: page.GetReactions(), NextPageToken: page.GetNextPageToken()}, err
}

// ListReactions lists the reactions to a video. The list names users, so each call is recorded in the audit log.
func (s *AdminService) ListReactions(ctx context.Context, req *likewisev1.ListReactionsRequest) (*likewisev1.ListReactionsResponse, error) {
	caller, _ := auth.CallerFrom(ctx)
	s.cfg.Audit.Info("listing the users of a video", zap.String("video_id", req.GetVideoId()), zap.String("subject", caller.Subject))

	reactions, next, err := readPage(ctx, s.cfg.UserData.ListByVideo, storage.VideoID(req.GetVideoId()), req.GetPageToken(), req.GetPageSize())
	return &likewisev1.ListReactionsResponse{Reactions: reactions, NextPageToken: next}, err
}

// ListUserReactions lists a user's reactions, newest first. The audit log omits the user, who may be erased later.
func (s *AdminService) ListUserReactions(
	ctx context.Context, req *likewisev1.ListUserReactionsRequest,
) (*likewisev1.ListUserReactionsResponse, error) {
	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return nil, errBadUserID
	}

	caller, _ := auth.CallerFrom(ctx)
	s.cfg.Audit.Info("listing the reactions of a user", zap.String("subject", caller.Subject))

	reactions, next, err := readPage(ctx, s.cfg.UserData.ListByUser, user, req.GetPageToken(), req.GetPageSize())
	return &likewisev1.ListUserReactionsResponse{Reactions: reactions, NextPageToken: next}, err
}

// EraseMe undoes the caller's reactions.
func (s *ReactionService) EraseMe(ctx context.Context, _ *likewisev1.EraseMeRequest) (*likewisev1.EraseMeResponse, error) {
	caller, _ := auth.CallerFrom(ctx)
	return erase(ctx, s.cfg.Eraser, s.cfg.Audit, caller.User)
}

// EraseUser lets an administrator undo all reactions of the user that the request names.
func (s *AdminService) EraseUser(ctx context.Context, req *likewisev1.EraseUserRequest) (*likewisev1.EraseUserResponse, error) {
	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return nil, errBadUserID
	}

	erased, err := erase(ctx, s.cfg.Eraser, s.cfg.Audit, user)
	return &likewisev1.EraseUserResponse{
		Cutoff:          erased.GetCutoff(),
		IdRetainedUntil: erased.GetIdRetainedUntil(),
		Warning:         erased.GetWarning(),
	}, err
}

// erase undoes a user's reactions, and records the request in the audit log. If an administrator made
// the request, the log names the administrator. The log never names the erased user.
func erase(ctx context.Context, eraser Eraser, audit *zap.Logger, user storage.UserID) (*likewisev1.EraseMeResponse, error) {
	if caller, _ := auth.CallerFrom(ctx); caller.User != user {
		audit = audit.With(zap.String("subject", caller.Subject))
	}

	result, err := eraser.Erase(ctx, user, func(r erasure.Receipt) { audit.Info("erasure requested", zap.Stringer("receipt", r)) })
	if err != nil {
		return nil, err
	}

	reply := &likewisev1.EraseMeResponse{Cutoff: timestamppb.New(result.Cutoff), Warning: result.Warning}
	if result.RetainedUntil != nil {
		reply.IdRetainedUntil = timestamppb.New(*result.RetainedUntil)
	}
	return reply, nil
}

// readPage returns one page of the reactions of a user or video, and the token of the next page. It reads one extra entry
// to learn whether another page follows. If no page follows, the returned token is empty.
func readPage[ID any](
	ctx context.Context,
	list func(context.Context, ID, sqlstore.ListEntry, int) ([]sqlstore.ListEntry, error),
	id ID, token string, size int32,
) (page []*likewisev1.ListedReaction, next string, err error) {
	after, ok := decodePosition(token)
	if !ok {
		return nil, "", errBadPageToken
	}

	limit := cmp.Or(int(size), defaultPageSize)
	entries, err := list(ctx, id, after, limit+1)
	if err != nil {
		return nil, "", err
	}

	if len(entries) > limit {
		entries = entries[:limit]
		next = encodePosition(entries[limit-1])
	}

	for _, e := range entries {
		page = append(page, &likewisev1.ListedReaction{
			VideoId:   string(e.Video),
			UserId:    storage.DecodeUserID(e.User),
			Reaction:  rpc.ReactionToProto(e.Reaction),
			Version:   e.Version,
			UpdatedAt: timestamppb.New(e.UpdatedAt),
		})
	}
	return page, next, nil
}

// encodePosition returns the page token that continues a list after the entry e. The token only sets where the page
// starts. The request determines whose reactions are listed, so a forged token cannot reveal another user's list.
func encodePosition(e sqlstore.ListEntry) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, positionFormat, e.Slot, e.UpdatedAt.UnixMicro(), e.Video, e.User))
}

func decodePosition(token string) (e sqlstore.ListEntry, ok bool) {
	if token == "" {
		return e, true
	}

	var micros int64
	text, _ := base64.RawURLEncoding.DecodeString(token) // a damaged token fails the comparison below
	_, err := fmt.Sscanf(string(text), positionFormat, &e.Slot, &micros, &e.Video, &e.User)
	e.UpdatedAt = time.UnixMicro(micros)

	intact := err == nil && encodePosition(e) == token && !bytes.Contains(text, []byte{0})
	return e, intact && e.Slot >= 0 && e.Slot < storage.Slots && micros >= 0 && e.Video.Valid()
}
