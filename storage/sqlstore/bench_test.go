package sqlstore_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/postgres"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// BenchmarkCommitPath measures group commit without the RPC layer.
func BenchmarkCommitPath(b *testing.B) {
	for _, videos := range []int64{1, 100_000} {
		b.Run(fmt.Sprintf("videos=%d", videos), func(b *testing.B) { measureLikes(b, durableStore(b), videos) })
	}
}

// BenchmarkCountingModes measures writes to one video, with synchronous and with asynchronous counting.
func BenchmarkCountingModes(b *testing.B) {
	b.Run("sync", func(b *testing.B) { measureLikes(b, durableStore(b), 1) })

	b.Run("async", func(b *testing.B) {
		s := durableStore(b)
		storagetest.CountAsynchronously(b, s)
		storagetest.RunJob(b, projection.New(s.DB, storage.AllSlots, zap.NewNop(), nil).Run)

		measureLikes(b, s, 1)
	})
}

// durableStore returns a store of one region on a new PostgreSQL server. Unlike the tests' shared server, it uses fsync.
func durableStore(b *testing.B) *sqlstore.Store {
	server, err := postgres.Start(b.Context(), postgres.Options{})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, server.Close(context.WithoutCancel(b.Context()))) })

	s := storagetest.Open(b, server.URL("postgres"), func(cfg *sqlstore.Config) {
		// As in a deployment with one region, a video with few writes keeps its counts in a single row.
		cfg.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 0 }
	})
	require.NoError(b, s.Schema.Migrate(b.Context(), schema.Spec{Homes: storagetest.HomesOf("eu")}))

	return s
}

// measureLikes stores the likes of b.N new users from concurrent callers, spread evenly over a number of videos.
func measureLikes(b *testing.B, s *sqlstore.Store, videos int64) {
	b.ReportAllocs()
	b.ResetTimer()

	var next atomic.Int64
	var callers errgroup.Group
	for range 2048 {
		callers.Go(func() error {
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				result, err := s.Set(b.Context(), storagetest.Set(fmt.Sprint("video-", i%videos), fmt.Sprint("user-", i), storage.Like))
				if err != nil || !result.Changed {
					return fmt.Errorf("set %d: %v, %w", i, result, err)
				}
			}
			return nil
		})
	}
	require.NoError(b, callers.Wait())

	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "changes/s")
}
