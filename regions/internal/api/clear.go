package api

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/moderation"
	"likewise/storage/sqlstore"
)

// clearsPerStep is the most clears that one step of ListClears examines. On CockroachDB, each clear costs a round trip
// to all regions.
const clearsPerStep = 10

// PreviewClear counts one page of the selected reactions, by video.
func (s *AdminService) PreviewClear(ctx context.Context, req *likewisev1.PreviewClearRequest) (*likewisev1.PreviewClearResponse, error) {
	selection, err := s.selectionFromProto(req.GetSelection())
	if err != nil {
		return nil, err
	}
	after, ok := decodePosition(req.GetContinuationToken())
	if !ok {
		return nil, errBadContinuation
	}

	page, next, err := s.cfg.Clears.Scan(ctx, selection, after)
	if err != nil {
		return nil, err
	}

	byVideo := map[storage.VideoID]int64{}
	for _, e := range page {
		byVideo[e.Video]++
	}

	resp := &likewisev1.PreviewClearResponse{Reactions: int64(len(page)), ContinuationToken: continuationToken("", next)}
	for video, reactions := range byVideo {
		resp.Videos = append(resp.Videos, &likewisev1.AffectedVideo{VideoId: string(video), Reactions: reactions})
	}
	return resp, nil
}

// ClearReactions does one step of a clear. A token is the clear's id, a dot and a position.
func (s *AdminService) ClearReactions(
	ctx context.Context, req *likewisev1.ClearReactionsRequest,
) (*likewisev1.ClearReactionsResponse, error) {
	selection, err := s.selectionFromProto(req.GetSelection())
	if err != nil {
		return nil, err
	}

	// The first step removes nothing. If its reply is lost, no removal belongs to an id that the client does not know.
	if req.GetContinuationToken() == "" {
		start, err := s.cfg.Clears.Store.DB.Now(ctx)
		id := clearID(start)
		return &likewisev1.ClearReactionsResponse{ClearId: id, UndoDeadline: s.undoDeadline(start), ContinuationToken: id + "."}, err
	}

	id, position, _ := strings.Cut(req.GetContinuationToken(), ".")
	start := clearStart(id)
	after, ok := decodePosition(position)
	if !ok {
		return nil, errBadContinuation
	}

	caller, _ := auth.CallerFrom(ctx)
	description, err := protojson.Marshal(&likewisev1.Clear{Selection: req.GetSelection(), Actor: caller.Subject})
	if err != nil {
		return nil, err
	}

	step, err := s.cfg.Clears.Remove(ctx, moderation.Clear{Start: start, Description: string(description)}, selection, after)
	if errors.Is(err, moderation.ErrNoClear) {
		return nil, &rpc.InvalidError{Field: "continuation_token", Message: "has expired: start a new clear"}
	}
	s.auditClear(ctx, "clearing reactions", id, step, err)

	return &likewisev1.ClearReactionsResponse{
		ClearId:           id,
		Removed:           step.Changed,
		Left:              step.Skipped,
		UndoDeadline:      s.undoDeadline(start),
		ContinuationToken: continuationToken(id+".", step.Next),
	}, err
}

// UndoClear does one step of undoing a clear.
func (s *AdminService) UndoClear(ctx context.Context, req *likewisev1.UndoClearRequest) (*likewisev1.UndoClearResponse, error) {
	users, err := userOrAll(req.GetUserId())
	if err != nil {
		return nil, err
	}
	after, ok := decodePosition(req.GetContinuationToken())
	if !ok {
		return nil, errBadContinuation
	}

	step, err := s.cfg.Clears.Undo(ctx, clearStart(req.GetClearId()), users, after)
	if errors.Is(err, moderation.ErrNoClear) {
		return nil, &rpc.InvalidError{Field: "clear_id", Message: "names no stored clear, or the clear is past its deadline"}
	}
	s.auditClear(ctx, "undoing a clear", req.GetClearId(), step, err)

	next := continuationToken("", step.Next)
	return &likewisev1.UndoClearResponse{Restored: step.Changed, Skipped: step.Skipped, ContinuationToken: next}, err
}

// ListClears lists the clears that have records. A token is the id of the step's first clear.
func (s *AdminService) ListClears(ctx context.Context, req *likewisev1.ListClearsRequest) (*likewisev1.ListClearsResponse, error) {
	users, err := userOrAll(req.GetUserId())
	if err != nil {
		return nil, err
	}

	latest := time.Now().AddDate(100, 0, 0)
	if req.GetContinuationToken() != "" {
		latest = clearStart(req.GetContinuationToken())
	}

	clears, err := s.cfg.Clears.List(ctx, users, latest, clearsPerStep+1)
	if err != nil {
		return nil, err
	}

	resp := &likewisev1.ListClearsResponse{}
	if len(clears) > clearsPerStep {
		resp.ContinuationToken = clearID(clears[clearsPerStep].Start)
		clears = clears[:clearsPerStep]
	}

	for _, stored := range clears {
		if stored.Records == 0 {
			continue
		}

		listed := &likewisev1.Clear{}
		if err := protojson.Unmarshal([]byte(stored.Description), listed); err != nil {
			return nil, err
		}
		listed.ClearId = clearID(stored.Start)
		listed.Time = timestamppb.New(stored.Start)
		listed.UndoDeadline = s.undoDeadline(stored.Start)
		listed.Reactions = stored.Records
		resp.Clears = append(resp.Clears, listed)
	}
	return resp, nil
}

// auditClear logs a step, also after an error, because writes may have committed anyway. The log omits the selection,
// because a selected user may be erased later.
func (s *AdminService) auditClear(ctx context.Context, message, id string, step moderation.ClearStep, err error) {
	caller, _ := auth.CallerFrom(ctx)
	s.cfg.Audit.Info(message, zap.String("subject", caller.Subject), zap.String("clear_id", id),
		zap.Int64("changed", step.Changed), zap.Bool("interrupted", err != nil))
}

// selectionFromProto converts a selection that meets the rules of admin.proto.
func (s *AdminService) selectionFromProto(from *likewisev1.Selection) (selection moderation.Selection, err error) {
	switch {
	case from.GetUserId() != "":
		video := storage.VideoID(from.GetVideoId())
		selection.Users, err = userOrAll(from.GetUserId())
		selection.Matches = func(e sqlstore.ListEntry) bool { return video == "" || e.Video == video }

	case from.GetUnmatchedVideos():
		if s.cfg.VideoIDs == "" {
			return selection, &rpc.InvalidError{Field: "unmatched_videos", Message: "needs a pattern of ids: start the node with --video-ids"}
		}
		selection.Matches = func(e sqlstore.ListEntry) bool { return !s.isKnownVideo(e.Video) }

	default:
		prefix, ok := storage.EncodeUserID(from.GetUserPrefix())
		if !ok {
			return selection, &rpc.InvalidError{Field: "user_prefix", Message: errBadUserID.Message}
		}
		selection.Users = moderation.UsersWithPrefix(prefix)
		selection.Matches = func(e sqlstore.ListEntry) bool {
			return !e.UpdatedAt.Before(from.GetStartTime().AsTime()) && e.UpdatedAt.Before(from.GetEndTime().AsTime())
		}
	}
	return selection, err
}

// userOrAll returns the range of one user, or of all users if id is empty.
func userOrAll(id string) (moderation.Users, error) {
	if id == "" {
		return moderation.UsersWithPrefix(""), nil
	}

	user, ok := storage.EncodeUserID(id)
	if !ok {
		return moderation.Users{}, errBadUserID
	}
	return moderation.Users{First: user, Last: user}, nil
}

func (s *AdminService) undoDeadline(start time.Time) *timestamppb.Timestamp {
	return timestamppb.New(start.Add(s.cfg.Clears.Lifetime))
}

func clearID(start time.Time) string { return strconv.FormatInt(start.UnixMicro(), 36) }

// clearStart reverses clearID. For a damaged id, it returns the zero time, which is past every deadline.
func clearStart(id string) time.Time {
	micros, err := strconv.ParseInt(id, 36, 54) // 54 bits reach the year 2255
	if err != nil {
		return time.Time{}
	}
	return time.UnixMicro(micros)
}

// continuationToken returns prefix and the encoded position, or "" for the zero position after the last step.
func continuationToken(prefix string, next sqlstore.ListEntry) string {
	if next.User == "" {
		return ""
	}
	return prefix + encodePosition(next)
}
