package naive

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
)

// queueLength is how many events may wait for each naive counter before Feed blocks.
const queueLength = 4096

var errStopped = errors.New("the naive counters have stopped")

// Feeder sends the same reaction events to the demo's two naive like counters. One adds in SQL; the
// other reads a count and writes the sum. It is safe for concurrent use.
type Feeder struct {
	pool    *pgxpool.Pool
	workers int32
	blind   chan Event
	rtw     chan Event
	fed     atomic.Int64
	stopped chan struct{} // closed when Run returns
}

//go:embed schema.sql
var schemaSQL string

// OpenFeeder connects, and creates or empties the tables of the demo's two naive like counters.
// workers goroutines run the counter that reads and then writes. That counter loses updates only with several workers.
func OpenFeeder(ctx context.Context, url string, workers int32) (*Feeder, error) {
	pool, err := openPool(ctx, url, workers+2)
	if err != nil {
		return nil, fmt.Errorf("opening the naive counters: %w", err)
	}

	if _, err := pool.Exec(ctx, schemaSQL, pgx.QueryExecModeSimpleProtocol); err != nil {
		pool.Close()
		return nil, fmt.Errorf("creating the naive counters' tables: %w", err)
	}

	return &Feeder{
		pool:    pool,
		workers: workers,
		blind:   make(chan Event, queueLength),
		rtw:     make(chan Event, queueLength),
		stopped: make(chan struct{}),
	}, nil
}

func openPool(ctx context.Context, url string, size int32) (*pgxpool.Pool, error) {
	pc, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}

	pc.MaxConns = size
	pc.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
	pc.ConnConfig.RuntimeParams["application_name"] = "likewise-naive"
	return pgxpool.NewWithConfig(ctx, pc)
}

// Close closes the connections. Run must have returned.
func (f *Feeder) Close() { f.pool.Close() }

// Run applies queued events. After Finish, it returns when the queues are empty. It returns
// early at the first error or when ctx ends.
func (f *Feeder) Run(ctx context.Context) error {
	defer close(f.stopped)

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return f.drain(ctx, f.blind, applyBlind) })
	for range f.workers {
		g.Go(func() error { return f.drain(ctx, f.rtw, applyReadThenWrite) })
	}
	return g.Wait()
}

// maxBatch is how many events may share a round trip. Batching keeps the demo's naive counters from
// using more of the shared CPU than Likewise does.
const maxBatch = 64

type applyFunc func(context.Context, *pgxpool.Pool, []Event) error

// drain applies queued events in batches.
func (f *Feeder) drain(ctx context.Context, events <-chan Event, apply applyFunc) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, open := <-events:
			if !open {
				return nil
			}
			if err := applyWithRetry(ctx, f.pool, fillBatch(events, []Event{e}), apply); err != nil {
				return err
			}
		}
	}
}

// retryTimeout is how long a failed batch is retried.
const retryTimeout = 20 * time.Second

// applyWithRetry applies events and retries after an error, as applications do. If the failed
// attempt had committed, the events count twice.
func applyWithRetry(ctx context.Context, pool *pgxpool.Pool, events []Event, apply applyFunc) error {
	_, err := backoff.Retry(ctx, func() (struct{}, error) {
		return struct{}{}, apply(ctx, pool, events)
	}, backoff.WithMaxElapsedTime(retryTimeout))
	return err
}

// fillBatch adds queued events to batch without blocking, up to maxBatch in all.
func fillBatch(events <-chan Event, batch []Event) []Event {
	for len(batch) < maxBatch {
		select {
		case e, open := <-events:
			if !open {
				return batch
			}
			batch = append(batch, e)
		default:
			return batch
		}
	}
	return batch
}

// Feed queues a reaction event for the demo's two naive like counters. It blocks while a queue is full,
// so that no event is dropped. Like an application, it ignores an event that changes no count.
func (f *Feeder) Feed(e Event) error {
	if storage.Transition(e.From, e.To) == (storage.Tally{}) {
		return nil
	}

	for _, queue := range []chan<- Event{f.blind, f.rtw} {
		select {
		case queue <- e:
		case <-f.stopped:
			return errStopped
		}
	}

	f.fed.Add(1)
	return nil
}

// Finish makes Run return once it has applied the queued events. Call Finish once, after the last Feed has returned.
func (f *Feeder) Finish() {
	close(f.blind)
	close(f.rtw)
}

// Fed is how many events were queued so far.
func (f *Feeder) Fed() int64 { return f.fed.Load() }

// Blind returns each video's counts according to the naive design that adds every event, even a duplicate.
func (f *Feeder) Blind(ctx context.Context) (map[storage.VideoID]storage.Tally, error) {
	return f.counts(ctx, `SELECT video_id, likes, dislikes FROM naive_blind`)
}

// ReadThenWrite returns the counts stored by a deliberately wrong counter. That counter reads a count
// and writes the new count without a lock, so it loses concurrent updates.
func (f *Feeder) ReadThenWrite(ctx context.Context) (map[storage.VideoID]storage.Tally, error) {
	return f.counts(ctx, `SELECT video_id, likes, dislikes FROM naive_read_then_write`)
}

func (f *Feeder) counts(ctx context.Context, query string) (map[storage.VideoID]storage.Tally, error) {
	rows, _ := f.pool.Query(ctx, query) // ForEachRow returns the error

	tallies := make(map[storage.VideoID]storage.Tally)
	var video storage.VideoID
	var t storage.Tally
	_, err := pgx.ForEachRow(rows, []any{&video, &t.Likes, &t.Dislikes}, func() error {
		tallies[video] = t
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the naive counts: %w", err)
	}
	return tallies, nil
}
