package workload_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// bug selects a defect of the fake service.
type bug string

const (
	noBug                  bug = ""
	ignoresVideoState      bug = "accepts writes to a disabled video"
	ignoresExpectedVersion bug = "ignores the expected version"
	ignoresIdempotencyKey  bug = "applies a replayed Set again"
	ignoresKeyReuse        bug = "accepts an idempotency key with different arguments"
	ignoresFreshness       bug = "ignores consistency tokens and maximum staleness"
	forgesAsOf             bug = "returns cached counts with the current time as as-of"
	undercounts            bug = "omits a like from the counts"
	losesWrites            bug = "loses acknowledged writes"
	changesDisabledCounts  bug = "changes the counts of a disabled video"
)

const (
	oneWayDelay   = 10 * time.Millisecond
	cacheLifetime = 300 * time.Millisecond
)

// fakeService implements the API in memory, with a count cache. A bearer token is the user's name.
type fakeService struct {
	likewisev1connect.UnimplementedReactionServiceHandler
	likewisev1connect.UnimplementedAdminServiceHandler
	bug bug
	mux *http.ServeMux

	mu       sync.Mutex // held during each request; guards the fields below
	rows     map[workload.Key]row
	records  map[string]idempotencyRecord
	disabled map[string]bool
	totals   map[total]int64
	cache    map[string]*likewisev1.Counts
	changes  int64
}

type (
	row struct {
		reaction likewisev1.Reaction
		version  int64
	}
	total struct {
		video    string
		reaction likewisev1.Reaction
	}
	idempotencyRecord struct {
		request *likewisev1.SetReactionRequest
		reply   *likewisev1.SetReactionResponse
	}
)

func newFakeService(b bug) *fakeService {
	s := &fakeService{
		bug: b, mux: http.NewServeMux(), rows: map[workload.Key]row{}, records: map[string]idempotencyRecord{},
		disabled: map[string]bool{}, totals: map[total]int64{}, cache: map[string]*likewisev1.Counts{},
	}
	s.mux.Handle(likewisev1connect.NewReactionServiceHandler(s))
	s.mux.Handle(likewisev1connect.NewAdminServiceHandler(s))
	return s
}

// RoundTrip serves a request without a socket, so that tests can run in synctest's fake time.
func (s *fakeService) RoundTrip(req *http.Request) (*http.Response, error) {
	if trace := httptrace.ContextClientTrace(req.Context()); trace != nil {
		trace.GotConn(httptrace.GotConnInfo{})
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return nil, err
	}
	// To make runs repeatable, delay each request by a hash of its content. Otherwise several requests would arrive at
	// the same instant of fake time, and Go would schedule them in an unpredictable order.
	jitter := time.Duration(crc32.ChecksumIEEE(fmt.Append(nil, req.Header["Authorization"], body))) % (100 * time.Microsecond)
	storage.Sleep(req.Context(), oneWayDelay+jitter)
	received := req.WithContext(context.WithoutCancel(req.Context()))
	received.Body = io.NopCloser(bytes.NewReader(body))
	recorder := httptest.NewRecorder()
	s.mu.Lock()
	s.mux.ServeHTTP(recorder, received)
	s.mu.Unlock()
	if !storage.Sleep(req.Context(), oneWayDelay) {
		return nil, req.Context().Err()
	}
	return recorder.Result(), nil
}

// load looks up the authenticated user's reaction to the video. It returns the lookup key and the reaction's row.
func (s *fakeService) load(ctx context.Context, video string) (workload.Key, row) {
	info, _ := connect.CallInfoForHandlerContext(ctx)
	user := strings.TrimPrefix(info.RequestHeader().Get("Authorization"), "Bearer ")
	key := workload.Key{Video: storage.VideoID(video), User: storage.UserID(user)}
	if r, ok := s.rows[key]; ok {
		return key, r
	}
	return key, row{reaction: likewisev1.Reaction_NONE}
}

func reject(code connect.Code, message proto.Message) error {
	err := connect.NewError(code, errors.New("rejected"))
	detail, _ := connect.NewErrorDetail(message) // fails only for a message that cannot be marshaled
	err.AddDetail(detail)
	return err
}

func (s *fakeService) SetReaction(ctx context.Context, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	key, old := s.load(ctx, req.GetVideoId())
	recordKey := fmt.Sprint(key, req.GetIdempotencyKey())
	record, replayed := s.records[recordKey]
	replayed = replayed && req.GetIdempotencyKey() != "" && s.bug != ignoresIdempotencyKey
	versionMatches := req.ExpectedVersion == nil || req.GetExpectedVersion() == old.version ||
		req.GetExpectedVersion() == 0 && old.reaction == likewisev1.Reaction_NONE
	switch {
	case replayed && !proto.Equal(record.request, req) && s.bug != ignoresKeyReuse:
		return nil, reject(connect.CodeAlreadyExists, &likewisev1.IdempotencyKeyReused{})
	case replayed:
		record.reply.ConsistencyToken = time.Now().Format(time.RFC3339Nano)
		return record.reply, nil
	case s.disabled[req.GetVideoId()] && s.bug != ignoresVideoState:
		return nil, reject(connect.CodeFailedPrecondition, &likewisev1.VideoNotActive{})
	case !versionMatches && s.bug != ignoresExpectedVersion:
		return nil, reject(connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{Reaction: old.reaction, Version: old.version})
	}
	reply := &likewisev1.SetReactionResponse{
		PreviousReaction: old.reaction, Reaction: req.GetReaction(), Version: old.version, Changed: old.reaction != req.GetReaction(),
		ConsistencyToken: time.Now().Format(time.RFC3339Nano),
	}
	if reply.GetChanged() {
		reply.Version++
		if s.changes++; s.bug != losesWrites || s.changes%10 > 0 {
			s.rows[key] = row{reply.GetReaction(), reply.GetVersion()}
			s.totals[total{req.GetVideoId(), old.reaction}]--
			s.totals[total{req.GetVideoId(), req.GetReaction()}]++
		}
	}
	s.records[recordKey] = idempotencyRecord{req, proto.CloneOf(reply)}
	reply.Counts, reply.CountsIncludeChange = s.currentCounts(req.GetVideoId()), true
	return reply, nil
}

func (s *fakeService) GetReaction(ctx context.Context, req *likewisev1.GetReactionRequest) (*likewisev1.GetReactionResponse, error) {
	_, r := s.load(ctx, req.GetVideoId())
	return &likewisev1.GetReactionResponse{Reaction: r.reaction, Version: r.version}, nil
}

func (s *fakeService) BatchGetReactions(ctx context.Context, req *likewisev1.BatchGetReactionsRequest) (*likewisev1.BatchGetReactionsResponse, error) {
	reply := &likewisev1.BatchGetReactionsResponse{}
	for _, video := range req.GetVideoIds() {
		_, r := s.load(ctx, video)
		state := &likewisev1.ReactionState{Reaction: r.reaction, Version: r.version}
		reply.Outcomes = append(reply.Outcomes, &likewisev1.ReactionOutcome{VideoId: video, Outcome: &likewisev1.ReactionOutcome_State{State: state}})
	}
	return reply, nil
}

func (s *fakeService) currentCounts(video string) *likewisev1.Counts {
	likes := s.totals[total{video, likewisev1.Reaction_LIKE}]
	switch {
	case s.bug == undercounts:
		likes = max(0, likes-1)
	case s.bug == changesDisabledCounts && s.disabled[video]:
		likes += s.changes
	}
	return &likewisev1.Counts{AsOf: timestamppb.Now(), Likes: likes, Dislikes: new(s.totals[total{video, likewisev1.Reaction_DISLIKE}])}
}

// cachedCounts returns a video's cached counts. It refreshes the cache if the token or maxStaleness requires newer counts.
func (s *fakeService) cachedCounts(video, token string, maxStaleness time.Duration) *likewisev1.Counts {
	writtenAt, _ := time.Parse(time.RFC3339Nano, token) // the zero time if there is no token
	asOf := s.cache[video].GetAsOf().AsTime()
	tooStale := !asOf.After(writtenAt) || maxStaleness > 0 && time.Since(asOf) > maxStaleness
	if time.Since(asOf) > cacheLifetime || tooStale && s.bug != ignoresFreshness {
		s.cache[video] = s.currentCounts(video)
	}
	counts := proto.CloneOf(s.cache[video])
	if s.bug == forgesAsOf {
		counts.AsOf = timestamppb.Now()
	}
	return counts
}

func (s *fakeService) GetCounts(_ context.Context, req *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	return &likewisev1.GetCountsResponse{Counts: s.cachedCounts(req.GetVideoId(), req.GetConsistencyToken(), req.GetMaxStaleness().AsDuration())}, nil
}

func (s *fakeService) BatchGetCounts(_ context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	reply := &likewisev1.BatchGetCountsResponse{}
	for _, video := range req.GetVideoIds() {
		counts := s.cachedCounts(video, req.GetConsistencyToken(), req.GetMaxStaleness().AsDuration())
		reply.Outcomes = append(reply.Outcomes, &likewisev1.CountsOutcome{VideoId: video, Outcome: &likewisev1.CountsOutcome_Counts{Counts: counts}})
	}
	return reply, nil
}

func (s *fakeService) SetVideoState(_ context.Context, req *likewisev1.SetVideoStateRequest) (*likewisev1.SetVideoStateResponse, error) {
	s.disabled[req.GetVideoId()] = req.GetState() != likewisev1.VideoState_ACTIVE
	return &likewisev1.SetVideoStateResponse{}, nil
}
