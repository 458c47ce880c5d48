//go:build environments

// Package versions runs a real node on the oldest, a middle and the newest supported PostgreSQL.
package versions

import (
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

// R47
func TestNodeServesOnEachPostgreSQLVersion(t *testing.T) {
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	for _, major := range []string{"12", "15", "18"} {
		t.Run(major, func(t *testing.T) {
			t.Parallel()
			variable := "LIKEWISE_POSTGRES_" + major + "_BIN"
			require.NotEmpty(t, os.Getenv(variable), "set %s, or run make test-environments", variable)
			server := nodetest.StartPostgres(t, os.Getenv(variable))
			primary := server.URL(nodetest.Database)
			conn := nodetest.Connect(t, primary)
			require.Regexp(t, "^"+major+`\.`, conn.PgConn().ParameterStatus("server_version"))

			nodetest.Run(t, binary, "migrate", "--database-url", primary, "--regions", "eu", "--roles")
			nodetest.Exec(t, conn, "CREATE USER reader PASSWORD 'reader' IN ROLE likewise_read")
			reader, err := url.Parse(primary)
			require.NoError(t, err)
			reader.User = url.UserPassword("reader", "reader")
			standby, err := server.Standby(t.Context(), postgres.StandbyOptions{})
			require.NoError(t, err)
			node := nodetest.Start(t, cluster.Config{
				Binary: binary, DatabaseURL: primary,
				Args: []string{"--read-url", reader.String(), "--replica-url", standby.URL(nodetest.Database)},
			})
			require.NotContains(t, node.Log(t), "pooler")

			node.Set(t, "DISLIKE")
			node.Set(t, "LIKE")
			nodetest.Until(t, "the standby serves counts", func() bool {
				reply, _ := node.Get(t.Context(), "reaction-counts")
				return strings.Contains(reply, "FOLLOWER")
			})
			node.SetVideoState(t, "disabled")
			node.Verify(t)

			// The node samples as "reader", and the transaction belongs to another user.
			const age = "likewise_storage_oldest_snapshot_seconds"
			nodetest.Exec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
			nodetest.Until(t, "the old snapshot is reported", func() bool { return node.Metric(t, age) > 0 })
			nodetest.Exec(t, conn, "COMMIT")
			nodetest.Until(t, "the report ends", func() bool { return node.Metric(t, age) == 0 })
		})
	}
}
