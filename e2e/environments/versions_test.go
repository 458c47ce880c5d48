//go:build environments

package environments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage/storagetest"
)

// R47: a node must serve writes and reads on the oldest, a middle and the newest supported PostgreSQL version.
func TestNodeServesOnEachPostgreSQLVersion(t *testing.T) {
	t.Parallel()
	for _, major := range []string{"12", "15", "18"} {
		t.Run(major, func(t *testing.T) {
			t.Parallel()
			server := startPostgres(t, postgresBin(t, major))
			primaryURL := server.URL(databaseName)
			conn := storagetest.Conn(t, primaryURL)
			require.Regexp(t, "^"+major+`\.`, conn.PgConn().ParameterStatus("server_version"))

			run(t, testcluster.Binary(t), "migrate", "--database-url", primaryURL, "--regions", "eu", "--roles")
			storagetest.Exec(t, conn, "CREATE USER writer PASSWORD 'writer' IN ROLE likewise_likes_write")
			standby, err := server.Standby(t.Context(), postgres.StandbyOptions{})
			require.NoError(t, err)
			n := startNode(t, cluster.Config{
				DatabaseURL:   primaryURL,
				DatabaseURLOf: func(string) string { return withUser(t, primaryURL, "writer") },
				Args:          []string{"--follower-url", standby.URL(databaseName)},
			})
			require.NotContains(t, n.log(t), "pooler")

			require.NoError(t, n.set(t.Context(), dislike))
			require.NoError(t, n.set(t.Context(), like))
			wait.Until(t, "the standby serves counts", func() bool {
				counts, err := n.counts(t.Context(), nil)
				return err == nil && counts.GetSource() == likewisev1.CountSource_FOLLOWER
			})
			n.setVideoState(t, video, "disable")
			verifyAll(t, n.cluster)

			// The metric for the age of the oldest snapshot must include the transactions of all database users,
			// although the node queries that age as the restricted user "writer". To check that, open a transaction as
			// another user.
			snapshotAge := func() float64 { return n.cluster.Metric(t, n.Node, "likewise_storage_oldest_snapshot_seconds") }
			storagetest.Exec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
			wait.Until(t, "the node reports the old snapshot", func() bool { return snapshotAge() > 0 })
			storagetest.Exec(t, conn, "COMMIT")
			wait.Until(t, "the node reports no old snapshot", func() bool { return snapshotAge() == 0 })
		})
	}
}
