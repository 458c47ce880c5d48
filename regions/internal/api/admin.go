package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/reconcile"
)

// auditPageToken is the fmt format of a page token of ListAudits. The token identifies the page's last audit record by
// three values: its time, its counter slot and its video id.
const auditPageToken = "%d.%d.%x" //nolint:gosec // not a secret

var errNoReconciler = &auth.PermissionDeniedError{Message: "this server cannot verify counts"}

// AdminService implements likewise.v1.AdminService. It is safe for concurrent use.
type AdminService struct{ cfg Config }

// NewAdminService returns an AdminService.
func NewAdminService(cfg Config) *AdminService { return &AdminService{cfg: cfg} }

// SetVideoState sets the state of a video, and records the administrator in the audit log. It also writes that record
// after an error, because the change may have been committed anyway.
func (s *AdminService) SetVideoState(ctx context.Context, req *likewisev1.SetVideoStateRequest) (*likewisev1.SetVideoStateResponse, error) {
	state, err := rpc.VideoStateFromProto(req.GetState())
	if err = cmp.Or(err, rejectPreconditions(ctx)); err != nil {
		return nil, err
	}
	video := storage.VideoID(req.GetVideoId())
	caller, _ := auth.CallerFrom(ctx)
	audit := s.cfg.Audit.With(zap.String("video_id", string(video)), zap.String("subject", caller.Subject), zap.Stringer("state", req.GetState()))

	change, err := s.cfg.VideoStates.SetVideoState(ctx, video, state)
	if err != nil {
		audit.Info("video state may have been set")
		return nil, err
	}
	s.cfg.Counts.Invalidate(video, change.CommittedAt)
	audit.Info("video state was set", zap.Bool("changed", change.Changed), zap.Int64("generation", change.Generation))
	return &likewisev1.SetVideoStateResponse{
		State:         rpc.VideoStateToProto(change.State),
		PreviousState: rpc.VideoStateToProto(change.Previous),
		Changed:       change.Changed,
		Generation:    change.Generation,
	}, nil
}

// VerifyVideo compares a video's stored counts with a recount.
func (s *AdminService) VerifyVideo(ctx context.Context, req *likewisev1.VerifyVideoRequest) (*likewisev1.VerifyVideoResponse, error) {
	if s.cfg.Reconciler.Store == nil {
		return nil, errNoReconciler
	}
	report, err := s.cfg.Reconciler.Measure(ctx, storage.VideoID(req.GetVideoId()))
	if errors.Is(err, reconcile.ErrIncomplete) {
		err = &storage.UnavailableError{RetryAfter: time.Second, Cause: err}
	}
	if err != nil {
		return nil, err
	}
	resp := &likewisev1.VerifyVideoResponse{Stored: tallyToProto(report.Stored), Recount: tallyToProto(report.Recount)}
	for _, drift := range report.Drifts {
		resp.Drifts = append(resp.Drifts, driftToProto(drift))
	}
	if shown, err := s.cfg.Counts.Get(ctx, report.Video, countcache.Freshness{}); err == nil {
		resp.Shown = countsToProto(shown)
	}
	return resp, nil
}

// ListAudits lists the audit records, newest first. Each record describes one repair of a video's wrong counts.
func (s *AdminService) ListAudits(ctx context.Context, req *likewisev1.ListAuditsRequest) (*likewisev1.ListAuditsResponse, error) {
	if s.cfg.Reconciler.Store == nil {
		return nil, errNoReconciler
	}
	after, err := parseAuditPageToken(req.GetPageToken())
	if err != nil {
		return nil, err
	}
	size := cmp.Or(int(req.GetPageSize()), defaultPageSize)
	audits, err := s.cfg.Reconciler.Audits(ctx, storage.VideoID(req.GetVideoId()), after, size+1)
	if err != nil {
		return nil, err
	}
	resp := &likewisev1.ListAuditsResponse{}
	if len(audits) > size {
		last := audits[size-1]
		audits, resp.NextPageToken = audits[:size], fmt.Sprintf(auditPageToken, last.Time.UnixMicro(), last.CounterSlot, last.Video)
	}
	for _, a := range audits {
		resp.Audits = append(resp.Audits, &likewisev1.Audit{VideoId: string(a.Video), Drift: driftToProto(a.Drift), Actor: a.Actor, Time: timestamppb.New(a.Time)})
	}
	return resp, nil
}

func parseAuditPageToken(token string) (last reconcile.Audit, err error) {
	if token == "" {
		return last, nil
	}
	var micros int64
	_, err = fmt.Sscanf(token, auditPageToken, &micros, &last.CounterSlot, &last.Video)
	if err != nil || micros < 0 || !utf8.ValidString(string(last.Video)) || strings.ContainsRune(string(last.Video), 0) {
		return last, errBadPageToken
	}
	last.Time = time.UnixMicro(micros)
	return last, nil
}

func tallyToProto(t storage.Tally) *likewisev1.Tally {
	return &likewisev1.Tally{Likes: t.Likes, Dislikes: t.Dislikes}
}

func driftToProto(d reconcile.Drift) *likewisev1.Drift {
	return &likewisev1.Drift{CounterSlot: int64(d.CounterSlot), Stored: tallyToProto(d.Stored), Recount: tallyToProto(d.Recount), Cause: d.Cause}
}
