package storage_test

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/cockroach"
)

// emulated is a database behind a server that speaks CockroachDB: see package
// cockroach for what a test on it does not show.
type emulated struct {
	*cockroach.Server

	url    string // through the server
	direct string // of the PostgreSQL behind it, to look into it
}

// onCockroach makes a database with the schema in it. What its server refuses
// without having been told to fails the test.
func onCockroach(t *testing.T, options ...func(*cockroach.Options)) *emulated {
	t.Helper()
	return emulate(t, storagetest.Copy(t, "emulated CockroachDB", migrateEmulated), options...)
}

// migrateEmulated migrates a database through an emulation of its own.
func migrateEmulated(ctx context.Context, direct string) error {
	server, err := cockroach.New(ctx, direct, cockroach.Options{})
	if err != nil {
		return err
	}
	defer server.Close() //nolint:errcheck // what was migrated is
	store, err := storage.Open(ctx, storage.Config{URL: behind(server, direct)})
	if err != nil {
		return err
	}
	defer store.Close()
	return store.Migrate(ctx, storagetest.Regions())
}

// behind is the address of a database of PostgreSQL's behind a server.
func behind(server *cockroach.Server, direct string) string {
	u, err := url.Parse(direct)
	if err != nil {
		return direct
	}
	return server.URL(strings.TrimPrefix(u.Path, "/"))
}

// unmigrated is a database with nothing in it.
func unmigrated(t *testing.T, options ...func(*cockroach.Options)) *emulated {
	t.Helper()
	storagetest.NeedsPostgreSQL(t, "it runs on an emulation in front of PostgreSQL")
	return emulate(t, storagetest.EmptyURL(t), options...)
}

func emulate(t *testing.T, direct string, options ...func(*cockroach.Options)) *emulated {
	t.Helper()
	var o cockroach.Options
	for _, option := range options {
		option(&o)
	}
	server, err := cockroach.New(t.Context(), direct, o)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		require.Empty(t, server.Refusals())
	})
	return &emulated{Server: server, url: behind(server, direct), direct: direct}
}

// open runs a store on the database. Its workers are few: there is one machine.
func (e *emulated) open(t *testing.T, options ...storagetest.Option) *storage.Store {
	t.Helper()
	few := func(c *storage.Config) { c.Committer.Workers = 3 }
	return storagetest.Open(t, e.url, append([]storagetest.Option{few}, options...)...)
}

// database is e as a scenario wants it.
func (e *emulated) database() database { return database{e.url, e.direct} }

func TestCockroachDialectServes(t *testing.T) { // R42, R45
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	require.Equal(t, storage.CockroachDB, s.Dialect())
	topology, err := s.Topology(t.Context())
	require.NoError(t, err)
	require.Equal(t, storagetest.Regions(), topology.Regions)

	for _, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.None, storage.Like} {
		got, err := s.Set(t.Context(), set("cat", "ann", desired))
		require.NoError(t, err)
		require.True(t, got.Changed)
		require.False(t, got.CommittedAt.IsZero())
		state, err := s.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
		require.NoError(t, err)
		require.Equal(t, storage.State{Reaction: desired, Version: got.Version}, state)
	}
	requireExact(t, s, "cat", storage.Tally{Likes: 1})
	require.Empty(t, anomalies(t, e.direct))
}

// deploy/README.md states this number.
func TestHowManyConnectionsANodeHasToCockroachDB(t *testing.T) {
	t.Parallel()
	require.Equal(t, 215, storage.Connections(storagetest.Open(t, onCockroach(t).url)))
}
