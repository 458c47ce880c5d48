package sqlstore

import (
	"context"

	"golang.org/x/sync/errgroup"

	"likewise/storage"
)

// Prewarm opens connections and prepares statements in advance. With a distant database that work takes about a second,
// long enough to make a node's first requests time out. Prewarm writes nothing. Call it while Store.Run is running.
func (s *Store) Prewarm(ctx context.Context) error {
	// No real reaction has empty ids, so the warm-up calls touch no user's data.
	const noUser, noVideo = storage.UserID(""), storage.VideoID("")

	group, ctx := errgroup.WithContext(ctx)
	for worker := range s.workers { // the transactions overlap, so each opens its own connection
		group.Go(func() error {
			_, err := s.Set(ctx, storage.Set{Slot: storage.Slot(worker), Video: noVideo, User: noUser, Desired: storage.None})
			return err
		})
	}

	for range s.sharedReads {
		group.Go(func() error {
			_, err := s.queryReactions(ctx, reactionKeys{})
			return s.DB.ReadError(err)
		})
	}

	group.Go(func() error {
		_, err := s.CountShards(ctx, storage.Primary, noVideo)
		return err
	})

	return group.Wait()
}
