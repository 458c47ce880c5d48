//go:build environments

package environments

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/storage/storagetest"
)

// R55, R58: the shell commands in deploy/docs must work as printed.
// The node and the likewise commands connect with the restricted database roles.
func TestGuideImportsErasesRestoresAndUpgrades(t *testing.T) {
	t.Parallel()
	blocks, backup := append(guideBlocks(t, "import.md"), guideBlocks(t, "moderation.md")...), guideBlocks(t, "backup.md")
	require.Len(t, blocks, 3)
	importTable, topVideos, erase, backUp, restore := blocks[0], blocks[1], blocks[2], backup[0], backup[1]+backup[3]
	upgrade := guideBlocks(t, "postgresql.md")[0]

	superuser := startPostgres(t, "").URL(databaseName)
	storagetest.Exec(t, storagetest.Conn(t, superuser),
		"CREATE USER likewise_owner CREATEROLE PASSWORD 'likewise_owner'; ALTER DATABASE likes OWNER TO likewise_owner")

	admin := withUser(t, superuser, "likewise_owner")
	conn := storagetest.Conn(t, admin)
	storagetest.Exec(t, conn, `CREATE TABLE likes AS SELECT i / 100 AS user_id, i % 100 AS item_id, 1 AS value, now() - i * INTERVAL '1 second' AS created_at
		FROM generate_series(0, 99999) AS i`)
	run(t, testcluster.Binary(t), "migrate", "--regions", "eu", "--roles", "--schema", "own", "--database-url", admin)
	const role = "likewise_likes__own_write"
	storagetest.Exec(t, conn, "ALTER ROLE "+role+" PASSWORD '"+role+"'")
	writer := withUser(t, admin, role)
	n := startNode(t, cluster.Config{
		DatabaseURL: admin, DatabaseURLOf: func(string) string { return writer }, Env: []string{"LIKEWISE_SCHEMA=own"},
	})
	sh := newShell(t, superuser, "SERVER_URL="+superuser, "SITE_URL="+admin, "ADMIN_URL="+admin,
		"LIKEWISE_DATABASE_URL="+writer, "LIKEWISE_SCHEMA=own", "LIKEWISE_ADDR="+n.OpsAddr(), "LIKEWISE_JWT_SECRET="+testcluster.Secret)
	runScript := func(script string) string {
		writeFile(t, sh.dir, "nodes.log", n.log(t))
		return sh.run(t, script)
	}
	requireErased := func() {
		require.Equal(t, 99_900, queryValue[int](t, admin, "SELECT sum(likes) FROM own.video_counts"))
		require.Zero(t, queryValue[int](t, admin, "SELECT count(*) FROM own.reactions WHERE user_id = '42' AND reaction <> 0"))
	}

	require.Contains(t, runScript(importTable), "100000 changed")
	require.Regexp(t, `\| +1000\n`, runScript(topVideos))
	runScript(backUp)
	require.Contains(t, runScript(erase), "a keyed hash of the id stays")
	requireErased()
	require.Contains(t, runScript(restore), "1 erased user in the log, 1 to erase again")
	requireErased()
	require.Contains(t, runScript("likewise export --format jsonl | likewise import -"), "0 changed, 99900 unchanged")

	storagetest.Exec(t, conn, "DROP INDEX own.reactions_by_user; UPDATE own.likewise_versions SET version = version - 1") // the schema of the previous release
	runScript(upgrade)
	require.True(t, queryValue[bool](t, admin, "SELECT to_regclass('own.reactions_by_user') IS NOT NULL"))
	require.NoError(t, n.Restart(t.Context()))
	require.NoError(t, n.set(t.Context(), like))
	require.Contains(t, runScript("likewise user erase --repeat nodes.log"), "0 to erase again", "the upgrade must keep the key that hashes user ids")
}
