package sqlstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMigrateReportsMissingRights(t *testing.T) {
	t.Parallel()
	empty := storagetest.EmptyURL(t)
	user := createTestRole(t, empty)
	store := storagetest.Open(t, modifyURL(t, empty, user, ""))
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, store.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})).Reason)
	require.ErrorIs(t, store.DB.CheckRights(t.Context()), sqldb.ErrNoSchema)
}

func TestCheckRightsListsMissingRights(t *testing.T) {
	t.Parallel()
	migrated := storagetest.URL(t)
	open := func(grants ...string) *sqlstore.Store {
		return storagetest.Open(t, modifyURL(t, migrated, createTestRole(t, migrated, append(grants, "GRANT USAGE ON SCHEMA likewise TO $ROLE")...), ""))
	}
	nothing := open()
	_, err := nothing.Schema.Topology(t.Context())
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, err).Reason)
	_, err = nothing.NextIncarnation(t.Context(), "node-1")
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, err).Reason)

	reader := open("GRANT SELECT ON ALL TABLES IN SCHEMA likewise TO $ROLE", "GRANT INSERT ON changes TO $ROLE")
	_, err = reader.Schema.Topology(t.Context())
	require.NoError(t, err)
	refused := requireConnectError(t, reader.DB.CheckRights(t.Context()))
	require.Equal(t, sqldb.ReasonNoRights, refused.Reason)
	require.Subset(t, refused.Missing, []string{"UPDATE on slots", "DELETE on changes"})
	require.NotContains(t, refused.Missing, "INSERT on changes")

	all := open("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA likewise TO $ROLE")
	require.NoError(t, all.DB.CheckRights(t.Context()))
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
	roles := []string{sqldb.WriteRole, sqldb.ReadRole, sqldb.CountsReaderRole, sqldb.SiteRole}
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
		_, err := admin.Exec(t.Context(), "ALTER ROLE "+prefix+role+" PASSWORD '"+password+"'")
		require.NoError(t, err)
		as[role] = modifyURL(t, at, prefix+role, "")
	}

	store := storagetest.Open(t, as[sqldb.WriteRole], func(c *sqlstore.Config) { c.FollowerURL = as[sqldb.CountsReaderRole] })
	require.NoError(t, store.DB.CheckRights(t.Context()))
	_, err := store.Schema.Topology(t.Context())
	require.NoError(t, err)
	_, err = store.NextIncarnation(t.Context(), "eu-1")
	require.NoError(t, err)
	for _, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.None} {
		write := set("cat", "ann", desired)
		write.IdempotencyKey = desired.String()
		requireSetAll(t, store, write)
	}
	_, err = store.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
	require.NoError(t, err)
	_, err = store.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	_, err = store.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err)
	_, err = store.CountChanges(t.Context(), nil, 0) // reads every table that a read of counts needs
	require.NotEqual(t, "42501", sqldb.SQLState(err), "a follower read may fail on a primary, but not for a missing right")
	_, err = store.Recount(t.Context(), "cat")
	require.NoError(t, err)
	reader := storagetest.Open(t, as[sqldb.ReadRole], func(c *sqlstore.Config) { c.ReadOnly = true })
	_, err = reconcile.Reconciler{Store: reader.DB}.Measure(t.Context(), "cat")
	require.NoError(t, err, "reconcile --dry-run")
	require.EqualValues(t, 1, storagetest.Number(t, storagetest.Conn(t, as[sqldb.SiteRole]), "SELECT count(*) FROM likewise.video_counts"))

	for role, forbidden := range map[string][]string{
		sqldb.WriteRole:        {"DELETE FROM audits", "UPDATE changes SET version = 1", "INSERT INTO topology (epoch, slot, region) VALUES (9, 1, 'x')", "DROP TABLE slots", "CREATE TABLE mine (a INT8)"},
		sqldb.ReadRole:         {"SELECT next_offset FROM slots FOR UPDATE", "SELECT key FROM idempotency", "UPDATE videos SET state = 1"},
		sqldb.CountsReaderRole: {"SELECT key FROM idempotency", "SELECT secret FROM erasure_key", "UPDATE counter_shards SET likes = 1"},
		sqldb.SiteRole:         {"SELECT likes FROM counter_shards", "SELECT state FROM videos", "SELECT user_id FROM reactions", "DROP VIEW video_counts"},
	} {
		conn := storagetest.Conn(t, as[role])
		_, err := conn.Exec(t.Context(), "SET default_transaction_read_only = off; SET search_path = likewise")
		require.NoError(t, err)
		for _, sql := range forbidden {
			_, err := conn.Exec(t.Context(), sql)
			require.Equal(t, "42501", sqldb.SQLState(err), "%s: %s", role, sql)
		}
	}
	var limit string
	require.NoError(t, storagetest.Conn(t, as[sqldb.WriteRole]).QueryRow(t.Context(), "SHOW idle_in_transaction_session_timeout").Scan(&limit))
	require.Equal(t, "2s", limit)
}
