//go:build environments

package sqlstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// emulated is a PostgreSQL database behind the CockroachDB emulator. Package fakecockroach lists
// the limits of the emulation.
type emulated struct {
	*fakecockroach.Server

	url    string // connects through the emulator
	direct string // connects to PostgreSQL directly, for inspection
}

// onCockroach creates a migrated database behind the CockroachDB emulator. The test fails if the emulator rejects a
// statement, unless the test injected that error.
func onCockroach(t *testing.T, options ...func(*fakecockroach.Options)) *emulated {
	t.Helper()
	return emulate(t, storagetest.CockroachTablesURL(t), options...)
}

// unmigrated creates an empty database behind the emulator.
func unmigrated(t *testing.T, options ...func(*fakecockroach.Options)) *emulated {
	t.Helper()
	storagetest.NeedsPostgreSQL(t, "it runs on an emulation in front of PostgreSQL")
	return emulate(t, storagetest.EmptyURL(t), options...)
}

func emulate(t *testing.T, direct string, options ...func(*fakecockroach.Options)) *emulated {
	t.Helper()
	var o fakecockroach.Options
	for _, option := range options {
		option(&o)
	}
	server, url := storagetest.Emulate(t, direct, o)
	return &emulated{Server: server, url: url, direct: direct}
}

// open runs a store on the database. It uses few workers, because all tests share one machine.
func (e *emulated) open(t *testing.T, options ...storagetest.Option) *sqlstore.Store {
	t.Helper()
	few := func(c *sqlstore.Config) { c.Committer.Workers = 3 }
	return storagetest.Open(t, e.url, append([]storagetest.Option{few}, options...)...)
}

// database returns the URL through the emulator and the direct URL, for test scenarios that also run on plain
// PostgreSQL.
func (e *emulated) database() database { return database{e.url, e.direct} }

// A read of one region's rows hangs, as if that region were down. A read of another region's rows must not queue behind
// the hanging read.
func TestCockroachRegionThatIsDownDelaysNoReadOfAnotherRegion(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t, func(c *sqlstore.Config) { c.MaxConnections = 10 })
	s.DB.LoadPlacement(t.Context())
	stall := e.Inject(fakecockroach.Rule{On: "WHERE r.version IS NOT NULL", Do: fakecockroach.Stall()})
	stalled := make(chan error, 1)
	go func() {
		_, err := s.Get(t.Context(), 0, "cat", "ann")
		stalled <- err
	}()
	<-stall.Triggered()
	_, err := s.Get(t.Context(), storage.Slots-1, "cat", "bob")
	require.NoError(t, err)
	require.Empty(t, stalled)
	stall.Heal()
	require.NoError(t, <-stalled)
}

// R46: CockroachDB's RESTORE recreates each table with a new table id. The store detects a restore by that id, so the
// test imitates a restore by recreating a table.
func TestCockroachRestoreChangesIdentity(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	written := storagetest.Write(t, s, "cat", "ann", storage.Like)
	require.Equal(t, s.Identity(), written.Identity)

	storagetest.Exec(t, storagetest.Conn(t, e.direct), "ALTER TABLE counter_shards RENAME TO replaced; CREATE TABLE counter_shards (LIKE replaced INCLUDING ALL)")
	wait.Until(t, "the heartbeat notices the restore", func() bool { return s.Identity() != written.Identity })
	require.False(t, s.DB.Heartbeat.MinAsOf.Allows(written.CommittedAt), "a follower read could see the replaced table")
	require.NoError(t, s.DB.Transact(t.Context(), func(ctx context.Context, tx *sqldb.Tx) error {
		require.NoError(t, tx.Flush(ctx))
		require.Equal(t, s.Identity(), tx.Identity(), "jobs compare these identities")
		return nil
	}))
}

// If a node's maximum number of connections changes, update deploy/docs/cockroachdb.md.
func TestCockroachMaxConnectionsPerNode(t *testing.T) {
	t.Parallel()
	require.Equal(t, 215, sqlstore.Connections(storagetest.Open(t, onCockroach(t).url)))
}
