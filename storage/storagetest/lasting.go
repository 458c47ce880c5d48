package storagetest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
)

// exitCleanups holds the functions that AtExit has registered.
type exitCleanups struct {
	mu    sync.Mutex
	funcs []func(context.Context) error // guarded by mu
}

// AtExit is like t.Cleanup, but for a fixture that all tests of the process share. [Main] calls
// the cleanups in reverse order, after the last test and before it stops the database server.
func AtExit(cleanup func(context.Context) error) {
	shared.atExit.mu.Lock()
	defer shared.atExit.mu.Unlock()
	shared.atExit.funcs = append(shared.atExit.funcs, cleanup)
}

// LastingURL is like EmptyURL, but the database lasts until the last test of the process has ended.
func LastingURL(t testing.TB) string {
	t.Helper()
	s, name := running(t), "likewise_test_"+random()
	if err := s.database.CreateDatabase(t.Context(), name); err != nil {
		t.Fatalf("creating a database for all tests: %v", err)
	}
	AtExit(func(ctx context.Context) error { return s.database.DropDatabase(ctx, name) })
	return s.database.URL(name)
}

func (s *server) runExitCleanups() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.ddlTimeout())
	defer cancel()
	for _, cleanup := range slices.Backward(s.atExit.funcs) {
		err = errors.Join(err, cleanup(ctx))
	}
	return err
}
