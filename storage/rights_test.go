package storage_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/fault/pgproxy"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// The follower's user is checked with the others, and named.
func TestTheFollowersUserIsCheckedToo(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	user := role(t, text, "GRANT SELECT ON videos, counter_shards, cursors TO $ROLE")
	proxy, proxied := through(t, storagetest.Replica(t, text))
	core, logs := observer.New(zapcore.WarnLevel)
	store := storagetest.Open(t, text, func(c *storage.Config) {
		c.ReplicaURL, c.Log = with(t, proxied, user, ""), zap.New(core)
	})

	var refused *storage.ConnectError
	until(t, func() bool { // the standby has replayed that there is this user, and some rights
		refused = requireRefused(t, store.CheckRights(t.Context()))
		return len(refused.Missing) == 2
	}, "the rights that are missing are named")
	require.Equal(t, storage.ReasonNoRights, refused.Reason)
	require.Equal(t, user, refused.User)
	require.Contains(t, proxied, refused.Address)
	require.Equal(t, []string{"SELECT on heartbeat", "SELECT on topology"}, refused.Missing)

	t.Run("a follower that is away is no reason not to start", func(t *testing.T) {
		away := proxy.Arm(pgproxy.Refuse())
		t.Cleanup(away.Heal)
		proxy.ResetAll()
		require.NoError(t, store.CheckRights(t.Context()))
		require.Equal(t, 1, logs.FilterMessageSnippet("replica is away").Len())
	})

	_, err := storagetest.Conn(t, text).Exec(t.Context(), "GRANT SELECT ON topology, heartbeat TO "+user)
	require.NoError(t, err)
	until(t, func() bool { return store.CheckRights(t.Context()) == nil }, "the rights are replayed")
}
