package sqlstore_test

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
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
	s, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: primaryURL})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
	return server, primaryURL
}

// setWithin writes the user's like of "cat" with a timeout.
func setWithin(t *testing.T, s *sqlstore.Store, user storage.UserID, limit time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := s.Set(ctx, set("cat", user, storage.Like))
	return err
}

// With synchronous replication, a write is acknowledged only after a standby has it.
func TestUnreplicatedCommitIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	require.Empty(t, unreplicated(t))
}

// unreplicated makes a commit wait for a missing standby, and then cancels the wait.
// PostgreSQL reports such a commit as a success, with a warning.
func unreplicated(t *testing.T) []string {
	server, primaryURL := dedicatedServer(t)
	s := storagetest.Open(t, primaryURL, oneWorker, func(c *sqlstore.Config) { c.Committer.RequestTimeout = time.Minute })
	require.NoError(t, setWithin(t, s, "ann", 10*time.Second))
	require.NoError(t, server.Set(t.Context(), "synchronous_standby_names", "ANY 1 (missing)"))
	jobtest.Exec(t, storagetest.Conn(t, primaryURL), "CHECKPOINT") // commits wait only after the checkpointer has read the setting
	var f findings
	ended := make(chan error, 1)
	go func() { ended <- setWithin(t, s, "bob", time.Minute) }()
	until(t, func() bool { return count(t, primaryURL, cancelReplicationWaits) > 0 }, "a commit waits for a standby")
	select {
	case err := <-ended:
		f.add("bob was told: %v", err)
		ended <- err
	case <-time.After(2 * time.Second): // long enough for a wrong acknowledgement to arrive
	}
	require.NoError(t, server.Reset(t.Context(), "synchronous_standby_names"))
	require.NoError(t, <-ended, "the outcome lookup waits until commits succeed again")
	return append(f.found, anomalies(t, primaryURL)...)
}

// A write stays invisible until a standby has it, however long that takes. Otherwise a client
// could read a write that a failover then loses.
func TestUnreplicatedCommitIsNotVisible(t *testing.T) {
	t.Parallel()
	require.Empty(t, unreplicatedRead(t))
}

// unreplicatedRead makes a commit wait for a missing standby until the node closes the
// connection. Meanwhile it checks that reads do not see the write.
func unreplicatedRead(t *testing.T) []string {
	const readFor = 7 * time.Second // longer than an attempt and its cleanup
	server, primaryURL := dedicatedServer(t)
	s := storagetest.Open(t, primaryURL, oneWorker, func(c *sqlstore.Config) { c.Committer.RequestTimeout = time.Minute })
	require.NoError(t, setWithin(t, s, "ann", 10*time.Second))
	require.NoError(t, server.Set(t.Context(), "synchronous_standby_names", "ANY 1 (missing)"))
	jobtest.Exec(t, storagetest.Conn(t, primaryURL), "CHECKPOINT") // commits wait only after the checkpointer has read the setting
	ended := make(chan error, 1)
	go func() { ended <- setWithin(t, s, "bob", time.Minute) }()
	var f findings
	for began := time.Now(); time.Since(began) < readFor && len(f.found) == 0; {
		state, err := s.Get(t.Context(), slotOf("cat", "bob"), "cat", "bob")
		if err != nil {
			f.add("reading failed: %v", err)
		} else if state.Version != 0 {
			f.add("bob's like was seen after %s, and no standby has it", time.Since(began))
		}
	}
	require.NoError(t, server.Reset(t.Context(), "synchronous_standby_names"))
	require.NoError(t, <-ended, "the write commits, in the first attempt or in a retry")
	return append(f.found, anomalies(t, primaryURL)...)
}

const cancelReplicationWaits = "SELECT count(*) FILTER (WHERE pg_cancel_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'likewise-write' AND wait_event = 'SyncRep'"

// R43: if the URL lists several hosts, the store finds a promoted standby within seconds. The
// store does not write to the old primary if that server comes back.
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
	require.NoError(t, setWithin(t, s, "ann", 20*time.Second))
	require.Eventually(t, func() bool { // replication is asynchronous
		return count(t, standby.URL("likewise"), "SELECT count(*) FROM reactions") == 1
	}, 20*time.Second, 20*time.Millisecond)

	require.NoError(t, server.Crash(t.Context()))
	promoted, err := standby.Promote(t.Context())
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, setWithin(t, s, "bob", 20*time.Second))
	t.Logf("the new primary was written after %s", time.Since(began))
	require.EqualValues(t, 2, count(t, promoted.URL("likewise"), "SELECT count(*) FROM reactions"))

	require.NoError(t, promoted.Crash(t.Context()))
	require.NoError(t, server.Restart(t.Context()))
	var f findings
	if err := setWithin(t, s, "cid", 5*time.Second); err == nil {
		f.add("written to a primary that was replaced")
	}
	if n := count(t, primaryURL, "SELECT count(*) FROM reactions"); n != 1 {
		f.add("%s", fmt.Sprintf("%d reactions where there was one", n))
	}
	return f.found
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
