package naive

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
)

// FeederConfig configures a Feeder.
type FeederConfig struct {
	// URL is the database, postgres://…
	URL string
	// Workers is how many goroutines run the naive counter that reads a count and then writes it. With
	// only one, the demo could not show lost updates. Zero: 4.
	Workers int
	// Queue is how many events may wait for each naive like counter before adding another blocks. Zero: 4096.
	Queue int
}

func (c FeederConfig) withDefaults() FeederConfig {
	c.Workers = cmp.Or(c.Workers, 4)
	c.Queue = cmp.Or(c.Queue, 4096)
	return c
}

// ErrFinished means that the demo's naive counters have stopped accepting events.
var ErrFinished = errors.New("naive counters are finished")

// Feeder sends the same reaction events to the demo's two naive like counters. One adds in SQL; the
// other reads a count and writes the sum. It is safe for concurrent use.
type Feeder struct {
	pool    *pgxpool.Pool
	workers int
	blind   chan Event
	rtw     chan Event
	fed     atomic.Int64

	mu       sync.RWMutex // held for reading while an event is queued
	finished bool         // guarded by mu
	stopped  chan struct{}
}

//go:embed schema.sql
var schemaSQL string

// OpenFeeder connects, and creates or empties the tables of the demo's two naive like counters.
func OpenFeeder(ctx context.Context, cfg FeederConfig) (*Feeder, error) {
	cfg = cfg.withDefaults()
	pool, err := openPool(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("opening the naive counters: %w", err)
	}

	if _, err := pool.Exec(ctx, schemaSQL, pgx.QueryExecModeSimpleProtocol); err != nil {
		pool.Close()
		return nil, fmt.Errorf("creating the naive counters' tables: %w", err)
	}

	return &Feeder{
		pool:    pool,
		workers: cfg.Workers,
		blind:   make(chan Event, cfg.Queue),
		rtw:     make(chan Event, cfg.Queue),
		stopped: make(chan struct{}),
	}, nil
}

func openPool(ctx context.Context, cfg FeederConfig) (*pgxpool.Pool, error) {
	pc, err := pgxpool.ParseConfig(cfg.URL)
	if err != nil {
		return nil, err
	}

	pc.MaxConns = int32(cfg.Workers) + 2 //nolint:gosec // small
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
func (f *Feeder) Feed(ctx context.Context, e Event) error {
	if storage.Transition(e.From, e.To) == (storage.Tally{}) {
		return nil
	}

	f.mu.RLock()
	defer f.mu.RUnlock()

	if f.finished {
		return ErrFinished
	}

	for _, queue := range []chan<- Event{f.blind, f.rtw} {
		if err := f.enqueue(ctx, queue, e); err != nil {
			return err
		}
	}

	f.fed.Add(1)
	return nil
}

func (f *Feeder) enqueue(ctx context.Context, queue chan<- Event, e Event) error {
	select {
	case queue <- e:
		return nil
	case <-f.stopped:
		return ErrFinished
	case <-ctx.Done():
		return fmt.Errorf("feeding the naive counters: %w", ctx.Err())
	}
}

// Finish stops accepting events. Run returns once it has applied the events that are already queued.
func (f *Feeder) Finish() {
	f.mu.Lock()
	defer f.mu.Unlock()

	if !f.finished {
		f.finished = true
		close(f.blind)
		close(f.rtw)
	}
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
	rows, err := f.pool.Query(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("reading the naive counts: %w", err)
	}

	tallies := make(map[storage.VideoID]storage.Tally)
	var video storage.VideoID
	var t storage.Tally
	_, err = pgx.ForEachRow(rows, []any{&video, &t.Likes, &t.Dislikes}, func() error {
		tallies[video] = t
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the naive counts: %w", err)
	}
	return tallies, nil
}
