package verify

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/protojson"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is a database and a node in one.
type site struct {
	likewisev1connect.UnimplementedReactionServiceHandler

	mu       sync.Mutex
	recounts map[storage.VideoID]storage.Recount // guarded by mu
	shown    map[storage.VideoID]storage.Tally   // guarded by mu
	// writes, if not 0, is how many looks at a video a like comes between.
	writes  int             // guarded by mu
	deleted storage.VideoID // guarded by mu
}

func (s *site) Recount(_ context.Context, video storage.VideoID) (storage.Recount, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.recounts[video], nil
}

func (s *site) Videos(_ context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	var page []storage.VideoID
	for _, video := range []storage.VideoID{"a", "b", "c"} {
		if video > after && len(page) < min(limit, 2) {
			page = append(page, video)
		}
	}
	return page, nil
}

func (*site) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (s *site) BatchGetCounts(_ context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var outcomes []string
	for _, id := range req.GetVideoIds() {
		video := storage.VideoID(id)
		if s.writes > 0 {
			s.writes--
			r := s.recounts[video]
			r.Rows.Likes++
			r.Stored.Likes++
			s.recounts[video], s.shown[video] = r, r.Rows
		}
		outcome := fmt.Sprintf(`{"counts":{"likes":%d,"dislikes":%d}}`, s.shown[video].Likes, s.shown[video].Dislikes)
		if video == s.deleted {
			outcome = `{"error":{"code":"not_found"}}`
		}
		outcomes = append(outcomes, outcome)
	}
	reply := &likewisev1.BatchGetCountsResponse{}
	return reply, protojson.Unmarshal([]byte(`{"outcomes":[`+strings.Join(outcomes, ",")+`]}`), reply)
}

func setup(t *testing.T) (*site, Verifier) {
	t.Helper()
	same := storage.Tally{Likes: 3, Dislikes: 1}
	s := &site{
		recounts: make(map[storage.VideoID]storage.Recount),
		shown:    make(map[storage.VideoID]storage.Tally),
	}
	for _, video := range []storage.VideoID{"a", "b", "c"} {
		s.recounts[video], s.shown[video] = storage.Recount{Stored: same, Rows: same}, same
	}
	mux := http.NewServeMux()
	mux.Handle(likewisev1connect.NewReactionServiceHandler(s))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return s, Verifier{Store: s, Nodes: Nodes{"eu-1": likewisev1connect.NewReactionServiceClient(server.Client(), server.URL)}}
}

func TestVerifier(t *testing.T) { // R51
	t.Parallel()

	t.Run("finds nothing where all are equal, over all pages", func(t *testing.T) {
		t.Parallel()
		_, a := setup(t)
		var progress []int
		report, err := a.All(t.Context(), func(n int) { progress = append(progress, n) })
		require.NoError(t, err)
		require.Equal(t, Report{Checked: 3}, report)
		require.Equal(t, []int{2, 3}, progress)
	})

	t.Run("finds a node that shows something else", func(t *testing.T) {
		t.Parallel()
		s, a := setup(t)
		s.shown["b"] = storage.Tally{Likes: 4, Dislikes: 1}
		report, err := a.All(t.Context(), func(int) {})
		require.NoError(t, err)
		require.Len(t, report.Wrong(), 1)
		require.EqualValues(t, "b", report.Wrong()[0].Video)
		require.EqualValues(t, 1, report.Wrong()[0].Drift())
	})

	t.Run("finds a stored count that is not the recount, even if it is shown", func(t *testing.T) {
		t.Parallel()
		s, a := setup(t)
		s.recounts["c"] = storage.Recount{Stored: storage.Tally{Likes: 3, Dislikes: 1}, Rows: storage.Tally{Likes: 2, Dislikes: 1}}
		report, err := a.Videos(t.Context(), []storage.VideoID{"a", "c"})
		require.NoError(t, err)
		require.Len(t, report.Wrong(), 1)
		require.Len(t, report.Rows, 2, "videos asked for by name are listed, right or not")
	})

	t.Run("looks again while a video changes", func(t *testing.T) {
		t.Parallel()
		s, a := setup(t)
		s.writes = attempts - 1
		report, err := a.Videos(t.Context(), []storage.VideoID{"a"})
		require.NoError(t, err)
		require.Empty(t, report.Wrong())
		require.Zero(t, report.Changing())
	})

	t.Run("does not call a video wrong that changes all the time", func(t *testing.T) {
		t.Parallel()
		s, a := setup(t)
		s.writes = 1000
		report, err := a.Videos(t.Context(), []storage.VideoID{"a"})
		require.NoError(t, err)
		require.Empty(t, report.Wrong())
		require.Equal(t, 1, report.Changing())
	})

	t.Run("compares what is stored of a deleted video, of which nothing is shown", func(t *testing.T) {
		t.Parallel()
		s, a := setup(t)
		s.deleted = "b"
		report, err := a.Videos(t.Context(), []storage.VideoID{"b"})
		require.NoError(t, err)
		require.Empty(t, report.Wrong())
		require.True(t, report.Rows[0].Deleted)
		require.Empty(t, report.Rows[0].Shown)

		s.recounts["b"] = storage.Recount{Stored: storage.Tally{Likes: 3}, Rows: storage.Tally{Likes: 2}}
		report, err = a.All(t.Context(), func(int) {})
		require.NoError(t, err)
		require.Len(t, report.Wrong(), 1)
	})

	t.Run("names the node that does not answer", func(t *testing.T) {
		t.Parallel()
		s, _ := setup(t)
		transport := &http.Transport{}
		t.Cleanup(transport.CloseIdleConnections)
		a := Verifier{Store: s, Nodes: Nodes{"us-2": likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://127.0.0.1:1")}}
		_, err := a.Videos(t.Context(), []storage.VideoID{"a"})
		require.ErrorContains(t, err, "us-2")
	})
}
