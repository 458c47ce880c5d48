package e2e

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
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

// token returns a user's bearer token.
func token(t testing.TB, user string, scopes ...string) string {
	t.Helper()
	signed, err := testcluster.Token(user, scopes...)
	require.NoError(t, err)
	return signed
}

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
