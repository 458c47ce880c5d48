package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
)

// R27
func TestChangesAreFollowedThroughNodesOfTwoRegions(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	reader := c.Command(t, "token", "--scope", "likewise:changes", "--jwt-secret", testcluster.Secret)
	first, last := c.Nodes()[0], c.Nodes()[len(c.Nodes())-1]
	api, this, other := first.Addr()+"/v1/", "GET "+first.OpsAddr()+"/v1/changes?", "GET "+last.OpsAddr()+"/v1/changes?"
	requireHTTP(t, http.StatusBadRequest, reader, this+"cursor=damaged")

	video, user := uniqueID("video"), uniqueID("zoë/!41")
	query := "start=NOW"
	var got []string
	// readPage reads the next page, each time from the other node. It skips the changes of other tests.
	readPage := func() {
		var page likewisev1.ListChangesResponse
		body, _ := requireHTTP(t, http.StatusOK, reader, this+query)
		require.NoError(t, protojson.Unmarshal([]byte(body), &page))
		this, other, query = other, this, "cursor="+page.GetCursor()
		for _, change := range page.GetChanges() {
			if change.GetVideoId() == video {
				require.Equal(t, user, change.GetUserId())
				got = append(got, fmt.Sprint(change.GetPreviousReaction(), change.GetReaction(), change.GetCause()))
			}
		}
	}
	readPage()
	for i, write := range [][]string{
		{"PUT " + api + "videos/" + video + "/reaction", `{"reaction":"LIKE"}`},
		{"PUT " + api + "videos/" + video + "/reaction", `{"reaction":"DISLIKE"}`},
		{"DELETE " + api + "me"},
	} {
		requireHTTP(t, http.StatusOK, token(t, user), write[0], write[1:]...)
		wait.Until(t, "the reader gets the change", func() bool { readPage(); return len(got) > i })
	}
	readPage()
	require.Equal(t, []string{"NONE LIKE USER", "LIKE DISLIKE USER", "DISLIKE NONE ERASURE"}, got)
}
