package storage

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

// warmReads is how many connections for strong reads Warm opens.
const warmReads = 2

// Warm opens the connections that the first calls would wait for, and has their
// statements prepared: with a database that is far that takes a second, in which
// another node would give this one up. It writes nothing. It needs Run.
func (s *Store) Warm(ctx context.Context) error {
	// No reaction has this name.
	const nobody, nothing = UserID(""), VideoID("")
	if err := s.warmWriters(ctx); err != nil {
		return err
	}
	warming, ctx := errgroup.WithContext(ctx)
	for worker := range s.committer.cfg.Workers {
		warming.Go(func() error {
			_, err := s.Set(ctx, Set{Slot: Slot(worker), Video: nothing, User: nobody, Desired: None})
			return err
		})
	}
	for range warmReads {
		warming.Go(func() error {
			_, err := s.Get(ctx, 0, nothing, nobody)
			return err
		})
	}
	warming.Go(func() error {
		_, err := s.CountShards(ctx, Writer, nothing)
		return err
	})
	return warming.Wait()
}

// warmWriters opens a connection for each worker and one for the first crowd, all at
// once, or the second worker would get that of the first.
func (s *Store) warmWriters(ctx context.Context) error {
	opening, ctx := errgroup.WithContext(ctx)
	conns := make([]*pgxpool.Conn, s.committer.cfg.Workers+1)
	for i := range conns {
		opening.Go(func() (err error) {
			conns[i], err = acquire(ctx, s.writes)
			return err
		})
	}
	err := opening.Wait()
	for _, conn := range conns {
		if conn != nil {
			conn.Release()
		}
	}
	return err
}
