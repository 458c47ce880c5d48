package sqlstore_test

import (
	"context"
	"errors"
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R57. All databases of a server share the roles, so only this test creates them.
func TestRolesHaveLeastPrivilege(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it gives roles passwords and looks into PostgreSQL's catalog")
	at := storagetest.URL(t)
	admin := storagetest.Conn(t, at)
	spec := schema.Spec{Homes: storagetest.Regions(), Roles: true}
	owner := storagetest.Open(t, at)
	for range 2 { // the migration is idempotent
		require.NoError(t, owner.Migrate(t.Context(), spec))
	}
	const password = "of-the-roles"
	roles := []string{sqldb.WriteRole, sqldb.ReadRole, sqldb.StaleRole, sqldb.SweepRole}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		for _, role := range roles {
			_, err := admin.Exec(ctx, "DROP OWNED BY "+role)
			require.NoError(t, err)
			_, err = admin.Exec(ctx, "DROP ROLE "+role)
			require.NoError(t, err)
		}
	})
	as := map[string]string{}
	for _, role := range roles {
		_, err := admin.Exec(t.Context(), "ALTER ROLE "+role+" PASSWORD '"+password+"'")
		require.NoError(t, err)
		u, err := url.Parse(at)
		require.NoError(t, err)
		u.User = url.UserPassword(role, password)
		as[role] = u.String()
	}

	store := storagetest.Open(t, as[sqldb.WriteRole], func(c *sqlstore.Config) {
		c.ReadURL, c.ReplicaURL = as[sqldb.ReadRole], as[sqldb.StaleRole]
	})
	require.NoError(t, store.CheckRights(t.Context()))
	_, err := store.Topology(t.Context())
	require.NoError(t, err)
	_, err = store.NextIncarnation(t.Context(), "eu-1")
	require.NoError(t, err)
	_, err = store.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	_, err = store.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
	require.NoError(t, err)
	_, err = store.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	_, err = store.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err)
	_, err = store.CountShards(t.Context(), storage.Follower, "cat")
	require.NotEqual(t, "42501", stateOf(err), "a follower read may fail on a primary, but not for a missing right")
	_, err = store.Recount(t.Context(), "cat")
	require.NoError(t, err)

	for role, forbidden := range map[string][]string{
		sqldb.WriteRole: {"DELETE FROM changes", "UPDATE changes SET version = 1", "INSERT INTO topology (epoch, slot, region) VALUES (9, 1, 'x')", "DROP TABLE slots", "CREATE TABLE mine (a INT8)"},
		sqldb.ReadRole:  {"SELECT next_offset FROM slots", "SELECT key FROM idempotency", "UPDATE videos SET state = 1"},
		sqldb.StaleRole: {"SELECT user_id FROM reactions", "SELECT slot FROM changes", "UPDATE counter_shards SET likes = 1"},
	} {
		conn := storagetest.Conn(t, as[role])
		_, err := conn.Exec(t.Context(), "SET default_transaction_read_only = off")
		require.NoError(t, err)
		for _, sql := range forbidden {
			_, err := conn.Exec(t.Context(), sql)
			require.Equal(t, "42501", stateOf(err), "%s: %s", role, sql)
		}
	}
	var limit string
	require.NoError(t, storagetest.Conn(t, as[sqldb.WriteRole]).QueryRow(t.Context(), "SHOW idle_in_transaction_session_timeout").Scan(&limit))
	require.Equal(t, "2s", limit)
}

func stateOf(err error) string {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pgErr.Code
	}
	return ""
}
