//go:build environments

package fakecockroach

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/deploy/local/postgres"
)

// upstream is the PostgreSQL server that stores the data of all emulators in these tests.
var upstream *postgres.Server

func TestMain(m *testing.M) {
	options := postgres.FromEnvironment()
	options.Durability = postgres.Volatile
	var err error
	if upstream, err = postgres.Start(context.Background(), options); err == nil {
		m.Run()
		err = errors.Join(upstream.Close(context.Background()), goleak.Find())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// startGateway starts an emulated CockroachDB node, and returns it with the URL of a new three-region database. The
// database has a regional table named "slots", with 256 rows, and a GLOBAL table named "videos".
func startGateway(t *testing.T, o Options) (*Server, string) {
	t.Helper()
	s, err := New(t.Context(), upstream.URL("postgres"), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	database := "crdb_" + strings.ToLower(rand.Text())
	exec(t, dial(t, s.URL(database)),
		`CREATE DATABASE IF NOT EXISTS `+database+` PRIMARY REGION "eu" REGIONS "us", "ap" SURVIVE REGION FAILURE`,
		`CREATE TABLE videos (video_id TEXT PRIMARY KEY) LOCALITY GLOBAL`,
		`CREATE TABLE slots (
			slot INT8 PRIMARY KEY,
			home_region crdb_internal_region NOT NULL AS (CASE WHEN slot < 100 THEN 'eu' ELSE 'us' END) STORED,
			next_offset INT8 NOT NULL DEFAULT 1
		) LOCALITY REGIONAL BY ROW AS home_region`,
		`INSERT INTO slots (slot) SELECT generate_series(0, 255)`)
	return s, s.URL(database)
}

func dial(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

func exec(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		require.NoError(t, tryExec(t, conn, sql), sql)
	}
}

// tryExec runs a statement in the simple protocol.
func tryExec(t *testing.T, conn *pgx.Conn, sql string) error {
	_, err := conn.Exec(t.Context(), sql)
	return err
}

// pipeline runs statements in one pipeline of the extended protocol.
func pipeline(t *testing.T, conn *pgx.Conn, statements ...string) error {
	batch := &pgx.Batch{}
	for _, sql := range statements {
		batch.Queue(sql)
	}
	return conn.SendBatch(t.Context(), batch).Close()
}

func requireSQLState(t *testing.T, code string, err error) {
	t.Helper()
	var pgErr *pgconn.PgError
	require.ErrorAs(t, err, &pgErr)
	require.Equal(t, code, pgErr.Code, pgErr.Message)
}
