//go:build environments

package restore

import (
	"context"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

// R55, R58: the commands come from deploy/README.md. The node and the commands have only the rights of their roles.
func TestGuideImportsErasesRestoresAndUpgrades(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../../deploy/README.md")
	require.NoError(t, err)
	section := regexp.MustCompile(`(?s)## Import and export.*## Schema versions`).Find(guide)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(section), -1)
	require.Len(t, blocks, 6)
	importTable, topVideos, erase, backUp, restore, upgrade := blocks[0][1], blocks[1][1], blocks[2][1], blocks[3][1], blocks[4][1], blocks[5][1]

	dir, admin := t.TempDir(), nodetest.StartPostgres(t, "").URL(nodetest.Database)
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.Symlink(binary, filepath.Join(dir, "likewise")))
	conn := nodetest.Connect(t, admin)
	nodetest.Exec(t, conn, `CREATE TABLE likes AS SELECT i / 100 AS user_id, i % 100 AS item_id, 1 AS value, now() - i * INTERVAL '1 second' AS created_at
		FROM generate_series(0, 99999) AS i`)
	nodetest.Run(t, binary, "migrate", "--regions", "eu", "--roles", "--schema", "own", "--database-url", admin)
	as := func(role string) string {
		nodetest.Exec(t, conn, "ALTER ROLE "+role+" PASSWORD 'secret'")
		u := parseURL(t, admin)
		u.User = url.UserPassword(role, "secret")
		return u.String()
	}
	writer := as("likewise_write")
	node := nodetest.Start(t, cluster.Config{
		Binary: binary, DatabaseURL: admin, DatabaseURLOf: func(string) string { return writer }, Env: []string{"LIKEWISE_SCHEMA=own"},
		Args: []string{"--sweep-url", as("likewise_sweep"), "--read-url", as("likewise_read")},
	})
	run := func(script string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes.log"), []byte(node.Log(t)), 0o600))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-ec", script)
		cmd.Dir, cmd.WaitDelay, cmd.Env = dir, time.Second, []string{
			"PATH=" + dir + ":" + query[string](t, admin, "SELECT setting FROM pg_config WHERE name = 'BINDIR'"),
			"SITE_URL=" + admin, "ADMIN_URL=" + admin, "LIKEWISE_DATABASE_URL=" + writer, "LIKEWISE_SCHEMA=own", "LIKEWISE_ADDR=" + node.Addr(),
		}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s%s", script, out)
		return string(out)
	}
	requireErased := func() {
		require.Equal(t, 99_900, query[int](t, admin, "SELECT sum(likes) FROM own.counter_shards"))
		require.Zero(t, query[int](t, admin, "SELECT count(*) FROM own.changes WHERE user_id = '42'"))
	}

	require.Contains(t, run(importTable), "100000 changed")
	require.Regexp(t, `\| +1000\n`, run(topVideos))
	run(backUp)
	run(erase)
	requireErased()
	require.Contains(t, run(restore), "1 erased user in the log, 1 to erase again")
	requireErased()
	require.Contains(t, run("likewise export --format jsonl | likewise import -"), "0 changed, 99900 unchanged")

	nodetest.Exec(t, conn, "DROP INDEX own.reactions_by_user; UPDATE own.likewise_versions SET version = version - 1") // as an older release left it
	run(upgrade)
	require.True(t, query[bool](t, admin, "SELECT to_regclass('own.reactions_by_user') IS NOT NULL"))
	require.NoError(t, node.Restart(t.Context()))
	node.Set(t, "LIKE")
	require.Contains(t, run("likewise user erase --repeat nodes.log"), "0 to erase again", "the upgrade keeps the key")
}
