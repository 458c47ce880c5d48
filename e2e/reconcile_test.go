package e2e

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
)

// R8, R50, R51
func TestAdminVerifiesVideoAndListsAudits(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "snapshots on CockroachDB are some seconds old")
	d := deploy(t, func(cfg *cluster.Config) {
		cfg.Regions, cfg.NodesPerRegion, cfg.Args = []string{"eu"}, 1, []string{"--deleted-retention", "1ms"}
	})
	admin, ctx := likewisev1connect.NewAdminServiceClient(d.http, "http://"+d.Nodes()[0].OpsAddr()), verify.WithToken(t.Context(), adminToken(t))
	verify := func() *likewisev1.VerifyVideoResponse {
		reply, err := admin.VerifyVideo(ctx, &likewisev1.VerifyVideoRequest{VideoId: "cat"})
		require.NoError(t, err)
		return reply
	}
	_, err := d.pool.Exec(ctx, "INSERT INTO reactions SELECT u, 'cat', 'user-' || u, 1, 1, u, now() FROM generate_series(1, 3) AS u")
	require.NoError(t, err)
	require.Len(t, verify().GetDrifts(), 3)
	_, err = reconcile.Reconciler{Store: d.store.DB}.Reconcile(ctx, "cat")
	require.NoError(t, err)
	require.Empty(t, verify().GetDrifts())
	eventually(t, "the node shows the repair", func() bool { return verify().GetShown().GetLikes() == 3 })

	request := &likewisev1.ListAuditsRequest{PageSize: 2}
	for _, size := range []int{2, 1} {
		page, err := admin.ListAudits(ctx, request)
		require.NoError(t, err)
		require.Len(t, page.GetAudits(), size)
		request.PageToken = page.GetNextPageToken()
	}
	require.Empty(t, request.GetPageToken())
	_, err = admin.ListAudits(ctx, &likewisev1.ListAuditsRequest{PageToken: "1.1.00"})
	require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err))
	_, err = admin.ListAudits(t.Context(), request)
	require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(err))

	_, err = admin.SetVideoState(ctx, &likewisev1.SetVideoStateRequest{VideoId: "cat", State: likewisev1.VideoState_DELETED})
	require.NoError(t, err)
	eventually(t, "the node has cleaned up the video", func() bool { return verify().GetRecount().GetLikes() == 0 })
}
