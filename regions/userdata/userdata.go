// Package userdata serves the RPCs that list, export and erase a person's data.
// The node's interceptors have authorized and validated each call before.
package userdata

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
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/lists"
)

// DefaultPageSize applies to a list request without a page size. ExportPageSize applies to every export.
const (
	DefaultPageSize = 100
	ExportPageSize  = 1000
)

// Service implements a part of ReactionService and a part of AdminService.
type Service struct {
	Backend Backend
	// Caller returns the user and the claim "sub" of the call's token.
	Caller func(context.Context) (user storage.UserID, subject string)
	// Counts returns one outcome for each video.
	Counts func(context.Context, []storage.VideoID) []*likewisev1.CountsOutcome
	// Audit must not sample or filter: its lines are needed to repeat erasures after a restore.
	Audit *zap.Logger
}

// ListMyReactions lists the caller's reactions, newest first.
func (s Service) ListMyReactions(ctx context.Context, req *likewisev1.ListMyReactionsRequest) (*likewisev1.ListMyReactionsResponse, error) {
	user, _ := s.Caller(ctx)
	reactions, next, err := readPage(req.GetPageToken(), req.GetPageSize(), func(after lists.Entry, limit int) ([]lists.Entry, error) {
		return s.Backend.ByUser(ctx, user, after, limit)
	})
	if position, _ := decodePosition(next); next != "" {
		position.User = "me" // URLs reach the logs of proxies
		next = encodePosition(position)
	}
	if req.GetWithCounts() && len(reactions) > 0 {
		videos := make([]storage.VideoID, len(reactions))
		for i, r := range reactions {
			videos[i] = storage.VideoID(r.GetVideoId())
		}
		for i, outcome := range s.Counts(ctx, videos) {
			reactions[i].Counts = outcome.GetCounts()
		}
	}
	return &likewisev1.ListMyReactionsResponse{Reactions: reactions, NextPageToken: next}, err
}

// ExportMyData returns the caller's reactions in large pages.
func (s Service) ExportMyData(ctx context.Context, req *likewisev1.ExportMyDataRequest) (*likewisev1.ExportMyDataResponse, error) {
	page, err := s.ListMyReactions(ctx, &likewisev1.ListMyReactionsRequest{PageToken: req.GetPageToken(), PageSize: ExportPageSize})
	return &likewisev1.ExportMyDataResponse{Reactions: page.GetReactions(), NextPageToken: page.GetNextPageToken()}, err
}

// ListReactions lists the reactions to a video.
func (s Service) ListReactions(ctx context.Context, req *likewisev1.ListReactionsRequest) (*likewisev1.ListReactionsResponse, error) {
	reactions, next, err := readPage(req.GetPageToken(), req.GetPageSize(), func(after lists.Entry, limit int) ([]lists.Entry, error) {
		return s.Backend.ByVideo(ctx, storage.VideoID(req.GetVideoId()), after, limit)
	})
	return &likewisev1.ListReactionsResponse{Reactions: reactions, NextPageToken: next}, err
}

// EraseMe requests the caller's erasure.
func (s Service) EraseMe(ctx context.Context, _ *likewisev1.EraseMeRequest) (*likewisev1.EraseMeResponse, error) {
	user, _ := s.Caller(ctx)
	cutoff, err := s.erase(ctx, user)
	return &likewisev1.EraseMeResponse{Cutoff: cutoff}, err
}

// EraseUser requests the erasure of any user.
func (s Service) EraseUser(ctx context.Context, req *likewisev1.EraseUserRequest) (*likewisev1.EraseUserResponse, error) {
	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return nil, rpc.NewError(rpc.ProblemInvalid, "user_id must be 1 to 255 bytes")
	}
	cutoff, err := s.erase(ctx, user)
	return &likewisev1.EraseUserResponse{Cutoff: cutoff}, err
}

// erase logs the administrator, but never the erased user.
func (s Service) erase(ctx context.Context, user storage.UserID) (*timestamppb.Timestamp, error) {
	log := s.Audit
	if caller, subject := s.Caller(ctx); caller != user {
		log = log.With(zap.String("subject", subject))
	}
	receipt, err := s.Backend.Erase(ctx, user, func(r erasure.Receipt) { log.Info("erasure requested", zap.Stringer("receipt", r)) })
	return timestamppb.New(receipt.Cutoff), err
}

// readPage reads one entry more than the page holds, so that the last page has no token.
func readPage(token string, size int32, list func(after lists.Entry, limit int) ([]lists.Entry, error)) (page []*likewisev1.ListedReaction, next string, err error) {
	after, ok := decodePosition(token)
	if !ok {
		return nil, "", rpc.NewError(rpc.ProblemInvalid, "page_token must be the next_page_token of an earlier reply")
	}
	limit := cmp.Or(int(size), DefaultPageSize)
	entries, err := list(after, limit+1)
	if len(entries) > limit {
		entries, next = entries[:limit], encodePosition(entries[limit-1])
	}
	for _, e := range entries {
		page = append(page, &likewisev1.ListedReaction{
			VideoId: string(e.Video), UserId: storage.DecodeUserID(e.User), Version: e.Version, UpdatedAt: timestamppb.New(e.UpdatedAt),
			Reaction: likewisev1.Reaction(likewisev1.Reaction_value[e.Reaction.String()]),
		})
	}
	return page, next, err
}

// encodePosition returns a page token. A token selects only a position, never the user or the video of a list.
func encodePosition(e lists.Entry) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendln(nil, e.Slot, e.UpdatedAt.UnixMicro(), e.Video, e.User))
}

func decodePosition(token string) (e lists.Entry, ok bool) {
	if token == "" {
		return e, true
	}
	var micros int64
	text, _ := base64.RawURLEncoding.DecodeString(token) // a damaged token does not encode to itself
	_, err := fmt.Sscan(string(text), &e.Slot, &micros, &e.Video, &e.User)
	e.UpdatedAt = time.UnixMicro(micros)
	return e, err == nil && encodePosition(e) == token && e.Slot >= 0 && e.Slot < storage.Slots && micros >= 0 && !bytes.Contains(text, []byte{0})
}
