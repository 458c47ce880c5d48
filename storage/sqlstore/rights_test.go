package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/fault/pgproxy"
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
		require.Equal(t, 1, logs.FilterMessageSnippet("replica is unavailable").Len())
	})

	_, err := storagetest.Conn(t, text).Exec(t.Context(), "GRANT SELECT ON topology, heartbeat TO "+user)
	require.NoError(t, err)
	until(t, func() bool { return store.CheckRights(t.Context()) == nil }, "the rights are replayed")
}
