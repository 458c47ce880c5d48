package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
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

// repairPageToken is the fmt format of a page token of ListRepairs. The token identifies the page's last repair by
// three values: its time, its counter slot and its video id.
const repairPageToken = "%d.%d.%x" //nolint:gosec // not a secret

var errNoReconciler = &auth.PermissionDeniedError{Message: "this server cannot verify counts"}

// AdminService implements likewise.v1.AdminService. It is safe for concurrent use.
type AdminService struct {
	cfg          Config
	isKnownVideo func(storage.VideoID) bool

	// merging lets a node run one step of a merge at a time. Concurrent steps from one old id could copy a reaction twice.
	merging sync.Mutex
}

// NewAdminService returns an AdminService.
func NewAdminService(cfg Config) *AdminService {
	return &AdminService{cfg: cfg, isKnownVideo: cfg.videoMatcher()}
}

// SetVideoState sets the state of a video, and records the administrator in the audit log. It also writes that record
// after an error, because the change may have been committed anyway.
func (s *AdminService) SetVideoState(ctx context.Context, req *likewisev1.SetVideoStateRequest) (*likewisev1.SetVideoStateResponse, error) {
	state, err := rpc.VideoStateFromProto(req.GetState())
	if err != nil {
		return nil, err
	}
	if err := rejectPreconditions(ctx); err != nil {
		return nil, err
	}

	video := storage.VideoID(req.GetVideoId())
	caller, _ := auth.CallerFrom(ctx)
	audit := s.cfg.Audit.With(
		zap.String("video_id", string(video)),
		zap.String("subject", caller.Subject),
		zap.Stringer("state", req.GetState()),
	)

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

// ListVideoStates lists the videos that have a stored state. A page token is the id of the page's first video.
func (s *AdminService) ListVideoStates(
	ctx context.Context, req *likewisev1.ListVideoStatesRequest,
) (*likewisev1.ListVideoStatesResponse, error) {
	if req.GetVideoId() != "" {
		return s.oneVideoState(ctx, storage.VideoID(req.GetVideoId()))
	}

	size := cmp.Or(int(req.GetPageSize()), defaultPageSize)
	records, err := s.cfg.VideoStates.ListVideoStates(ctx, storage.VideoID(req.GetPageToken()), size+1)
	if err != nil {
		return nil, err
	}

	resp := &likewisev1.ListVideoStatesResponse{}
	if len(records) > size {
		resp.NextPageToken = string(records[size].Video)
		records = records[:size]
	}

	for _, record := range records {
		resp.Videos = append(resp.Videos, videoToProto(record))
	}
	return resp, nil
}

func (s *AdminService) oneVideoState(ctx context.Context, video storage.VideoID) (*likewisev1.ListVideoStatesResponse, error) {
	records, err := s.cfg.VideoStates.ListVideoStates(ctx, video, 1)
	if err != nil {
		return nil, err
	}

	listed := &likewisev1.ListedVideo{VideoId: string(video), State: likewisev1.VideoState_ACTIVE}
	if len(records) > 0 && records[0].Video == video {
		listed = videoToProto(records[0])
	}
	return &likewisev1.ListVideoStatesResponse{Videos: []*likewisev1.ListedVideo{listed}}, nil
}

func videoToProto(r storage.VideoRecord) *likewisev1.ListedVideo {
	return &likewisev1.ListedVideo{VideoId: string(r.Video), State: rpc.VideoStateToProto(r.State), UpdatedAt: timestamppb.New(r.UpdatedAt)}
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
		resp.Shown = countsToProto(shown, showDislikes)
	}
	return resp, nil
}

// ListRepairs lists the repairs of wrong counts, newest first.
func (s *AdminService) ListRepairs(ctx context.Context, req *likewisev1.ListRepairsRequest) (*likewisev1.ListRepairsResponse, error) {
	if s.cfg.Reconciler.Store == nil {
		return nil, errNoReconciler
	}

	after, err := parseRepairPageToken(req.GetPageToken())
	if err != nil {
		return nil, err
	}

	size := cmp.Or(int(req.GetPageSize()), defaultPageSize)
	repairs, err := s.cfg.Reconciler.Repairs(ctx, storage.VideoID(req.GetVideoId()), after, size+1)
	if err != nil {
		return nil, err
	}

	resp := &likewisev1.ListRepairsResponse{}
	if len(repairs) > size {
		last := repairs[size-1]
		resp.NextPageToken = fmt.Sprintf(repairPageToken, last.Time.UnixMicro(), last.CounterSlot, last.Video)
		repairs = repairs[:size]
	}

	for _, r := range repairs {
		resp.Repairs = append(resp.Repairs, &likewisev1.Repair{
			VideoId: string(r.Video),
			Drift:   driftToProto(r.Drift),
			Actor:   r.Actor,
			Time:    timestamppb.New(r.Time),
		})
	}
	return resp, nil
}

func parseRepairPageToken(token string) (last reconcile.Repair, err error) {
	if token == "" {
		return last, nil
	}

	var micros int64
	_, err = fmt.Sscanf(token, repairPageToken, &micros, &last.CounterSlot, &last.Video)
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
	return &likewisev1.Drift{
		CounterSlot: int64(d.CounterSlot),
		Stored:      tallyToProto(d.Stored),
		Recount:     tallyToProto(d.Recount),
		Cause:       d.Cause,
	}
}
