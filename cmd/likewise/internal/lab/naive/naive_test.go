package naive

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// run opens a Feeder, calls feed and waits until all events are applied.
func run(t *testing.T, cfg FeederConfig, feed func(context.Context, *Feeder) error) *Feeder {
	t.Helper()
	f, err := OpenFeeder(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(f.Close)

	g, ctx := errgroup.WithContext(t.Context())
	g.Go(func() error { return f.Run(ctx) })
	require.NoError(t, feed(ctx, f))
	f.Finish()
	require.NoError(t, g.Wait())
	return f
}

func offBy(t *testing.T, f *Feeder, truth map[storage.VideoID]storage.Tally) (blind, readThenWrite int64) {
	t.Helper()
	tallies, err := f.Blind(t.Context())
	require.NoError(t, err)
	blind = OffBy(tallies, truth)
	tallies, err = f.ReadThenWrite(t.Context())
	require.NoError(t, err)
	return blind, OffBy(tallies, truth)
}

func TestNaiveCounters(t *testing.T) {
	t.Parallel()
	t.Run("both counters are exact without concurrency and duplicates", func(t *testing.T) {
		f := run(t, FeederConfig{URL: storagetest.EmptyURL(t), Workers: 1, Queue: 1}, func(ctx context.Context, f *Feeder) error { // a full queue blocks Feed
			for _, e := range []Event{
				{"cat", storage.None, storage.Like},
				{"cat", storage.None, storage.Like},
				{"cat", storage.Like, storage.Dislike},
				{"cat", storage.Like, storage.Like},
				{"dog", storage.None, storage.Dislike},
				{"dog", storage.Dislike, storage.None},
			} {
				if err := f.Feed(ctx, e); err != nil {
					return err
				}
			}
			return nil
		})
		blind, readThenWrite := offBy(t, f, map[storage.VideoID]storage.Tally{"cat": {Likes: 1, Dislikes: 1}})
		require.Zero(t, blind)
		require.Zero(t, readThenWrite)
		require.EqualValues(t, 5, f.Fed(), "an event that changes nothing is not fed")
	})

	t.Run("a request that is sent twice is counted twice", func(t *testing.T) {
		f := run(t, FeederConfig{URL: storagetest.EmptyURL(t), Workers: 1}, func(ctx context.Context, f *Feeder) error {
			like := Event{"cat", storage.None, storage.Like}
			if err := f.Feed(ctx, like); err != nil {
				return err
			}
			return f.Feed(ctx, like)
		})
		blind, readThenWrite := offBy(t, f, map[storage.VideoID]storage.Tally{"cat": {Likes: 1}})
		require.EqualValues(t, 1, blind)
		require.EqualValues(t, 1, readThenWrite)
	})

	t.Run("reading and then writing loses updates under concurrency, adding blindly does not", func(t *testing.T) {
		url := storagetest.EmptyURL(t)
		blocker, observer := storagetest.Conn(t, url), storagetest.Conn(t, url)
		f := run(t, FeederConfig{URL: url, Workers: 2}, func(ctx context.Context, f *Feeder) error {
			storagetest.Exec(t, blocker, "BEGIN; LOCK naive_read_then_write IN SHARE MODE")
			for workers := range int64(2) {
				require.NoError(t, f.Feed(ctx, Event{"hot", storage.None, storage.Like}))
				wait.Until(t, "a worker has read the count and waits to write it", func() bool {
					return storagetest.Number(t, observer, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") > workers
				})
			}
			storagetest.Exec(t, blocker, "ROLLBACK")
			return nil
		})
		blind, readThenWrite := offBy(t, f, map[storage.VideoID]storage.Tally{"hot": {Likes: 2}})
		require.Zero(t, blind)
		require.EqualValues(t, 1, readThenWrite)
	})

	t.Run("OpenFeeder resets the counts", func(t *testing.T) {
		url := storagetest.EmptyURL(t)
		run(t, FeederConfig{URL: url}, func(ctx context.Context, f *Feeder) error {
			return f.Feed(ctx, Event{"cat", storage.None, storage.Like})
		})
		f := run(t, FeederConfig{URL: url}, func(context.Context, *Feeder) error { return nil })
		blind, readThenWrite := offBy(t, f, nil)
		require.Zero(t, blind+readThenWrite)
	})

	t.Run("Feed fails after Finish and after Run ended early", func(t *testing.T) {
		f := run(t, FeederConfig{URL: storagetest.EmptyURL(t)}, func(context.Context, *Feeder) error { return nil })
		require.ErrorIs(t, f.Feed(t.Context(), Event{"cat", storage.None, storage.Like}), ErrFinished)

		f, err := OpenFeeder(t.Context(), FeederConfig{URL: storagetest.EmptyURL(t), Queue: 1})
		require.NoError(t, err)
		t.Cleanup(f.Close)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, f.Run(ctx), context.Canceled)
		require.ErrorIs(t, feedUntilRefused(t.Context(), f), ErrFinished)
	})
}

func feedUntilRefused(ctx context.Context, f *Feeder) error {
	for i := range 10 {
		if err := f.Feed(ctx, Event{storage.VideoID(fmt.Sprint(i)), storage.None, storage.Like}); err != nil {
			return err
		}
	}
	return nil
}

func TestOffByIncludesVideosMissingFromEitherMap(t *testing.T) {
	t.Parallel()

	counted := map[storage.VideoID]storage.Tally{"cat": {Likes: 3, Dislikes: 0}, "ghost": {Dislikes: 2}}
	recount := map[storage.VideoID]storage.Tally{"cat": {Likes: 1, Dislikes: 1}, "missed": {Likes: 5}}
	require.EqualValues(t, 2+1+2+5, OffBy(counted, recount))
}
