package e2e

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
)

// R8, R50, R51
func TestAdminAPIReportsWrongCountsAndListsTheirRepairs(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "snapshots on CockroachDB are some seconds old")
	c := singleNode(t, "--deleted-retention", "1ms")
	admin := likewisev1connect.NewAdminServiceClient(c.HTTP, "http://"+c.Nodes()[0].OpsAddr())
	ctx := verify.WithToken(t.Context(), adminToken(t))
	verifyVideo := func() *likewisev1.VerifyVideoResponse {
		reply, err := admin.VerifyVideo(ctx, &likewisev1.VerifyVideoRequest{VideoId: "cat"})
		require.NoError(t, err)
		return reply
	}

	// Insert three likes without updating the counts. VerifyVideo must then report drift in three counter shards.
	_, err := storagetest.Conn(t, c.Config.DatabaseURL).Exec(ctx,
		"INSERT INTO reactions SELECT u, 'cat', 'user-' || u, 1, 1, u, now() FROM generate_series(1, 3) AS u")
	require.NoError(t, err)
	require.Len(t, verifyVideo().GetDrifts(), 3)
	_, err = reconcile.Reconciler{Store: storagetest.Open(t, c.Config.DatabaseURL).DB}.Reconcile(ctx, "cat")
	require.NoError(t, err)
	require.Empty(t, verifyVideo().GetDrifts())
	wait.Until(t, "the node shows the repaired counts", func() bool { return verifyVideo().GetShown().GetLikes() == 3 })

	// Each repaired counter shard has one repair record.
	list := &likewisev1.ListRepairsRequest{PageSize: 2}
	for _, size := range []int{2, 1} {
		page, err := admin.ListRepairs(ctx, list)
		require.NoError(t, err)
		require.Len(t, page.GetRepairs(), size)
		list.PageToken = page.GetNextPageToken()
	}
	require.Empty(t, list.GetPageToken())
	_, err = admin.ListRepairs(ctx, &likewisev1.ListRepairsRequest{PageToken: "1.1.00"})
	require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err))

	_, err = admin.SetVideoState(ctx, &likewisev1.SetVideoStateRequest{VideoId: "cat", State: likewisev1.VideoState_DELETED})
	require.NoError(t, err)
	wait.Until(t, "the node has removed the deleted video's reactions", func() bool { return verifyVideo().GetRecount().GetLikes() == 0 })
}
