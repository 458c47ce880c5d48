package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// CheckRights also checks the follower's database user, and the error names that user.
func TestCheckRightsCoversFollowerUser(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	user := createTestRole(t, text, "GRANT SELECT ON videos, counter_shards, cursors TO $ROLE")
	proxy, proxied := startProxy(t, storagetest.Replica(t, text))
	core, logs := observer.New(zapcore.WarnLevel)
	store := storagetest.Open(t, text, func(c *sqlstore.Config) {
		c.ReplicaURL, c.Log = modifyURL(t, proxied, user, ""), zap.New(core)
	})

	var refused *sqldb.ConnectError
	until(t, func() bool { // wait until the standby has replayed the user and its grants
		refused = requireConnectError(t, store.CheckRights(t.Context()))
		return len(refused.Missing) == 2
	}, "the error lists the missing rights")
	require.Equal(t, sqldb.ReasonNoRights, refused.Reason)
	require.Equal(t, user, refused.User)
	require.Contains(t, proxied, refused.Address)
	require.Equal(t, []string{"SELECT on heartbeat", "SELECT on topology"}, refused.Missing)

	t.Run("an unreachable follower does not prevent startup", func(t *testing.T) {
		fault := proxy.Arm(pgproxy.Refuse())
		t.Cleanup(fault.Heal)
		proxy.ResetAll()
		require.NoError(t, store.CheckRights(t.Context()))
		require.Equal(t, 1, logs.FilterMessageSnippet("could not reach the follower").Len())
	})

	_, err := storagetest.Conn(t, text).Exec(t.Context(), "GRANT SELECT ON topology, heartbeat TO "+user)
	require.NoError(t, err)
	until(t, func() bool { return store.CheckRights(t.Context()) == nil }, "the rights are replayed")
}

func TestMigrateReportsMissingRights(t *testing.T) {
	t.Parallel()
	empty := storagetest.EmptyURL(t)
	user := createTestRole(t, empty)
	store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: modifyURL(t, empty, user, "")})
	require.NoError(t, err)
	t.Cleanup(store.Close)
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, store.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})).Reason)
	require.ErrorIs(t, store.CheckRights(t.Context()), sqldb.ErrNoSchema)
}

func TestCheckRightsListsMissingRights(t *testing.T) {
	t.Parallel()
	migrated := storagetest.URL(t)
	open := func(grants ...string) *sqlstore.Store {
		store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: modifyURL(t, migrated, createTestRole(t, migrated, grants...), "")})
		require.NoError(t, err)
		t.Cleanup(store.Close)
		return store
	}
	nothing := open()
	_, err := nothing.Topology(t.Context())
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, err).Reason)
	_, err = nothing.NextIncarnation(t.Context(), "node-1")
	require.Equal(t, sqldb.ReasonNoRights, requireConnectError(t, err).Reason)

	reader := open("GRANT SELECT ON ALL TABLES IN SCHEMA public TO $ROLE", "GRANT INSERT ON changes TO $ROLE")
	_, err = reader.Topology(t.Context())
	require.NoError(t, err)
	refused := requireConnectError(t, reader.CheckRights(t.Context()))
	require.Equal(t, sqldb.ReasonNoRights, refused.Reason)
	require.Contains(t, refused.Missing, "UPDATE on slots")
	require.NotContains(t, refused.Missing, "INSERT on changes")

	all := open("GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO $ROLE")
	require.NoError(t, all.CheckRights(t.Context()))
}

// A node can serve every request with only the rights that CheckRights requires.
func TestCheckedRightsSufficeForServing(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	user := createTestRole(t, text,
		"GRANT SELECT ON topology, erasure_key, nodes, videos, slots, cursors, reactions, counter_shards, changes, audits, idempotency, heartbeat, erasures, likewise_imports TO $ROLE",
		"GRANT INSERT ON nodes, videos, reactions, counter_shards, changes, audits, idempotency, heartbeat, erasures, likewise_imports TO $ROLE",
		"GRANT UPDATE ON nodes, videos, slots, cursors, reactions, counter_shards, idempotency, heartbeat, erasures, likewise_imports TO $ROLE")
	reader := createTestRole(t, text, "GRANT SELECT ON topology, videos, reactions, counter_shards, changes, audits, cursors, heartbeat TO $ROLE")
	store := storagetest.Open(t, modifyURL(t, text, user, ""), func(c *sqlstore.Config) { c.ReadURL = modifyURL(t, text, reader, "") })
	require.NoError(t, store.CheckRights(t.Context()))
	_, err := store.NextIncarnation(t.Context(), "node-1")
	require.NoError(t, err)
	for _, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.None} {
		write := set("cat", "ann", desired)
		write.IdempotencyKey = "key-" + desired.String()
		_, err = store.Set(t.Context(), write)
		require.NoError(t, err)
	}
	_, err = store.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	_, err = store.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
	require.NoError(t, err)
	_, err = store.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err)
	_, err = store.Topology(t.Context())
	require.NoError(t, err)
}

func TestCheckRightsListsMissingReadRights(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	reader := createTestRole(t, text, "GRANT SELECT ON topology, videos, counter_shards, changes, audits, cursors, heartbeat TO $ROLE")
	store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: text, ReadURL: modifyURL(t, text, reader, "")})
	require.NoError(t, err)
	t.Cleanup(store.Close)
	refused := requireConnectError(t, store.CheckRights(t.Context()))
	require.Equal(t, []string{"SELECT on reactions"}, refused.Missing)
	require.Equal(t, reader, refused.User)
}
