//go:build faults

package sqlstore_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/counts"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// openWithStandby opens a store that reads counts from a standby of its database.
func openWithStandby(t *testing.T, url, standbyURL string, options ...storagetest.Option) *sqlstore.Store {
	t.Helper()
	return storagetest.Open(t, url, append(options, func(c *sqlstore.Config) { c.FollowerURL = standbyURL })...)
}

// R42: counts are read from the standby, and report their source and as-of.
func TestCountsComeFromTheStandby(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := openWithStandby(t, url, storagetest.SharedStandbyURL(t, url))
	began, err := s.DB.Now(t.Context())
	require.NoError(t, err)

	result := storagetest.Write(t, s, "cat", "ann", storage.Like)
	got := awaitFollowerCount(t, s, "cat", result.CommittedAt)
	require.Equal(t, storage.Follower, got.Source)
	require.Equal(t, storage.Tally{Likes: 1}, sum(got))
	require.Equal(t, storage.VideoActive, got.Video)
	require.True(t, got.AsOf.After(began))

	setState(t, s, "cat", storage.VideoDeleted)
	var many []storage.CountShards
	wait.Until(t, "the follower sees the video's state", func() bool {
		var err error
		many, err = s.CountShardsOf(t.Context(), storage.Follower, []storage.VideoID{"nowhere", "cat"})
		return err == nil && many[1].Video == storage.VideoDeleted
	})
	require.Equal(t, many[0].AsOf, many[1].AsOf, "both counts come from one snapshot")
	require.Equal(t, storage.Follower, many[0].Source)
	require.Empty(t, many[0].Shards)
	require.Equal(t, storage.Tally{Likes: 1}, sum(many[1]))

	strong := readCounts(t, s, storage.Primary, "cat")
	require.Equal(t, storage.Primary, strong.Source)
}

// R42
func TestCountChangesComeFromTheStandby(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	testCountChanges(t, openWithStandby(t, url, storagetest.SharedStandbyURL(t, url)), url)
}

// The store reads no counts from a standby of a different database.
func TestStandbyOfWrongDatabaseIsRejected(t *testing.T) {
	t.Parallel()
	other := storagetest.URL(t)
	storagetest.Open(t, other) // writes heartbeats
	standby := storagetest.SharedStandby(t)
	b := newStandbyFixture(t, standby)
	b.awaitFresh(t)
	awaitFollowerError(t, openWithStandby(t, b.url, storagetest.StandbyURL(t, standby, other)), counts.FollowerWrongDatabase)

	t.Run("a copy with the original's heartbeat is rejected too", func(t *testing.T) {
		copied := storagetest.URL(t)
		storagetest.Exec(t, storagetest.Conn(t, copied), "INSERT INTO heartbeat (name, beat_at, identity) VALUES ('primary', now(), $1)", storagetest.Open(t, b.url).Identity())
		s := openWithStandby(t, b.url, storagetest.SharedStandbyURL(t, copied))
		wait.Until(t, "the follower is refused for its database", func() bool {
			_, err := s.CountShards(t.Context(), storage.Follower, "cat")
			refused, ok := errors.AsType[*counts.FollowerError](err)
			return ok && refused.State == counts.FollowerWrongDatabase
		})
	})

	t.Run("the primary is rejected as a standby too", func(t *testing.T) {
		awaitFollowerError(t, openWithStandby(t, b.url, b.url), counts.FollowerPromoted)
	})
}

// awaitFollowerError waits until follower reads fail with the wanted state. Earlier reads must
// fail too, but may report another state if the follower is slow.
func awaitFollowerError(t *testing.T, s *sqlstore.Store, want counts.FollowerState) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("the follower is %s", want), func() bool {
		_, err := s.CountChanges(t.Context(), nil, 0)
		require.Error(t, err)

		_, err = s.CountShards(t.Context(), storage.Follower, "cat")
		var refused *counts.FollowerError
		require.ErrorAs(t, err, &refused)
		return refused.State == want
	})
}

// A standby may come up while the primary is down. The node then verifies the standby with the
// database id that it read from the primary earlier.
func TestStandbyIsUsedIfItStartsWhilePrimaryIsDown(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	standby, standbyURL := startProxy(t, storagetest.SharedStandbyURL(t, url))
	primary, primaryURL := startProxy(t, url)
	standbyDown := standby.Arm(pgproxy.Refuse())
	s := openWithStandby(t, primaryURL, standbyURL)
	result := storagetest.Write(t, s, "cat", "ann", storage.Like)
	direct := storagetest.Conn(t, storagetest.SharedStandbyURL(t, url))
	wait.Until(t, "the write is replayed", func() bool {
		var beat time.Time
		err := direct.QueryRow(t.Context(), "SELECT beat_at FROM heartbeat").Scan(&beat)
		return err == nil && beat.After(result.CommittedAt)
	})

	primaryDown := primary.Arm(pgproxy.Refuse())
	t.Cleanup(primaryDown.Heal)
	primary.ResetAll()
	standbyDown.Heal()
	got := awaitFollowerCount(t, s, "cat", result.CommittedAt)
	require.Equal(t, storage.Follower, got.Source)
	require.Equal(t, storage.Tally{Likes: 1}, sum(got))
}

// If the primary's URL lists several hosts, a standby among them serves no query. A standby
// cannot be the URL for strong reads either.
func TestStandbyInPrimaryURLIsSkipped(t *testing.T) { // R4
	t.Parallel()
	primary := storagetest.URL(t)
	standby := storagetest.SharedStandbyURL(t, primary)
	s := open(t, twoHosts(t, standby, primary)+"&target_session_attrs=read-write")
	done := storagetest.Write(t, s, "cat", "ann", storage.Like)
	state := readReaction(t, s, "cat", "ann")
	require.Equal(t, storage.State{Reaction: storage.Like, Version: done.Version}, state, "the write is visible without the standby's lag")
}

// CheckRights also checks the follower's database user, and the error names that user.
func TestCheckRightsCoversFollowerUser(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	user := createTestRole(t, text, `GRANT USAGE ON SCHEMA likewise TO $ROLE;
		GRANT SELECT ON videos, counter_shards, cursors, slots, reactions, changes, audits TO $ROLE`)
	proxy, proxied := startProxy(t, storagetest.SharedStandbyURL(t, text))
	core, logs := observer.New(zapcore.WarnLevel)
	store := storagetest.Open(t, text, func(c *sqlstore.Config) {
		c.FollowerURL, c.Log = modifyURL(t, proxied, user, ""), zap.New(core)
	})

	var refused *sqldb.ConnectError
	wait.Until(t, "the error lists the missing rights", func() bool { // wait until the standby has replayed the user and its grants
		refused = requireConnectError(t, store.DB.CheckRights(t.Context()))
		return refused.Cause == nil
	})
	require.Equal(t, sqldb.ReasonNoRights, refused.Reason)
	require.Equal(t, user, refused.User)
	require.Contains(t, proxied, refused.Address)
	require.Contains(t, refused.Missing[0], "GRANT SELECT ON likewise.heartbeat, likewise.topology TO")

	t.Run("an unreachable follower does not prevent startup", func(t *testing.T) {
		fault := proxy.Arm(pgproxy.Refuse())
		t.Cleanup(fault.Heal)
		proxy.ResetAll()
		require.NoError(t, store.DB.CheckRights(t.Context()))
		require.Equal(t, 1, logs.FilterMessageSnippet("could not reach the follower").Len())
	})

	storagetest.Exec(t, storagetest.Conn(t, text), refused.Missing[0])
	wait.Until(t, "the rights are replayed", func() bool { return store.DB.CheckRights(t.Context()) == nil })
}
