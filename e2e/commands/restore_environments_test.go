//go:build environments

package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R46: RESTORE replaces each table by a table with another id. The restored counter shard has a lower
// rev, so a cache that merged it with the cached shard would keep the lost like.
func TestCockroachRestoreDropsCachedCounts(t *testing.T) {
	direct := storagetest.EmptyURL(t)
	gateway, err := fakecockroach.New(t.Context(), direct, fakecockroach.Options{Staleness: time.Millisecond})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, gateway.Close()) })
	conn := storagetest.Conn(t, direct)
	url := gateway.URL(conn.Config().Database)
	requireOutput(t, statusOK, "", "migrate", "--regions", "eu", "--database-url", url)
	n := startNode(t, singleNode(url, "--deadline", "30s"))
	awaitCounts := func(want string) {
		wait.Until(t, "the node shows "+want, func() bool {
			_, stdout, _ := invoke(t, "counts", "cat", "--addr", n.addr)
			return strings.Contains(stdout, want)
		})
	}
	like := func() {
		requireOutput(t, statusOK, "", "set", "cat", "LIKE", "--addr", n.addr, "--user", "alice")
		awaitCounts("1 like,")
	}

	like()
	storagetest.Exec(t, conn, `DELETE FROM reactions; ALTER TABLE counter_shards RENAME TO replaced;
		CREATE TABLE counter_shards (LIKE replaced INCLUDING ALL);
		INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		SELECT video_id, counter_slot, 0, 0, rev - 1, updated_at FROM replaced`)
	awaitCounts("0 likes,")
	like()
	require.Equal(t, statusOK, n.stop())
	require.Empty(t, gateway.Refusals())
}
