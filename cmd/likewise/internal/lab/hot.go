package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/lab/load"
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
	// rowConnections is the pool size of the designs with one transaction per like.
	rowConnections = 16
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
	set   func(context.Context, storage.Set) (storage.Result, error)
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
	if l.Store.Dialect() != sqldb.PostgreSQL {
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
	var sent atomic.Int64
	result, err := load.Run(ctx, load.Config{
		Clients: req.Clients, WarmUp: 400 * time.Millisecond, Duration: 800 * time.Millisecond,
		Do: func(ctx context.Context, _ int) error {
			video, user := req.randomVideo(), strconv.FormatInt(sent.Add(1), 10)
			for {
				_, err := d.set(ctx, storage.Set{Slot: slotOf(video, user), Video: video, User: storage.UserID(user), Desired: storage.Like})
				if overloaded, ok := errors.AsType[*storage.OverloadedError](err); !ok || !storage.Sleep(ctx, overloaded.RetryAfter) {
					return err
				}
			}
		},
	})
	return measurement{result.PerSecond(), result.Latency.P50.Seconds() * 1000}, err
}

func (l *lab) openRows(ctx context.Context, rows int) (design, error) {
	scratch, err := url.Parse(l.DatabaseURL)
	if err != nil {
		return design{}, errors.New("the database's URL cannot be parsed") // err would show the password
	}
	query := scratch.Query()
	query.Set("search_path", naive.ScratchSchema)
	query.Set("enable_seqscan", "off") // as in Likewise: a plan for an empty table would soon be slow
	scratch.RawQuery = query.Encode()
	if err := naive.Migrate(ctx, scratch.String()); err != nil {
		return design{}, err
	}
	store, err := naive.OpenRows(ctx, naive.StoreConfig{URL: scratch.String(), Connections: rowConnections}, rows)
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
	if err = store.Migrate(ctx, schema.Spec{Homes: storage.SlotRegions(slices.Repeat([]string{"lab"}, storage.Slots))}); err == nil && mode == projection.Async {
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
	return design{store.Set, func() {
		stop()
		loops.Wait()
		store.Close()
	}}, nil
}
