package storagetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
)

// prepared holds the template databases that Copy clones, by name.
type prepared struct {
	mu    sync.Mutex
	ready map[string]*template // guarded by mu
}

// template is a database that is filled once and then cloned for each test.
type template struct {
	once     sync.Once
	database string
	err      error
}

// Copy returns the URL of a fresh copy of the template database called name, for tests that share a slow setup. prepare
// fills the empty template once for each name and process, and must close its connections. Copy needs PostgreSQL.
func Copy(t testing.TB, name string, prepare func(ctx context.Context, url string) error) string {
	t.Helper()
	NeedsPostgreSQL(t, "it copies a database")

	return fresh(t, func(s *server, ctx context.Context, database string) error {
		from := s.preparedAs(name)
		from.once.Do(func() { from.err = s.prepare(context.WithoutCancel(ctx), from, prepare) })
		if from.err != nil {
			return fmt.Errorf("preparing %q: %w", name, from.err)
		}
		return s.copy(ctx, from.database, database)
	})
}

func (s *server) preparedAs(name string) *template {
	s.prepared.mu.Lock()
	defer s.prepared.mu.Unlock()

	if s.prepared.ready == nil {
		s.prepared.ready = map[string]*template{}
	}
	if s.prepared.ready[name] == nil {
		s.prepared.ready[name] = &template{database: "likewise_test_" + random()}
	}
	return s.prepared.ready[name]
}

func (s *server) prepare(ctx context.Context, t *template, prepare func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	if err := s.pg.CreateDatabase(ctx, t.database); err != nil {
		return err
	}
	return prepare(ctx, s.pg.URL(t.database))
}

// dropPrepared drops the template databases that tests have filled and cloned.
func (s *server) dropPrepared(ctx context.Context) error {
	s.prepared.mu.Lock()
	defer s.prepared.mu.Unlock()

	var errs []error
	for _, t := range s.prepared.ready {
		errs = append(errs, s.pg.DropDatabase(ctx, t.database))
	}
	return errors.Join(errs...)
}
