//go:build faults

package sqlstore_test

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/internal/txn"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// dedicatedServer starts a PostgreSQL server for one test. It also returns the URL of a
// migrated database on that server.
func dedicatedServer(t *testing.T) (*postgres.Server, string) {
	t.Helper()
	storagetest.NeedsPostgreSQL(t, "it stops, promotes and configures the server")
	o := postgres.FromEnvironment()
	o.URL, o.Durability = "", postgres.CrashSafe
	server, err := postgres.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close(context.WithoutCancel(t.Context()))) })
	require.NoError(t, server.CreateDatabase(t.Context(), "likewise"))
	primaryURL := server.URL("likewise")
	s, err := sqlstore.Open(t.Context(), storagetest.Config(primaryURL))
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, migrate(t, s))
	return server, primaryURL
}

// With synchronous replication, a write is acknowledged only after a standby has it.
func TestUnreplicatedCommitIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	require.Empty(t, unreplicated(t))
}

// commitWithoutStandby starts bob's write on a server that waits for a missing synchronous standby.
// finish lets commits succeed again, and requires that the write then succeeds.
func commitWithoutStandby(t *testing.T, options ...storagetest.Option) (s *sqlstore.Store, conn *pgx.Conn, reply <-chan txn.Reply, finish func()) {
	t.Helper()
	server, primaryURL := dedicatedServer(t)
	s, conn = storagetest.Open(t, primaryURL, options...), storagetest.Conn(t, primaryURL)
	require.NoError(t, server.Set(t.Context(), "synchronous_standby_names", "ANY 1 (missing)"))
	// synchronous_standby_names takes effect only after the checkpointer process has reloaded it. CHECKPOINT waits for
	// that process.
	storagetest.Exec(t, conn, "CHECKPOINT")
	reply = setAsync(t.Context(), s, set("cat", "bob", storage.Like))
	wait.Until(t, "the commit waits for a standby", func() bool { return storagetest.Number(t, conn, "SELECT count(*)"+replicationWaits) > 0 })
	return s, conn, reply, func() {
		require.NoError(t, server.Reset(t.Context(), "synchronous_standby_names"))
		require.NoError(t, (<-reply).Err)
		storagetest.Audit(t, primaryURL)
	}
}

const replicationWaits = " FROM pg_stat_activity WHERE application_name = 'likewise-write' AND wait_event = 'SyncRep'"

// unreplicated cancels a commit's wait for a missing synchronous standby. PostgreSQL then reports success, with only a
// warning. unreplicated returns a violation if the store acknowledges that write, which no standby has.
func unreplicated(t *testing.T) []string {
	_, conn, reply, finish := commitWithoutStandby(t)
	defer finish()
	storagetest.Exec(t, conn, "SELECT pg_cancel_backend(pid)"+replicationWaits)
	wait.Until(t, "the commit is visible", func() bool { return storagetest.Number(t, conn, "SELECT count(*) FROM reactions") > 0 })
	wait.Until(t, "the write ends, or its outcome lookup waits for a standby", func() bool {
		return len(reply) > 0 || storagetest.Number(t, conn, "SELECT count(*)"+replicationWaits) > 0
	})
	if len(reply) > 0 {
		return []string{"the write was acknowledged, and no standby has it"}
	}
	return nil
}

// A write stays invisible until a standby has it, however long that takes. Otherwise a client
// could read a write that a failover then loses.
func TestUnreplicatedCommitIsNotVisible(t *testing.T) {
	t.Parallel()
	require.Empty(t, unreplicatedRead(t))
}

// unreplicatedRead makes a COMMIT wait for a missing synchronous standby until the store times out and disconnects. The
// store's queries for the COMMIT's outcome then block on the transaction's row lock. unreplicatedRead returns a
// violation if a read sees the write during that time.
func unreplicatedRead(t *testing.T) (found []string) {
	s, conn, _, finish := commitWithoutStandby(t, func(c *sqlstore.Config) { c.Timeouts.Attempt = time.Second })
	defer finish()
	wait.Until(t, "the write is visible, or a second outcome lookup waits", func() bool {
		lookups := lockWaits(t, conn)
		state := readReaction(t, s, "cat", "bob")
		if state.Version != 0 {
			found = []string{"the write is visible, and no standby has it"}
		}
		return found != nil || lookups > 1
	})
	return found
}

// R43: if the URL lists several hosts, the store finds a promoted standby. The store
// does not write to the old primary if that server comes back.
func TestFailoverFindsPromotedStandby(t *testing.T) {
	t.Parallel()
	require.Empty(t, stalePrimaryReturns(t))
}

// stalePrimaryReturns promotes a standby, and then restarts the old primary.
func stalePrimaryReturns(t *testing.T) []string {
	server, primaryURL := dedicatedServer(t)
	standby, err := server.Standby(t.Context(), postgres.StandbyOptions{})
	require.NoError(t, err)
	s := storagetest.Open(t, twoHosts(t, primaryURL, standby.URL("likewise")), oneWorker)
	storagetest.Write(t, s, "cat", "ann", storage.Like)
	onStandby := storagetest.Conn(t, standby.URL("likewise"))
	wait.Until(t, "the standby has the write", func() bool { return storagetest.Number(t, onStandby, "SELECT count(*) FROM reactions") == 1 })

	require.NoError(t, server.Crash(t.Context()))
	promoted, err := standby.Promote(t.Context())
	require.NoError(t, err)
	began := time.Now()
	storagetest.Write(t, s, "cat", "bob", storage.Like)
	t.Logf("the new primary was written after %s", time.Since(began))
	require.EqualValues(t, 2, count(t, promoted.URL("likewise"), "SELECT count(*) FROM reactions"))

	require.NoError(t, promoted.Crash(t.Context()))
	require.NoError(t, server.Restart(t.Context()))
	wait.Until(t, "the store accepts or rejects the old primary", func() bool {
		err = s.DB.Writes.Ping(t.Context())
		return err == nil || errors.Is(err, pgsession.ErrReplaced)
	})
	ctx := t.Context()
	// The store has rejected the old primary, so it would retry the next write forever without a deadline.
	if err != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
	}
	if _, err := s.Set(ctx, set("cat", "cid", storage.Like)); err == nil || count(t, primaryURL, "SELECT count(*) FROM reactions") != 1 {
		return []string{"the store wrote to a primary that was replaced"}
	}
	return nil
}

// R46: FollowerURL lists all servers, and the store must choose a standby among them. When that standby is promoted,
// the store must switch to another standby, although the existing connections still work.
func TestFailoverMovesFollowerReadsToAnotherStandby(t *testing.T) {
	t.Parallel()
	server, primaryURL := dedicatedServer(t)
	first, err := server.Standby(t.Context(), postgres.StandbyOptions{Name: "first"})
	require.NoError(t, err)
	second, err := server.Standby(t.Context(), postgres.StandbyOptions{Name: "second"})
	require.NoError(t, err)
	all := twoHosts(t, twoHosts(t, primaryURL, first.URL("likewise")), second.URL("likewise")) + "&target_session_attrs=read-write"
	s := openWithStandby(t, primaryURL, all)
	awaitFollowerCount(t, s, "cat", time.Time{})
	const sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'likewise-follower'"
	require.Positive(t, count(t, first.URL("likewise"), sessions))

	promoted, err := first.Promote(t.Context())
	require.NoError(t, err)
	began, conn := time.Now(), storagetest.Conn(t, promoted.URL("likewise"))
	now, err := s.DB.Now(t.Context())
	require.NoError(t, err)
	awaitFollowerCount(t, s, "cat", now)
	wait.Until(t, "the store leaves the promoted server", func() bool { return storagetest.Number(t, conn, sessions) == 0 })
	require.Less(t, time.Since(began), 30*time.Second)
}

// twoHosts returns the first URL with the host of the second URL added.
func twoHosts(t *testing.T, first, second string) string {
	t.Helper()
	u, err := url.Parse(first)
	require.NoError(t, err)
	other, err := url.Parse(second)
	require.NoError(t, err)
	u.Host += "," + other.Host
	return u.String()
}
