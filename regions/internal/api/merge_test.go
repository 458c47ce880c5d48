package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/moderation"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMergeCallsContinueRefuseAndLogNoUser(t *testing.T) {
	ctx := contextOf(t, "root")
	store := storagetest.Store(t)
	core, lines := observer.New(zap.InfoLevel)
	admin := NewAdminService(Config{UserData: store, VideoIDs: "new", Audit: zap.New(core), Merger: moderation.Merger{
		Store: store,
		SlotOf: func(v storage.VideoID, u storage.UserID) storage.Slot {
			return storagetest.Set(string(v), string(u), 0).Slot
		},
	}})
	storagetest.WriteMany(t, store, 70, func(i int) storage.Set { return storagetest.Set("old", fmt.Sprint("ann", i), storage.Like) })

	req := &likewisev1.MergeVideosRequest{OldVideoId: "old", NewVideoId: "new"}
	for _, want := range []int64{64, 6, 0} {
		step, err := admin.MergeVideos(ctx, req)
		require.NoError(t, err)
		require.Equal(t, want, step.GetAdded())
		req.ContinuationToken = step.GetContinuationToken()
	}
	require.Empty(t, req.GetContinuationToken())

	for newID, want := range map[string]string{"new": "must differ", "newer": "--video-ids"} {
		_, err := admin.MergeVideos(ctx, &likewisev1.MergeVideosRequest{OldVideoId: "new", NewVideoId: newID})
		require.ErrorContains(t, err, want)
	}
	_, err := admin.MergeUsers(ctx, &likewisev1.MergeUsersRequest{OldUserId: "ann1", NewUserId: "ann1"})
	require.ErrorContains(t, err, "new_user_id")

	_, err = admin.MergeUsers(ctx, &likewisev1.MergeUsersRequest{OldUserId: "ann1", NewUserId: "ann/é"})
	require.NoError(t, err)
	listed, err := admin.ListUserReactions(ctx, &likewisev1.ListUserReactionsRequest{UserId: "ann/é"})
	require.NoError(t, err)
	require.Len(t, listed.GetReactions(), 1)

	require.Equal(t, 4, lines.FilterField(zap.String("subject", "root")).Len())
	require.NotContains(t, fmt.Sprint(lines.All()), "ann")

	// Pairs of users merge in both directions at once. Each pair must keep one of its two likes.
	var merges errgroup.Group
	for i := 10; i < 30; i++ {
		merges.Go(func() error {
			_, err := admin.MergeUsers(ctx, &likewisev1.MergeUsersRequest{OldUserId: fmt.Sprint("ann", i), NewUserId: fmt.Sprint("ann", i^1)})
			return err
		})
	}
	require.NoError(t, merges.Wait())

	kept, err := store.ListByVideo(ctx, "new", sqlstore.ListEntry{}, 100)
	require.NoError(t, err)
	require.Len(t, kept, 60)
}
