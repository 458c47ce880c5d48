package fakecockroach_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/fakecockroach"
)

var upstream *postgres.Server

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	options := postgres.FromEnvironment()
	options.Durability = postgres.Volatile
	var err error
	if upstream, err = postgres.Start(ctx, options); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := m.Run()
	if err := errors.Join(upstream.Close(context.WithoutCancel(ctx)), goleak.Find()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// gateway starts a gateway and creates a database with three regions.
func gateway(t *testing.T, options ...func(*fakecockroach.Options)) (*fakecockroach.Server, string) {
	t.Helper()
	s := gatewayWithoutDatabase(t, options...)
	database := "crdb_" + strings.ToLower(rand.Text()[:10])
	conn := connect(t, s.URL(database))
	exec(t, conn, `CREATE DATABASE IF NOT EXISTS `+database+` PRIMARY REGION "eu" REGIONS "us", "ap" SURVIVE REGION FAILURE`)
	t.Cleanup(func() { require.NoError(t, upstream.DropDatabase(context.WithoutCancel(t.Context()), database)) })
	return s, s.URL(database)
}

func gatewayWithoutDatabase(t *testing.T, options ...func(*fakecockroach.Options)) *fakecockroach.Server {
	t.Helper()
	var o fakecockroach.Options
	for _, option := range options {
		option(&o)
	}
	s, err := fakecockroach.New(t.Context(), upstream.URL("postgres"), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func connect(t *testing.T, url string, settings ...string) *pgx.Conn {
	t.Helper()
	cfg, err := pgx.ParseConfig(url)
	require.NoError(t, err)
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		cfg.RuntimeParams[name] = value
	}
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

func exec(t *testing.T, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql, args...)
	require.NoError(t, err, sql)
}

// refused asserts that a statement fails with the given SQLSTATE.
func refused(t *testing.T, conn *pgx.Conn, code, sql string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql)
	requireState(t, code, err)
}

func requireState(t *testing.T, code string, err error) {
	t.Helper()
	var pgErr *pgconn.PgError
	require.ErrorAs(t, err, &pgErr)
	require.Equal(t, code, pgErr.Code, pgErr.Message)
}

func value[T any](t *testing.T, conn *pgx.Conn, sql string, args ...any) T {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql, args...) // CollectExactlyOneRow returns the error
	v, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[T])
	require.NoError(t, err, sql)
	return v
}

// slotsTable creates a table with the locality of Likewise's regional tables.
const slotsTable = `CREATE TABLE IF NOT EXISTS slots (
	slot INT8 NOT NULL,
	home_region crdb_internal_region NOT NULL AS (
		CASE WHEN slot <= 85 THEN 'eu' WHEN slot <= 170 THEN 'us' ELSE 'ap' END) STORED,
	next_offset INT8 NOT NULL DEFAULT 1,
	CONSTRAINT slots_pkey PRIMARY KEY (slot)
) LOCALITY REGIONAL BY ROW AS home_region;`

const videosTable = `CREATE TABLE IF NOT EXISTS videos (video_id TEXT NOT NULL, state INT2 NOT NULL, CONSTRAINT videos_pkey PRIMARY KEY (video_id)) LOCALITY GLOBAL`
