package regions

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
	"likewise/regions/userdata"
	"likewise/storage"
	"likewise/storage/reconcile"
)

// AuditLogger is the name of the logger that records administration. Deps.Log must
// not sample its lines.
const AuditLogger = "audit"

// videoStates brings videos to a state, in force at every node when it returns.
type videoStates interface {
	SetVideoState(context.Context, storage.VideoID, storage.VideoState) (storage.VideoChange, error)
}

// adminService is likewise.v1.AdminService. Who may call it is decided before.
type adminService struct {
	userdata.Service
	store      videoStates
	reconciler reconcile.Reconciler
	counts     *countcache.Cache
	log        *zap.Logger
}

// SetVideoState brings a video to a state, within the call's deadline. The log
// keeps who did so, also where it is not sure that it was done.
func (s *adminService) SetVideoState(ctx context.Context, req *likewisev1.SetVideoStateRequest) (*likewisev1.SetVideoStateResponse, error) {
	state, err := rpc.VideoStateFromProto(req.GetState())
	if err == nil {
		err = unconditional(ctx)
	}
	if err != nil {
		return nil, err
	}
	video := storage.VideoID(req.GetVideoId())
	change, err := s.store.SetVideoState(ctx, video, state)
	who, _ := auth.CallerFrom(ctx)
	log := s.log.Named(AuditLogger).With(
		zap.String("video_id", string(video)),
		zap.String("subject", who.Subject),
		zap.Stringer("state", req.GetState()))
	if err != nil {
		log.Info("video state is unsettled")
		return nil, err
	}
	s.counts.Invalidate(video, change.CommittedAt)
	log.Info("video state was set", zap.Bool("changed", change.Changed), zap.Int64("generation", change.Generation))
	return videoChangeToProto(change), nil
}

var errNoReconciler = &auth.PermissionDeniedError{Message: "this server cannot verify counts"}

// VerifyVideo compares a video's stored counts with a recount.
func (s *adminService) VerifyVideo(ctx context.Context, req *likewisev1.VerifyVideoRequest) (*likewisev1.VerifyVideoResponse, error) {
	if s.reconciler.Store == nil {
		return nil, errNoReconciler
	}
	report, err := s.reconciler.Measure(ctx, storage.VideoID(req.GetVideoId()))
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
	if shown, err := s.counts.Get(ctx, report.Video, countcache.Freshness{}); err == nil {
		resp.Shown = countsToProto(shown)
	}
	return resp, nil
}

const (
	defaultAuditPage = 100
	// auditPageToken holds the time, the counter slot and the video of a page's last record.
	auditPageToken = "%d.%d.%x" //nolint:gosec // no secret
)

// ListAudits lists the repairs of counts, newest first.
func (s *adminService) ListAudits(ctx context.Context, req *likewisev1.ListAuditsRequest) (*likewisev1.ListAuditsResponse, error) {
	if s.reconciler.Store == nil {
		return nil, errNoReconciler
	}
	after, err := parseAuditPageToken(req.GetPageToken())
	if err != nil {
		return nil, err
	}
	size := cmp.Or(int(req.GetPageSize()), defaultAuditPage)
	audits, err := s.reconciler.Audits(ctx, storage.VideoID(req.GetVideoId()), after, size+1)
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
		return last, &rpc.InvalidError{Field: "page_token", Message: "must be the next_page_token of an earlier reply"}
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
