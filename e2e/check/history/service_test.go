package history_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// lie is what a service does wrong.
type lie uint8

const (
	truth            lie = iota
	takesWhileShut       // disabled videos take reactions
	ignoresVersions      // conditions are not looked at
	forgetsKeys          // a repeat under an idempotency key is carried out again
	confusesKeys         // a key's result answers any request
	ignoresTokens        // counts are as old as they are, whatever is asked for
	flattersAges         // cached counts are said to be of this moment
	countsTooLate        // some changes reach the counts only with the next one
	losesLikes           // some acknowledged changes do not stay
	changesWhileShut     // counts of disabled videos go on changing
)

// service is the public API in memory, with counts that are cached for a while.
type service struct {
	likewisev1connect.UnimplementedReactionServiceHandler
	likewisev1connect.UnimplementedAdminServiceHandler
	lie lie

	mu      sync.Mutex
	rows    map[workload.Key]workload.State // guarded by mu
	kept    map[string]answered             // guarded by mu
	shut    map[string]bool                 // guarded by mu
	cached  map[string]*likewisev1.Counts   // guarded by mu
	tallies map[string]workload.Tally       // guarded by mu
	changes int                             // guarded by mu
}

type answered struct {
	request string
	reply   *likewisev1.SetReactionResponse
}

func newService(l lie) *service {
	return &service{
		lie: l, rows: map[workload.Key]workload.State{}, kept: map[string]answered{}, shut: map[string]bool{},
		cached: map[string]*likewisev1.Counts{}, tallies: map[string]workload.Tally{},
	}
}

// serve returns two regions of two nodes, all of the same service.
func (s *service) serve(t *testing.T) []workload.Region {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(likewisev1connect.NewReactionServiceHandler(s))
	mux.Handle(likewisev1connect.NewAdminServiceHandler(s))
	var regions []workload.Region
	for _, name := range []string{"eu", "us"} {
		region := workload.Region{Name: name}
		for range 2 {
			server := httptest.NewServer(mux)
			t.Cleanup(server.Close)
			region.Addrs = append(region.Addrs, server.Listener.Addr().String())
			region.OpsAddrs = region.Addrs
		}
		regions = append(regions, region)
	}
	return regions
}

func refuse(code connect.Code, detail proto.Message) error {
	err := connect.NewError(code, errors.New("refused"))
	if d, detailErr := connect.NewErrorDetail(detail); detailErr == nil {
		err.AddDetail(d)
	}
	return err
}

func (s *service) SetReaction(ctx context.Context, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, _ := connect.CallInfoForHandlerContext(ctx)
	key := workload.Key{Video: req.GetVideoId(), User: strings.TrimPrefix(info.RequestHeader().Get("Authorization"), "Bearer ")}
	name := fmt.Sprint(key, req.GetIdempotencyKey())
	request := fmt.Sprint(req.GetReaction(), req.ExpectedVersion != nil, req.GetExpectedVersion())
	reply, err := s.decide(key, req, name, request)
	if err != nil {
		return nil, err
	}
	reply = proto.CloneOf(reply)
	reply.ConsistencyToken = time.Now().Format(time.RFC3339Nano)
	if s.changes%2 == 0 {
		reply.Counts, reply.CountsIncludeChange = s.count(key.Video), true
	}
	return reply, nil
}

func (s *service) decide(key workload.Key, req *likewisev1.SetReactionRequest, name, request string) (*likewisev1.SetReactionResponse, error) {
	if kept, ok := s.kept[name]; ok && req.GetIdempotencyKey() != "" && s.lie != forgetsKeys {
		if kept.request != request && s.lie != confusesKeys {
			return nil, refuse(connect.CodeAlreadyExists, &likewisev1.IdempotencyKeyReused{})
		}
		return kept.reply, nil
	}
	if s.shut[key.Video] && s.lie != takesWhileShut {
		return nil, refuse(connect.CodeFailedPrecondition, &likewisev1.VideoNotActive{State: likewisev1.VideoState_DISABLED})
	}
	was := s.state(key)
	if expected := req.ExpectedVersion; expected != nil && !meets(was, *expected) && s.lie != ignoresVersions {
		return nil, refuse(connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{Reaction: was.Reaction, Version: was.Version})
	}
	reply := s.apply(key, was, req.GetReaction())
	s.kept[name] = answered{request, reply}
	return reply, nil
}

func meets(was workload.State, expected int64) bool {
	if expected == 0 {
		return was.Reaction == likewisev1.Reaction_NONE
	}
	return was.Version == expected
}

func (s *service) state(key workload.Key) workload.State {
	if row, ok := s.rows[key]; ok {
		return row
	}
	return workload.None()
}

func (s *service) apply(key workload.Key, was workload.State, want likewisev1.Reaction) *likewisev1.SetReactionResponse {
	now := was
	if was.Reaction != want {
		now = workload.State{Reaction: want, Version: was.Version + 1}
		if s.changes++; s.lie != losesLikes || s.changes%10 > 0 {
			s.rows[key] = now
			s.tally(key.Video, was.Reaction, -1)
			s.tally(key.Video, want, 1)
		}
	}
	return &likewisev1.SetReactionResponse{
		Reaction: now.Reaction, Version: now.Version, PreviousReaction: was.Reaction, Changed: was != now,
	}
}

func (s *service) GetReaction(ctx context.Context, req *likewisev1.GetReactionRequest) (*likewisev1.GetReactionResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, _ := connect.CallInfoForHandlerContext(ctx)
	row := s.state(workload.Key{Video: req.GetVideoId(), User: strings.TrimPrefix(info.RequestHeader().Get("Authorization"), "Bearer ")})
	return &likewisev1.GetReactionResponse{Reaction: row.Reaction, Version: row.Version}, nil
}

func (s *service) tally(video string, r likewisev1.Reaction, n int64) {
	t := s.tallies[video]
	switch r {
	case likewisev1.Reaction_LIKE:
		t.Likes += n
	case likewisev1.Reaction_DISLIKE:
		t.Dislikes += n
	}
	s.tallies[video] = t
}

func (s *service) count(video string) *likewisev1.Counts {
	t := s.tallies[video]
	counts := &likewisev1.Counts{AsOf: timestamppb.Now(), Likes: t.Likes, Dislikes: t.Dislikes}
	if s.lie == countsTooLate {
		counts.Likes = max(0, counts.Likes-int64(s.changes%2))
	}
	if s.lie == changesWhileShut && s.shut[video] {
		counts.Likes += int64(s.changes % 2)
	}
	return counts
}

// shown is what is cached, or counted anew if that is not young enough.
func (s *service) shown(video, token string, maxAge time.Duration) *likewisev1.Counts {
	cached, now := s.cached[video], time.Now()
	since := now.Add(-300 * time.Millisecond)
	if maxAge > 0 {
		since = now.Add(-maxAge)
	}
	if wrote, err := time.Parse(time.RFC3339Nano, token); err == nil && wrote.After(since) {
		since = wrote
	}
	if s.lie == ignoresTokens {
		since = now.Add(-time.Hour)
	}
	if cached == nil || !cached.GetAsOf().AsTime().After(since) {
		cached = s.count(video)
		s.cached[video] = cached
	}
	if cached = proto.CloneOf(cached); s.lie == flattersAges {
		cached.AsOf = timestamppb.Now()
	}
	return cached
}

func (s *service) GetCounts(_ context.Context, req *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &likewisev1.GetCountsResponse{
		Counts: s.shown(req.GetVideoId(), req.GetConsistencyToken(), req.GetMaxStaleness().AsDuration()),
	}, nil
}

func (s *service) BatchGetCounts(_ context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := &likewisev1.BatchGetCountsResponse{}
	for _, video := range req.GetVideoIds() {
		counts := s.shown(video, req.GetConsistencyToken(), req.GetMaxStaleness().AsDuration())
		reply.Outcomes = append(reply.Outcomes, &likewisev1.CountsOutcome{
			VideoId: video, Outcome: &likewisev1.CountsOutcome_Counts{Counts: counts},
		})
	}
	return reply, nil
}

func (s *service) SetVideoState(_ context.Context, req *likewisev1.SetVideoStateRequest) (*likewisev1.SetVideoStateResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shut[req.GetVideoId()] = req.GetState() != likewisev1.VideoState_ACTIVE
	return &likewisev1.SetVideoStateResponse{State: req.GetState()}, nil
}
