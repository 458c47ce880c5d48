package sqlstore_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

const foreignSlots = "CREATE TABLE slots (slot INT8 PRIMARY KEY, room TEXT)"

// foreignTable migrates a database in which another application has created a table.
func foreignTable(table, create string) scenario {
	return func(t *testing.T) (found []string) {
		t.Helper()
		storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
		url := storagetest.EmptyURL(t)
		storagetest.Exec(t, storagetest.Conn(t, url), "CREATE SCHEMA likewise; "+create)
		conn := storagetest.Conn(t, url)
		const relations = "SELECT count(*) FROM pg_class"
		before := storagetest.Number(t, conn, relations)
		err := migrate(t, storagetest.Open(t, url))
		isTable := storagetest.Number(t, conn, "SELECT count(*) FROM pg_tables WHERE tablename = '"+table+"'") > 0
		if storagetest.Number(t, conn, relations) != before || isTable && storagetest.Number(t, conn, "SELECT count(*) FROM "+table) > 0 {
			found = append(found, "migrate changed the database")
		}
		if foreign, ok := errors.AsType[*schema.ForeignTableError](err); !ok || foreign.Table != table {
			found = append(found, fmt.Sprintf("migrate returned %v", err))
		}
		return found
	}
}

// R47
func TestMigrateWithForeignTableChangesNothing(t *testing.T) {
	t.Parallel()
	for table, create := range map[string]string{
		"slots":        foreignSlots,
		"videos":       "CREATE TABLE videos (video_id UUID, state INT2, generation INT8, updated_at TIMESTAMPTZ)",
		"heartbeat":    "CREATE TABLE heartbeat (name TEXT PRIMARY KEY, beat_at TIMESTAMPTZ, identity TEXT, host TEXT NOT NULL)",
		"nodes":        "CREATE VIEW nodes AS SELECT ''::TEXT AS name, 1::INT8 AS incarnation, now() AS started_at WHERE false",
		"topology":     "CREATE TABLE topology ()",
		"videos_pkey":  "CREATE TABLE videos (id INT8 PRIMARY KEY); ALTER TABLE videos RENAME TO films",
		"video_counts": "CREATE VIEW video_counts AS SELECT '' AS video_id, 1::INT8 AS likes, 1::INT8 AS dislikes",
		"reactions":    "CREATE TYPE reactions AS ENUM ('like')",

		"reactions_by_user": "CREATE TABLE emojis (user_id INT8); CREATE INDEX reactions_by_user ON emojis (user_id)",
	} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, foreignTable(table, create)(t))
		})
	}
}

// R47
func TestMigrateOnCurrentSchemaDoesNotWaitForBackup(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
	url := storagetest.URL(t)
	storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN; LOCK heartbeat, slots, reactions IN ACCESS SHARE MODE")
	require.NoError(t, migrate(t, storagetest.Open(t, url)))
}

// R47
func TestSchemaWithAnotherHashIsRefused(t *testing.T) {
	t.Parallel()

	url := storagetest.URL(t)
	s := storagetest.Open(t, url)
	require.NoError(t, s.Schema.CheckVersion(t.Context()))

	storagetest.Exec(t, storagetest.Conn(t, url), "UPDATE likewise_versions SET schema_hash = 'other'")
	require.ErrorIs(t, s.Schema.CheckVersion(t.Context()), schema.ErrSchemaDiffers)
	require.ErrorIs(t, migrate(t, s), schema.ErrSchemaDiffers)
}

func TestMigrateFromSeveralNodesConcurrently(t *testing.T) { // R30
	t.Parallel()
	url := storagetest.EmptyURL(t)
	var nodes errgroup.Group
	for node := range 4 {
		store := storagetest.Open(t, url)
		spec := schema.Spec{Homes: storagetest.HomesOf(fmt.Sprint("region-", node))}
		nodes.Go(func() error {
			return errors.Join(store.Schema.Migrate(t.Context(), spec), store.Schema.Migrate(t.Context(), spec))
		})
	}
	require.NoError(t, nodes.Wait())
	topology := readTopology(t, storagetest.Open(t, url))
	require.EqualValues(t, 1, topology.Epoch)
	require.Equal(t, storagetest.HomesOf(topology.Regions[0]), topology.Regions, "the whole topology comes from one node")
}

func TestEmptyDatabaseReportsMissingSchema(t *testing.T) {
	t.Parallel()
	s := storagetest.Open(t, storagetest.EmptyURL(t))
	_, err := s.Schema.Topology(t.Context())
	require.ErrorIs(t, err, sqldb.ErrNoSchema)
	_, err = s.Schema.Layout(t.Context())
	require.ErrorIs(t, err, sqldb.ErrNoSchema)
	_, err = s.KnownRegions(t.Context())
	require.Error(t, err)
}
