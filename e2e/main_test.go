package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	like    = likewisev1.Reaction_LIKE
	dislike = likewisev1.Reaction_DISLIKE
	none    = likewisev1.Reaction_NONE
)

// sharedCluster returns the cluster that most tests share: two nodes in each of the regions eu, us and ap.
// A test must take its videos and users from uniqueID. It must not stop a node or change a table by SQL.
func sharedCluster(t *testing.T) *testcluster.Cluster {
	t.Helper()
	return testcluster.Shared(t, cluster.Config{RTT: wan.Uniform(4 * time.Millisecond)})
}

// singleNode starts a cluster of one node for this test alone. args are additional flags of "likewise serve".
func singleNode(t testing.TB, args ...string) *testcluster.Cluster {
	t.Helper()
	return testcluster.Start(t, cluster.Config{Regions: []string{"eu"}, NodesPerRegion: 1, Args: args})
}

var lastID atomic.Int64

// uniqueID returns an id for a video or a user, such as "video-17", that no other test uses.
func uniqueID(prefix string) string { return fmt.Sprint(prefix, "-", lastID.Add(1)) }

func keyOf(video, user string) workload.Key {
	return workload.Key{Video: storage.VideoID(video), User: storage.UserID(user)}
}

var token = testcluster.Token

func adminToken(t testing.TB) string { return token(t, "operator", "likewise:admin") }

// userRows counts a user's rows in the tables reactions, changes and idempotency.
type userRows struct{ Reactions, Changes, IdempotencyKeys int }

func rowsOf(t *testing.T, c *testcluster.Cluster, user string) (rows userRows) {
	t.Helper()
	err := storagetest.Conn(t, c.Config.DatabaseURL).QueryRow(t.Context(), `SELECT
		(SELECT count(*) FROM reactions WHERE user_id = $1),
		(SELECT count(*) FROM changes WHERE user_id = $1),
		(SELECT count(*) FROM idempotency WHERE user_id = $1)`, user).Scan(&rows.Reactions, &rows.Changes, &rows.IdempotencyKeys)
	require.NoError(t, err)
	return rows
}

// forEachClient runs a parallel subtest for each client.
func forEachClient(t *testing.T, clients []apiclient.Client, test func(*testing.T, apiclient.Client)) {
	for _, cl := range clients {
		t.Run(cl.Name, func(t *testing.T) {
			t.Parallel()
			test(t, cl)
		})
	}
}

// mustSend sends a request that must succeed, and returns the response message.
func mustSend[T proto.Message](t *testing.T, cl apiclient.Client, n *cluster.Node, req apiclient.Request) T {
	t.Helper()
	resp, err := cl.Send(t.Context(), n, req)
	require.NoError(t, err, cl.Name)
	message, ok := resp.Message.(T)
	require.True(t, ok, "the response is a %T", resp.Message)
	return message
}

// requireHTTP sends a hand-written request, requires the HTTP status, and returns the response's body and header.
// The target has the form "PUT 127.0.0.1:8080/v1/videos/cat/reaction". The JSON body is optional.
func requireHTTP(t *testing.T, status int, token, target string, body ...string) (string, http.Header) {
	t.Helper()
	method, address, _ := strings.Cut(target, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+address, strings.NewReader(strings.Join(body, "")))
	require.NoError(t, err)
	req.Header = apiclient.NewRequest(token, nil).WithHeader("Content-Type", "application/json").Header
	resp, err := apiclient.HTTP1(t).Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, status, resp.StatusCode, "%s: %s", target, reply)
	return string(reply), resp.Header
}

func likeRequest(token, video string) apiclient.Request {
	return apiclient.NewRequest(token, &likewisev1.SetReactionRequest{VideoId: video, Reaction: like})
}
