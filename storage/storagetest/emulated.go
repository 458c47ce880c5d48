package storagetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/fakecockroach"
)

// emulated is the value of LIKEWISE_TEST_DATABASE that selects the emulation of CockroachDB.
const emulated = "emulated"

// emulation is a PostgreSQL server whose clients connect through the emulation of CockroachDB.
type emulation struct {
	*postgres.Server
	gateway *fakecockroach.Server
}

func (e emulation) URL(database string) string { return e.gateway.URL(database) }

// Close stops the CockroachDB emulator and the PostgreSQL server behind it. It returns an error if the emulator has
// refused any statement of the tests.
func (e emulation) Close(ctx context.Context) error {
	err := errors.Join(e.gateway.Close(), e.Server.Close(ctx))
	if refusals := e.gateway.Refusals(); len(refusals) > 0 {
		return errors.Join(err, fmt.Errorf("the emulation refused statements: %q", refusals))
	}
	return err
}

// emulate puts the CockroachDB emulator, a proxy, in front of the PostgreSQL server. The migration of the template
// database and all tests then connect through the emulator.
func (s *server) emulate(ctx context.Context) error {
	if err := s.migrateEmulated(ctx, s.template); err != nil {
		return err
	}

	gateway, err := fakecockroach.New(ctx, s.pg.URL(s.template), fakecockroach.Options{})
	if err != nil {
		return err
	}
	s.database = emulation{s.pg, gateway}
	return nil
}

// migrateEmulated migrates a template database through a temporary emulator. It closes the emulator afterwards, because
// PostgreSQL cannot copy a database that has connections.
func (s *server) migrateEmulated(ctx context.Context, template string) error {
	gateway, err := fakecockroach.New(ctx, s.pg.URL(template), fakecockroach.Options{})
	if err != nil {
		return err
	}
	return errors.Join(migrate(ctx, gateway.URL(template)), gateway.Close())
}

// CockroachTablesURL is like [URL], but the PostgreSQL database has CockroachDB's schema. Pass the URL to [Emulate].
func CockroachTablesURL(t testing.TB) string {
	t.Helper()
	NeedsPostgreSQL(t, "it runs on an emulation in front of PostgreSQL")

	s := running(t)
	s.cockroach.create.Do(func() {
		s.cockroach.template = databaseName(LastingURL(t))
		s.cockroach.err = s.migrateEmulated(t.Context(), s.cockroach.template)
	})
	require.NoError(t, s.cockroach.err)

	return fresh(t, func(s *server, ctx context.Context, name string) error {
		return s.copy(ctx, s.cockroach.template, name)
	})
}

// cockroachTables holds the template database that CockroachTablesURL creates at its first call.
type cockroachTables struct {
	create   sync.Once
	template string
	err      error
}

// Emulate starts an emulated CockroachDB node in front of a PostgreSQL database, and returns the URL through that node.
// The test fails if the emulator refuses a statement.
func Emulate(t testing.TB, direct string, options fakecockroach.Options) (*fakecockroach.Server, string) {
	t.Helper()

	gateway, err := fakecockroach.New(t.Context(), direct, options)
	require.NoError(t, err)

	t.Cleanup(func() {
		require.NoError(t, gateway.Close())
		require.Empty(t, gateway.Refusals())
	})
	return gateway, gateway.URL(databaseName(direct))
}
