package sqlstore_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// benchStore returns a store with 300 videos that ann has liked.
func benchStore(b *testing.B) (s *sqlstore.Store, videos []storage.VideoID, keys []storage.Key) {
	b.Helper()
	s = storagetest.Store(b)
	for i := range 300 {
		video := storage.VideoID(fmt.Sprintf("video-%d", i))
		_, err := s.Set(b.Context(), set(video, "ann", storage.Like))
		require.NoError(b, err)
		videos, keys = append(videos, video), append(keys, annKey(video))
	}
	return s, videos, keys
}

func BenchmarkGet(b *testing.B) {
	s, _, keys := benchStore(b)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		p := keys[i%len(keys)]
		got, err := s.Get(b.Context(), p.Slot, p.Video, "ann")
		if err != nil || got.Reaction != storage.Like {
			b.Fatal(got, err)
		}
	}
}

func BenchmarkGetMany(b *testing.B) {
	s, _, keys := benchStore(b)
	for _, n := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("videos=%d", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				got, err := s.GetMany(b.Context(), "ann", keys[:n])
				if err != nil || len(got) != n {
					b.Fatal(len(got), err)
				}
			}
		})
	}
}

func BenchmarkCountShards(b *testing.B) {
	s, videos, _ := benchStore(b)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		got, err := s.CountShards(b.Context(), storage.Primary, videos[i%len(videos)])
		if err != nil || len(got.Shards) != 1 {
			b.Fatal(got, err)
		}
	}
}

func BenchmarkCountShardsOf(b *testing.B) {
	s, videos, _ := benchStore(b)
	for _, n := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("videos=%d", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				got, err := s.CountShardsOf(b.Context(), storage.Primary, videos[:n])
				if err != nil || len(got) != n {
					b.Fatal(len(got), err)
				}
			}
		})
	}
}

// BenchmarkSet measures group commit without the RPC layer. Many callers write concurrently,
// and every write changes a reaction. The result depends on the disk; see also "likewise bench
// commit".
func BenchmarkSet(b *testing.B) {
	const callers = 2048
	for _, videos := range []int{1, 100_000} {
		b.Run(fmt.Sprintf("videos=%d", videos), func(b *testing.B) {
			s := storagetest.Store(b)
			var next atomic.Int64
			act := func() error {
				for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
					video := storage.VideoID(fmt.Sprintf("video-%d", i%int64(videos)))
					result, err := s.Set(b.Context(), set(video, storage.UserID(fmt.Sprintf("user-%d", i)), storage.Like))
					if err != nil || !result.Changed {
						return fmt.Errorf("set %d: %v, %w", i, result, err)
					}
				}
				return nil
			}
			b.ReportAllocs()
			b.ResetTimer()
			var all errgroup.Group
			for range callers {
				all.Go(act)
			}
			require.NoError(b, all.Wait())
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "changes/s")
		})
	}
}
