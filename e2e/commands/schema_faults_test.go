//go:build faults

package commands

import (
	"context"
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// R47, R57
func TestOwnSchemaWithLeastRightsServesDespiteForeignTables(t *testing.T) {
	f := newFixtures(t)
	owner := storagetest.EmptyURL(t)
	admin := storagetest.Conn(t, owner)
	storagetest.Exec(t, admin,
		"CREATE SCHEMA likewise; CREATE TABLE videos (id INT8); ALTER DEFAULT PRIVILEGES GRANT DELETE ON TABLES TO PUBLIC")
	migrate := []string{"migrate", "--database-url", owner, "--regions", "eu", "--roles"}
	requireOutput(t, statusFailed, `table "videos".*--schema likes`, migrate...)
	requireOutput(t, statusFailed, `table "videos".*--schema likes`, singleNode(owner)...)

	t.Setenv("LIKEWISE_SCHEMA", "like") // a keyword of SQL
	requireOutput(t, statusFailed, "has no Likewise tables", f.clusterNode("eu-1", owner)...)
	requireOutput(t, statusOK, "up to date", migrate...)
	as := map[string]string{}
	prefix := schema.RolePrefix(admin.Config().Database, "like")
	for _, role := range []string{sqldb.WriteRole, sqldb.ReadRole, sqldb.SiteRole} {
		name := prefix + role
		storagetest.Exec(t, admin, "ALTER ROLE "+name+" PASSWORD '"+rolePassword+"'; ALTER ROLE "+name+" SET search_path = ''")
		as[role] = changeURL(t, owner, func(u *url.URL) { u.User = url.UserPassword(name, rolePassword) })
		t.Cleanup(func() {
			_, err := admin.Exec(context.WithoutCancel(t.Context()), "DROP OWNED BY "+name+"; DROP ROLE "+name)
			require.NoError(t, err)
		})
	}
	n := startNode(t, singleNode(as[sqldb.WriteRole]))

	const revoke = `REVOKE ALL ON .*reactions.* FROM PUBLIC CASCADE; GRANT SELECT ON .*likewise_versions TO PUBLIC;`
	require.Regexp(t, revoke, n.log.String())
	requireOutput(t, statusOK, "^WARNING .*"+revoke+"\nOK", "status", "--addr", n.ops)

	requireLike(t, n, "cat", "alice")
	requireOutput(t, statusOK, "1 video checked, 0 differ", "verify", "--all", "--schema", "like", "--addr", n.addr, "--database-url", as[sqldb.ReadRole])

	storagetest.Exec(t, admin, `REVOKE INSERT ON "like".changes FROM `+prefix+sqldb.WriteRole)
	requireOutput(t, statusFailed, `GRANT INSERT ON "like".changes`, singleNode(as[sqldb.WriteRole])...)
	requireOutput(t, statusFailed, "GRANT SELECT", "export", "--schema", "like", "--database-url", as[sqldb.SiteRole])
	requireOutput(t, statusOK, "", "topology", "apply", "--schema", "like", "--database-url", owner, "--regions", "eu,us", "--spread", "--yes")
	requireOutput(t, statusOK, "epoch 2", "migrate", "--database-url", owner, "--regions", "eu,us")
}

// R47
func TestForgottenSchemaFlagCreatesNoSecondInstallation(t *testing.T) {
	t.Parallel()
	database := storagetest.EmptyURL(t)
	migrate := []string{"migrate", "--database-url", database, "--regions", "eu"}
	requireOutput(t, statusOK, "up to date", append(migrate, "--schema", "likes")...)
	requireOutput(t, statusFailed, "add --schema likes", migrate...)
	requireOutput(t, statusFailed, "add --schema likes", singleNode(database)...)
	requireOutput(t, statusFailed, "correct --schema", "verify", "--all", "--addr", "localhost:1", "--database-url", database)
	requireOutput(t, statusOK, "up to date", append(migrate, "--schema", "likewise")...)
}

// R47
func TestSchemaVersionIsCheckedByMigrateAndServe(t *testing.T) {
	f := newFixtures(t)
	address := migratedURL(t, "eu")
	admin := storagetest.Conn(t, address)
	migrate := []string{"migrate", "--database-url", address}
	const downgrade = "DELETE FROM likewise_versions; INSERT INTO likewise_versions VALUES (0, 0, 'old'); DROP TABLE audits"

	storagetest.Exec(t, admin, downgrade)
	requireOutput(t, statusFailed, "schema is too old.*likewise migrate", f.clusterNode("eu-1", address)...)
	requireOutput(t, statusOK, "up to date", migrate...)
	storagetest.Exec(t, admin, downgrade) // fails unless migrate has added the table
	requireLike(t, startNode(t, singleNode(address)), "upgraded", "alice")

	// A newer, compatible schema is served. migrate leaves its tables alone.
	own := schema.CurrentVersion().Number
	storagetest.Exec(t, admin, fmt.Sprintf("INSERT INTO likewise_versions VALUES (%d, %d, ''); ALTER TABLE nodes RENAME TO renamed", own+1, own))
	requireOutput(t, statusOK, "up to date", migrate...)
	storagetest.Exec(t, admin, "ALTER TABLE renamed RENAME TO nodes")
	requireLike(t, startNode(t, singleNode(address)), "newer", "alice")

	storagetest.Exec(t, admin, fmt.Sprintf("INSERT INTO likewise_versions VALUES (%d, %d, '')", own+2, own+1))
	for _, args := range [][]string{migrate, singleNode(address), f.clusterNode("eu-1", address)} {
		requireOutput(t, statusFailed, "binary is too old", args...)
	}
}
