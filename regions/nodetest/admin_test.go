package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// admin returns a client whose token has the admin scope.
func (n *node) admin(t *testing.T) likewisev1connect.AdminServiceClient {
	t.Helper()
	return likewisev1connect.NewAdminServiceClient(&http.Client{Transport: newTransport(t)}, "http://"+n.opsAddr(),
		connect.WithInterceptors(withHeader("Authorization", "Bearer "+opsToken(t))))
}

func toState(state likewisev1.VideoState) *likewisev1.SetVideoStateRequest {
	return &likewisev1.SetVideoStateRequest{VideoId: "cat", State: state}
}

// R8: a new state applies at once at the node that set it, and can be reverted.
func TestSetVideoStateAppliesAtOnceAndCanBeReverted(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	alice, admin := n.as(t, "alice"), n.admin(t)
	set := func(state likewisev1.VideoState) *likewisev1.SetVideoStateResponse {
		resp, err := admin.SetVideoState(t.Context(), toState(state))
		require.NoError(t, err)
		return resp
	}
	liked, err := alice.SetReaction(t.Context(), like("cat"))
	require.NoError(t, err)
	require.EqualValues(t, 1, liked.GetCounts().GetLikes(), "the counts are now cached")
	requireRejected := func(state likewisev1.VideoState) {
		_, err := alice.SetReaction(t.Context(), like("cat"))
		require.Equal(t, state, detailOf[*likewisev1.VideoNotActive](t, requireCode(t, connect.CodeFailedPrecondition, err)).GetState())
	}
	getCounts := func() (*likewisev1.GetCountsResponse, error) {
		return alice.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
	}

	require.True(t, proto.Equal(&likewisev1.SetVideoStateResponse{
		State: likewisev1.VideoState_DISABLED, PreviousState: likewisev1.VideoState_ACTIVE, Changed: true, Generation: 1,
	}, set(likewisev1.VideoState_DISABLED)))
	requireRejected(likewisev1.VideoState_DISABLED)
	counts, err := getCounts()
	require.NoError(t, err, "a disabled video still shows its counts")
	require.EqualValues(t, 1, counts.GetCounts().GetLikes())

	set(likewisev1.VideoState_DELETED)
	requireRejected(likewisev1.VideoState_DELETED)
	_, err = getCounts()
	requireOnlyCode(t, connect.CodeNotFound, err)
	require.False(t, set(likewisev1.VideoState_DELETED).GetChanged(), "a repeat changes nothing")

	require.EqualValues(t, 3, set(likewisev1.VideoState_ACTIVE).GetGeneration())
	counts, err = getCounts()
	require.NoError(t, err)
	require.EqualValues(t, 1, counts.GetCounts().GetLikes(), "a restored video has its earlier reactions")
	_, err = alice.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: "cat"})
	require.NoError(t, err)
}

func TestListVideoStatesPagesAndSelectsOneVideo(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.DB.SetVideoState("emu", storage.VideoDeleted)
		n.store.DB.SetVideoState("cat", storage.VideoDisabled)
		n.store.DB.SetVideoState("dog", storage.VideoDisabled)
		for want, req := range map[string]*likewisev1.ListVideoStatesRequest{
			"cat DISABLED, dog DISABLED, emu DELETED, next=": {PageSize: 3},
			"cat DISABLED, dog DISABLED, next=emu":           {PageSize: 2},
			"emu DELETED, next=":                             {PageSize: 2, PageToken: "emu"},
			"dog DISABLED, next=":                            {VideoId: "dog"},
			"cow ACTIVE, next=":                              {VideoId: "cow"},
			"fox ACTIVE, next=":                              {VideoId: "fox"},
		} {
			page, err := n.admin(t).ListVideoStates(t.Context(), req)
			require.NoError(t, err)
			var got strings.Builder
			for _, video := range page.GetVideos() {
				fmt.Fprintf(&got, "%s %s, ", video.GetVideoId(), video.GetState())
			}
			require.Equal(t, want, got.String()+"next="+page.GetNextPageToken())
		}
	})
}

func TestSetVideoStateLogsTheAdministrator(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		_, err := n.admin(t).SetVideoState(t.Context(), toState(likewisev1.VideoState_DELETED))
		require.NoError(t, err)
		logged := n.logs.FilterMessage("video state was set").All()
		require.Len(t, logged, 1)
		require.Equal(t, "info", logged[0].Level.String())
		require.Equal(t, map[string]any{
			"video_id": "cat", "subject": "ops", "state": "DELETED", "changed": true, "generation": int64(1),
		}, logged[0].ContextMap())
	})
}

func TestSetVideoStateReportsAndLogsUnknownOutcome(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline = time.Second })
		n.store.BeforeState = func(ctx context.Context) error {
			<-ctx.Done()
			return &storage.UnsettledError{Cause: context.Cause(ctx)}
		}
		admin := n.admin(t)
		_, err := admin.SetVideoState(t.Context(), toState(likewisev1.VideoState_DISABLED))
		public := requireCode(t, connect.CodeUnavailable, err)
		detailOf[*likewisev1.OutcomeUnknown](t, public)
		require.Contains(t, public.Message(), "repeating the call is safe")
		logged := n.logs.FilterMessage("video state may have been set").All()
		require.Len(t, logged, 1, "the audit log records the attempt")
		require.Equal(t, map[string]any{"video_id": "cat", "subject": "ops", "state": "DISABLED"}, logged[0].ContextMap())
	})
}
