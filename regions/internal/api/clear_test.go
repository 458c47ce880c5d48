package api

import (
	"fmt"
	"testing"
	"time"

	"buf.build/go/protovalidate"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/encoding/protojson"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/moderation"
	"likewise/storage/storagetest"
)

func selectionOf(t *testing.T, json string) *likewisev1.Selection {
	selection := &likewisev1.Selection{}
	require.NoError(t, protojson.Unmarshal([]byte(json), selection))
	return selection
}

// R55: the preview, the clear, the list and the undo agree on each kind of selection, across steps.
func TestClearAndUndoCoverExactlyTheSelection(t *testing.T) {
	store := storagetest.Store(t)
	core, lines := observer.New(zap.InfoLevel)
	admin := NewAdminService(Config{Clears: moderation.Clears{Store: store, Lifetime: time.Hour}, VideoIDs: `v\d+`, Audit: zap.New(core)})
	ctx := contextOf(t, "root")

	// Each user likes v0 at second 0, v1 at second 1, and so on. The stored form of "/" is "!2F".
	for user, likes := range map[string]int{"net!2Fa": 10_100, "net!2Fb": 300, "net!2Fbb": 2, "net!212F": 2, "net0": 2} {
		storagetest.WriteMany(t, store, likes, func(i int) storage.Set {
			set := storagetest.Set(fmt.Sprint("v", i), user, storage.Like)
			set.ImportedTime = time.Unix(int64(i), 0)
			return set
		})
	}
	storagetest.WriteMany(t, store, 400, func(i int) storage.Set { return storagetest.Set("v1-junk", fmt.Sprint(i), storage.Dislike) })
	storagetest.Write(t, store, "v1-junk", "0", storage.None)
	storagetest.AwaitSnapshot(t, store.DB)

	for json, want := range map[string]int64{
		`{"userId": "net/b"}`:                      300,
		`{"userId": "net/a", "videoId": "v10050"}`: 1,
		`{"unmatchedVideos": true}`:                399,
		`{"userPrefix": "net/", "startTime": "1970-01-01T00:00:01Z", "endTime": "1970-01-01T00:00:03Z"}`: 5,
	} {
		selection := selectionOf(t, json)
		require.NoError(t, protovalidate.Validate(selection))
		var previewed, removed, restored int64
		var err error

		var preview *likewisev1.PreviewClearResponse
		for preview == nil || preview.GetContinuationToken() != "" {
			preview, err = admin.PreviewClear(ctx, &likewisev1.PreviewClearRequest{Selection: selection, ContinuationToken: preview.GetContinuationToken()})
			require.NoError(t, err)
			for _, video := range preview.GetVideos() {
				previewed += video.GetReactions()
			}
		}

		_, err = admin.ClearReactions(ctx, &likewisev1.ClearReactionsRequest{Selection: selection}) // the reply is lost
		require.NoError(t, err)

		var step *likewisev1.ClearReactionsResponse
		for step == nil || step.GetContinuationToken() != "" {
			step, err = admin.ClearReactions(ctx, &likewisev1.ClearReactionsRequest{Selection: selection, ContinuationToken: step.GetContinuationToken()})
			require.NoError(t, err)
			removed += step.GetRemoved()
		}
		require.WithinDuration(t, time.Now().Add(time.Hour), step.GetUndoDeadline().AsTime(), time.Minute)

		list, err := admin.ListClears(ctx, &likewisev1.ListClearsRequest{UserId: selection.GetUserId()})
		require.NoError(t, err)
		require.Len(t, list.GetClears(), 1, "undone clears are not listed")
		listed := list.GetClears()[0]
		require.JSONEq(t, json, protojson.Format(listed.GetSelection()))

		var undo *likewisev1.UndoClearResponse
		for undo == nil || undo.GetContinuationToken() != "" {
			undo, err = admin.UndoClear(ctx, &likewisev1.UndoClearRequest{ClearId: listed.GetClearId(), ContinuationToken: undo.GetContinuationToken()})
			require.NoError(t, err)
			restored += undo.GetRestored()
		}

		require.Equal(t, []int64{want, want, want, want}, []int64{previewed, removed, listed.GetReactions(), restored}, json)
	}

	require.NotZero(t, lines.FilterField(zap.String("subject", "root")).Len())
	require.NotContains(t, fmt.Sprint(lines.All()), "net/")
}

func TestClearRefusesAmbiguousSelection(t *testing.T) {
	for _, json := range []string{
		`{}`,
		`{"userId": "ann", "unmatchedVideos": true}`,
		`{"videoId": "cat", "unmatchedVideos": true}`,
		`{"userId": "ann", "endTime": "2020-01-01T00:00:00Z"}`,
		`{"userPrefix": "a", "endTime": "2020-01-01T00:00:00Z"}`,
		`{"userPrefix": "a", "startTime": "2020-01-01T00:00:00Z"}`,
	} {
		require.ErrorContains(t, protovalidate.Validate(selectionOf(t, json)), "must have", json)
	}

	_, err := NewAdminService(Config{}).selectionFromProto(&likewisev1.Selection{UnmatchedVideos: true})
	require.ErrorContains(t, err, "--video-ids")
}
