package sqlstore_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R57: a user starts without rights, and gets only the grants that the errors name.
func TestMissingRightsComeWithWorkingGrants(t *testing.T) {
	t.Parallel()

	for _, c := range []struct{ at, prepare, want string }{
		{storagetest.EmptyURL(t), "", "^GRANT CONNECT.*GRANT CREATE ON DATABASE"},
		{storagetest.EmptyURL(t), "CREATE SCHEMA likewise", "GRANT USAGE.*GRANT CREATE ON SCHEMA"},
		{
			storagetest.URL(t), "REVOKE ALL ON likewise_versions FROM PUBLIC; GRANT DELETE ON changes, counter_shards TO $ROLE",
			"GRANT DELETE ON likewise.idempotency, likewise.likewise_cleared_reactions, likewise.likewise_clears, likewise.reactions TO",
		},
	} {
		admin := storagetest.Conn(t, c.at)
		user := createTestRole(t, c.at, c.prepare, "REVOKE CONNECT ON DATABASE "+admin.Config().Database+" FROM PUBLIC")

		var granted string
		for {
			err := startLikeNode(t.Context(), modifyURL(t, c.at, user, ""))
			if err == nil {
				break
			}

			grants := strings.Join(requireConnectError(t, err).Missing, " ")
			require.NotContains(t, granted, grants, "no new GRANT for: %v", err)
			storagetest.Exec(t, admin, grants)
			granted += grants
		}
		require.Regexp(t, c.want, granted)
	}
}

// startLikeNode takes the steps of a single node's start that need rights.
func startLikeNode(ctx context.Context, url string) error {
	store, err := sqlstore.Open(ctx, storagetest.Config(url))
	if err != nil {
		return err
	}
	defer store.Close()

	err = store.Schema.CheckVersion(ctx)
	if errors.Is(err, sqldb.ErrNoSchema) {
		err = store.Schema.Migrate(ctx, schema.Spec{Homes: storagetest.Regions()})
	}
	return cmp.Or(err, store.DB.CheckRights(ctx))
}

// R57
func TestRightsWarningsComeWithWorkingStatements(t *testing.T) {
	t.Parallel()

	// The node gets its rights from a group. Neither that group nor the follower's user is a foreign role.
	at := storagetest.URL(t)
	group := pgx.Identifier{createTestRole(t, at, grantAll)}.Sanitize()
	node := createTestRole(t, at, "GRANT "+group+" TO $ROLE")
	store := storagetest.Open(t, modifyURL(t, at, node, ""), func(c *sqlstore.Config) {
		c.FollowerURL = modifyURL(t, at, createTestRole(t, at, grantAll), "")
	})

	for _, change := range []string{
		grantAll,
		"GRANT DELETE ON reactions TO PUBLIC",
		"REVOKE ALL ON likewise_versions FROM " + group + "; GRANT UPDATE ON likewise_versions TO PUBLIC",
		"GRANT SELECT (user_id) ON changes, idempotency, erasures TO $ROLE",
		"GRANT " + group + " TO $ROLE",
		"SET ROLE " + group + "; GRANT SELECT ON likewise.likewise_merges TO $ROLE; RESET ROLE",
		"REVOKE INSERT ON changes FROM " + group,
	} {
		createTestRole(t, at, change)
		warnings, err := store.DB.RightsWarnings(t.Context())
		require.NoError(t, err)
		require.Len(t, warnings, 1, change)

		_, statement, _ := strings.Cut(warnings[0], "run: ")
		storagetest.Exec(t, storagetest.Conn(t, at), statement)

		warnings, err = store.DB.RightsWarnings(t.Context())
		require.NoError(t, err)
		require.Empty(t, warnings, statement)
		require.NoError(t, store.Schema.CheckVersion(t.Context()), statement)
	}
}

// R57
func TestRolesHaveLeastPrivilege(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it gives roles passwords and looks into PostgreSQL's catalog")
	at := storagetest.URL(t)
	admin := storagetest.Conn(t, at)
	spec := schema.Spec{Homes: storagetest.Regions(), Roles: true}
	owner := storagetest.Open(t, at)
	for range 2 { // the migration is idempotent
		require.NoError(t, owner.Schema.Migrate(t.Context(), spec))
	}
	prefix := schema.RolePrefix(admin.Config().Database, "")
	roles := []string{sqldb.WriteRole, sqldb.ReadRole, sqldb.SiteRole}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		for _, role := range roles {
			_, err := admin.Exec(ctx, "DROP OWNED BY "+prefix+role)
			require.NoError(t, err)
			_, err = admin.Exec(ctx, "DROP ROLE "+prefix+role)
			require.NoError(t, err)
		}
	})
	as := map[string]string{}
	for _, role := range roles {
		storagetest.Exec(t, admin, "ALTER ROLE "+prefix+role+" PASSWORD '"+password+"'")
		as[role] = modifyURL(t, at, prefix+role, "")
	}

	store := storagetest.Open(t, as[sqldb.WriteRole], func(c *sqlstore.Config) { c.FollowerURL = as[sqldb.ReadRole] })
	require.NoError(t, store.DB.CheckRights(t.Context()))
	readTopology(t, store)
	_, err := store.NextIncarnation(t.Context(), "eu-1")
	require.NoError(t, err)
	for _, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.None} {
		write := set("cat", "ann", desired)
		write.IdempotencyKey = desired.String()
		requireSetAll(t, store, write)
	}
	readReaction(t, store, "cat", "ann")
	setState(t, store, "cat", storage.VideoDisabled)
	readCounts(t, store, storage.Primary, "cat")
	_, err = store.CountChanges(t.Context(), nil, 0) // reads every table that a read of counts needs
	require.NotEqual(t, "42501", sqldb.SQLState(err), "a follower read may fail on a primary, but not for a missing right")
	_, err = store.Recount(t.Context(), "cat")
	require.NoError(t, err)
	reader := storagetest.Open(t, as[sqldb.ReadRole], func(c *sqlstore.Config) { c.ReadOnly = true })
	_, err = reconcile.Reconciler{Store: reader.DB}.Measure(t.Context(), "cat")
	require.NoError(t, err, "reconcile --dry-run")
	require.EqualValues(t, 1, storagetest.Number(t, storagetest.Conn(t, as[sqldb.SiteRole]), "SELECT count(*) FROM likewise.video_counts"))

	for role, forbidden := range map[string][]string{
		sqldb.WriteRole: {"DELETE FROM audits", "UPDATE changes SET version = 1", "INSERT INTO topology (epoch, slot, region) VALUES (9, 1, 'x')", "DROP TABLE slots", "CREATE TABLE mine (a INT8)"},
		sqldb.ReadRole:  {"SELECT next_offset FROM slots FOR UPDATE", "SELECT key FROM idempotency", "SELECT secret FROM erasure_key", "UPDATE videos SET state = 1"},
		sqldb.SiteRole:  {"SELECT likes FROM counter_shards", "SELECT state FROM videos", "SELECT user_id FROM reactions", "DROP VIEW video_counts"},
	} {
		conn := storagetest.Conn(t, as[role])
		storagetest.Exec(t, conn, "SET default_transaction_read_only = off; SET search_path = likewise")
		for _, sql := range forbidden {
			_, err := conn.Exec(t.Context(), sql)
			require.Equal(t, "42501", sqldb.SQLState(err), "%s: %s", role, sql)
		}
	}
	var limit string
	require.NoError(t, storagetest.Conn(t, as[sqldb.WriteRole]).QueryRow(t.Context(), "SHOW idle_in_transaction_session_timeout").Scan(&limit))
	require.Equal(t, "2s", limit)
}
