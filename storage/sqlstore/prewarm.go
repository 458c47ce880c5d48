package sqlstore

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// prewarmReads is the number of connections for strong reads that Prewarm opens.
const prewarmReads = 2

// Prewarm opens connections and prepares statements before the first calls need them. With a
// distant database this takes a second, so a request forwarded by another node could otherwise
// time out. Prewarm writes nothing. Call it while Store.Run is running.
func (s *Store) Prewarm(ctx context.Context) error {
	// No real reaction has empty ids, so the warm-up calls touch no user's data.
	const noUser, noVideo = storage.UserID(""), storage.VideoID("")
	if err := s.prewarmWriters(ctx); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for worker := range s.workers {
		group.Go(func() error {
			_, err := s.Set(ctx, storage.Set{Slot: storage.Slot(worker), Video: noVideo, User: noUser, Desired: storage.None})
			return err
		})
	}
	for range prewarmReads {
		group.Go(func() error {
			_, err := s.Get(ctx, 0, noVideo, noUser)
			return err
		})
	}
	group.Go(func() error {
		_, err := s.CountShards(ctx, storage.Primary, noVideo)
		return err
	})
	return group.Wait()
}

// prewarmWriters opens a connection for each write transaction that normally runs concurrently, plus
// one spare. It holds them all at once, because the pool would otherwise reuse the first connection.
func (s *Store) prewarmWriters(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	conns := make([]*pgxpool.Conn, s.workers+1)
	for i := range conns {
		group.Go(func() (err error) {
			conns[i], err = sqldb.Acquire(ctx, s.Writes)
			return err
		})
	}
	err := group.Wait()
	for _, conn := range conns {
		if conn != nil {
			conn.Release()
		}
	}
	return err
}
