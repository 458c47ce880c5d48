package storagetest

import (
	"context"
	"errors"
	"fmt"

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
	// Migrate through a temporary emulator, and close it afterwards. PostgreSQL cannot copy the template database
	// while an emulator is connected to it.
	gateway, err := fakecockroach.New(ctx, s.pg.URL(s.template), fakecockroach.Options{})
	if err != nil {
		return err
	}
	if err := errors.Join(migrate(ctx, gateway.URL(s.template)), gateway.Close()); err != nil {
		return err
	}

	if gateway, err = fakecockroach.New(ctx, s.pg.URL(s.template), fakecockroach.Options{}); err != nil {
		return err
	}
	s.database = emulation{s.pg, gateway}
	return nil
}
