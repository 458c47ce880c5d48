package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/projection"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	maxClients = 2048
	// coldVideos share the likes that do not go to the hot video.
	coldVideos = 10_000

	// The clients send likes for warmUpTime before a measurement starts. The measurement lasts measuredTime.
	warmUpTime   = 400 * time.Millisecond
	measuredTime = 800 * time.Millisecond
)

type measureRequest struct {
	Design  string
	Clients int
	// Share is the percentage of likes that go to the hot video.
	Share int64
}

//nolint:gosec // the choice of a video needs no secure randomness
func (r measureRequest) randomVideo() storage.VideoID {
	if rand.Int64N(100) < r.Share {
		return "hot"
	}
	return storage.VideoID(strconv.Itoa(rand.IntN(coldVideos)))
}

type measurement struct {
	PerSecond float64 `json:"perSecond"`
	// Wait is the median latency in milliseconds.
	Wait float64 `json:"wait"`
}

// design is an open store of one of the designs that the panel compares.
type design struct {
	set   func(context.Context, storage.Set) error
	close func()
}

// measure runs one design on empty tables for about a second. Its clients call the
// design in this process, so the result shows the database's limit and not the cost of HTTP.
func (l *lab) measure(ctx context.Context, req measureRequest) (measurement, error) {
	open := map[string]func() (design, error){
		"row":    func() (design, error) { return l.openRows(ctx, 1) },
		"shards": func() (design, error) { return l.openRows(ctx, 64) },
		"group":  func() (design, error) { return l.openLikewise(ctx, projection.Sync) },
		"async":  func() (design, error) { return l.openLikewise(ctx, projection.Async) },
	}[req.Design]
	if open == nil || req.Clients < 1 || req.Clients > maxClients || req.Share < 0 || req.Share > 100 {
		return measurement{}, fmt.Errorf("%w: want a known design, 1 to %d clients and a share of 0 to 100", errInvalid, maxClients)
	}
	if l.Store.DB.Dialect() != sqldb.PostgreSQL {
		return measurement{}, errors.New("this panel needs PostgreSQL")
	}

	l.measureMu.Lock()
	defer l.measureMu.Unlock()

	if err := l.db.ResetScratch(ctx); err != nil {
		return measurement{}, err
	}

	d, err := open()
	if err != nil {
		return measurement{}, err
	}
	defer d.close()

	return d.run(ctx, req)
}

// run lets each client send the like of a new user as soon as its previous like is stored.
func (d design) run(ctx context.Context, req measureRequest) (measurement, error) {
	var (
		users     atomic.Int64 // how many users have sent a like
		stored    atomic.Int64 // how many likes were acknowledged during the measurement
		latencies = make([][]time.Duration, req.Clients)
	)
	start := time.Now().Add(warmUpTime)
	end := start.Add(measuredTime)

	clients, ctx := errgroup.WithContext(ctx)
	for client := range req.Clients {
		clients.Go(func() error {
			for time.Now().Before(end) {
				sent := time.Now()
				if err := d.like(ctx, req.randomVideo(), strconv.FormatInt(users.Add(1), 10)); err != nil {
					return err
				}

				now := time.Now()
				if now.Before(start) {
					continue
				}

				// A like that is in flight at the end counts for the latency, but not for the rate.
				latencies[client] = append(latencies[client], now.Sub(sent))
				if now.Before(end) {
					stored.Add(1)
				}
			}
			return nil
		})
	}
	err := clients.Wait()

	all := slices.Concat(latencies...)
	if err != nil || len(all) == 0 {
		return measurement{}, err
	}
	slices.Sort(all)

	return measurement{
		PerSecond: float64(stored.Load()) / measuredTime.Seconds(),
		Wait:      all[len(all)/2].Seconds() * 1000,
	}, nil
}

// like stores a user's like. It retries while the store is overloaded.
func (d design) like(ctx context.Context, video storage.VideoID, user string) error {
	for {
		err := d.set(ctx, storage.Set{Slot: cli.SlotOf(video, user), Video: video, User: storage.UserID(user), Desired: storage.Like})
		overloaded, ok := errors.AsType[*storage.OverloadedError](err)
		if !ok {
			return err
		}

		if !storage.Sleep(ctx, overloaded.RetryAfter) {
			return err
		}
	}
}

func (l *lab) openRows(ctx context.Context, rows int) (design, error) {
	store, err := l.db.OpenRows(ctx, rows)
	if err != nil {
		return design{}, err
	}
	return design{store.Set, store.Close}, nil
}

func (l *lab) openLikewise(ctx context.Context, mode projection.Mode) (design, error) {
	store, err := sqlstore.Open(ctx, sqlstore.Config{
		URL: l.DatabaseURL, Schema: naive.ScratchSchema,
		Committer: groupcommit.Config{QueueTime: time.Second, ColdSlot: func(storage.Slot) storage.Slot { return 0 }},
	})
	if err != nil {
		return design{}, err
	}

	err = store.Schema.Migrate(ctx, schema.Spec{Homes: storage.SlotRegions(slices.Repeat([]string{"lab"}, storage.Slots))})
	if err == nil && mode == projection.Async {
		err = projection.SetMode(ctx, store.DB, mode, func(int) {})
	}
	if err != nil {
		store.Close()
		return design{}, err
	}

	running, stop := context.WithCancel(ctx)
	var loops sync.WaitGroup
	loops.Go(func() { _ = store.Run(running, ctx) }) // Set reports every failure
	loops.Go(func() { projection.New(store.DB, storage.AllSlots, zap.NewNop(), nil).Run(running) })

	return design{
		set: func(ctx context.Context, set storage.Set) error {
			_, err := store.Set(ctx, set)
			return err
		},
		close: func() {
			stop()
			loops.Wait()
			store.Close()
		},
	}, nil
}
