package naive

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

var likeCat = Event{"cat", storage.None, storage.Like}

// count runs a Feeder while feed sends events. It returns the counts of the video "cat" in both naive counters.
func count(t *testing.T, url string, workers int32, feed func(*Feeder)) (blind, readThenWrite storage.Tally) {
	t.Helper()
	f, err := OpenFeeder(t.Context(), url, workers)
	require.NoError(t, err)
	t.Cleanup(f.Close)

	var g errgroup.Group
	g.Go(func() error { return f.Run(t.Context()) })
	feed(f)
	f.Finish()
	require.NoError(t, g.Wait())

	added, err := f.Blind(t.Context())
	require.NoError(t, err)
	written, err := f.ReadThenWrite(t.Context())
	require.NoError(t, err)
	return added["cat"], written["cat"]
}

// The subtests share a database, so they also prove that OpenFeeder resets the counts.
func TestNaiveCounters(t *testing.T) {
	t.Parallel()
	url := storagetest.EmptyURL(t)

	t.Run("without concurrency, both counters count each event, even a duplicate", func(t *testing.T) {
		blind, readThenWrite := count(t, url, 1, func(f *Feeder) {
			for _, e := range []Event{
				likeCat,
				likeCat,
				{"cat", storage.Like, storage.Dislike},
				{"cat", storage.Like, storage.Like},
				{"dog", storage.None, storage.Dislike},
			} {
				require.NoError(t, f.Feed(e))
			}
			require.EqualValues(t, 4, f.Fed(), "an event that changes nothing is not fed")
		})
		require.Equal(t, storage.Tally{Likes: 1, Dislikes: 1}, blind)
		require.Equal(t, blind, readThenWrite)
	})

	t.Run("reading and then writing loses updates under concurrency, adding blindly does not", func(t *testing.T) {
		const waiting = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
		blocker := storagetest.Conn(t, url)
		observer := storagetest.Conn(t, url)

		blind, readThenWrite := count(t, url, 2, func(f *Feeder) {
			storagetest.Exec(t, blocker, "BEGIN; LOCK naive_read_then_write IN SHARE MODE")
			for workers := range int64(2) {
				require.NoError(t, f.Feed(likeCat))
				wait.Until(t, "a worker has read the count and waits to write it", func() bool {
					return storagetest.Number(t, observer, waiting) > workers
				})
			}
			storagetest.Exec(t, blocker, "ROLLBACK")
		})
		require.Equal(t, storage.Tally{Likes: 2}, blind)
		require.Equal(t, storage.Tally{Likes: 1}, readThenWrite)
	})

	t.Run("Feed fails after Run has ended early", func(t *testing.T) {
		f := &Feeder{stopped: make(chan struct{})} // its nil queues block like full queues
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		require.ErrorIs(t, f.Run(ctx), context.Canceled)
		require.ErrorIs(t, f.Feed(likeCat), errStopped)
	})
}

func TestOffByIncludesVideosMissingFromEitherMap(t *testing.T) {
	t.Parallel()

	counted := map[storage.VideoID]storage.Tally{"cat": {Likes: 3, Dislikes: 0}, "ghost": {Dislikes: 2}}
	recount := map[storage.VideoID]storage.Tally{"cat": {Likes: 1, Dislikes: 1}, "missed": {Likes: 5}}
	require.EqualValues(t, 2+1+2+5, OffBy(counted, recount))
}
