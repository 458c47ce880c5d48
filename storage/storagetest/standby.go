package storagetest

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
)

// Standby starts a hot standby of the shared server and closes it when the test ends. Only this
// test uses the standby, so the test may pause, stop or kill it. The standby also replays the
// writes of other tests.
func Standby(t testing.TB) *postgres.Standby {
	t.Helper()
	NeedsPostgreSQL(t, "only PostgreSQL has hot standbys")
	s := running(t)

	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	standby, err := s.pg.Standby(ctx, postgres.StandbyOptions{Name: "standby_" + random()})
	if err != nil {
		t.Fatalf("starting this test's standby: %v", err)
	}

	t.Cleanup(func() {
		ctx, cancel := cleanupContext(t)
		defer cancel()
		if err := standby.Close(ctx); err != nil {
			t.Errorf("closing this test's standby: %v", err)
		}
	})
	return standby
}

// sharedStandby holds the standby that SharedStandby starts at its first call.
type sharedStandby struct {
	start   sync.Once
	standby *postgres.Standby // set by start, nil if that failed
	err     error             // why start failed
}

// SharedStandby returns a hot standby that all tests of the process share. A test may read from
// it and inject faults through a proxy. A test that pauses replay or stops the standby must use
// Standby instead.
func SharedStandby(t testing.TB) *postgres.Standby {
	t.Helper()
	NeedsPostgreSQL(t, "only PostgreSQL has hot standbys")
	s := running(t)

	s.shared.start.Do(func() {
		// The standby outlives the first test, so it must not use that test's cancellation.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), startTimeout)
		defer cancel()
		s.shared.standby, s.shared.err = s.pg.Standby(ctx, postgres.StandbyOptions{Name: "standby_shared_" + random()})
	})
	if s.shared.err != nil {
		t.Fatalf("starting the tests' standby: %v", s.shared.err)
	}
	return s.shared.standby
}

// SharedStandbyURL returns the URL of a database on the shared standby. It waits until the database
// exists there.
func SharedStandbyURL(t testing.TB, at string) string {
	t.Helper()
	onStandby := StandbyURL(t, SharedStandby(t), at)
	wait.Until(t, "the database exists on the standby", func() bool {
		conn, err := pgx.Connect(t.Context(), onStandby)
		return err == nil && conn.Close(t.Context()) == nil
	})
	return onStandby
}

// stop closes the standby, if it was started.
func (s *sharedStandby) stop(ctx context.Context) error {
	if s.standby == nil {
		return nil
	}
	return s.standby.Close(ctx)
}

// StandbyURL converts a database's URL on the primary to its URL on a standby.
func StandbyURL(t testing.TB, standby *postgres.Standby, at string) string {
	t.Helper()
	return standby.URL(databaseName(at))
}
