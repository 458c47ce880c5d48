package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
)

// errNoChange means that a Set of a new state was answered as one that changed
// nothing.
var errNoChange = errors.New("a new reaction was answered as one that changed nothing")

// commit measures the commit path in this process: sqlstore.Store.Set by many
// callers, each of whose sets is the first of its user.
func commit(ctx context.Context, r *run) (result Result, err error) {
	store, stop, err := r.openStore(ctx)
	if err != nil {
		return Result{}, err
	}
	c := &committing{store: store, videos: videoNames(r.cfg.Videos), next: make([]int, r.cfg.Clients)}
	m, err := r.measure(ctx, r.job("commit", nil, c.set))
	if err := errors.Join(err, stop()); err != nil {
		return Result{}, err
	}
	result = m.pickChanges(Commit)
	// Callers and the commit path are one process.
	result.ServerCPU, result.GeneratorCPU = result.GeneratorCPU, 0
	result.Clients, result.Rate, result.Videos = r.cfg.Clients, r.cfg.Rate, r.cfg.Videos
	done := c.done.Load()
	return result, r.checkStored(ctx, r.url, &result, expected{changes: done, likes: done})
}

// openStore opens the run's database as a node does, and commits until stop is
// called.
func (r *run) openStore(ctx context.Context) (store *sqlstore.Store, stop func() error, err error) {
	store, err = sqlstore.Open(ctx, sqlstore.Config{URL: r.url, Committer: groupcommit.Config{ColdSlot: lowestSlot}})
	if err != nil {
		return nil, nil, err
	}
	if err := store.Migrate(ctx, schema.Spec{Homes: homes(r.cfg.Regions[0])}); err != nil {
		store.Close()
		return nil, nil, err
	}
	detached := context.WithoutCancel(ctx)
	running, cancel := context.WithCancel(detached)
	var g errgroup.Group
	g.Go(func() error { return store.Run(running, detached) })
	return store, func() error {
		cancel()
		defer store.Close()
		return g.Wait()
	}, nil
}

// lowestSlot is where a node of the only region counts cold videos.
func lowestSlot(storage.Slot) storage.Slot { return 0 }

func homes(region string) (homes storage.SlotRegions) {
	for i := range homes {
		homes[i] = region
	}
	return homes
}

func videoNames(n int) []storage.VideoID {
	names := make([]storage.VideoID, n)
	for i := range names {
		names[i] = storage.VideoID(fmt.Sprintf("video-%06d", i))
	}
	return names
}

// committing are callers of a store.
type committing struct {
	store  *sqlstore.Store
	videos []storage.VideoID
	next   []int // by client: how many sets it has made
	done   atomic.Int64
}

// set likes the next video as a new user.
func (c *committing) set(ctx context.Context, client int) error {
	n := c.next[client]*len(c.next) + client
	c.next[client]++
	video, user := c.videos[n%len(c.videos)], "user-"+strconv.Itoa(n)
	result, err := c.store.Set(ctx, storage.Set{
		Slot: storage.Slot(routing.SlotOf(string(video), user)), Video: video, User: storage.UserID(user), Desired: storage.Like,
	})
	if err != nil {
		return err
	}
	if !result.Changed {
		return errNoChange
	}
	c.done.Add(1)
	return nil
}
