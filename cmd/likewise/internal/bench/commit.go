package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
)

// region is the region of a benchmark that has no --regions flag.
const region = "eu"

type commitCommand struct {
	Common  commonFlags `embed:""`
	Videos  int         `default:"1" placeholder:"N" help:"Spread the likes evenly over this many videos."`
	Profile string      `type:"path" placeholder:"FILE" help:"Write a CPU profile of the whole benchmark to this file."`
}

func (*commitCommand) Help() string {
	return `The clients call the store inside this process. Each write is a like from a new user.

Example:
  likewise bench commit --videos 100000 --runs 3 --json`
}

func (c *commitCommand) Validate() error {
	return cmp.Or(c.Common.check(), cli.CheckRange("videos", c.Videos, 1, maxIDs))
}

func (c *commitCommand) Run(ctx context.Context, std cli.Streams) (err error) {
	if c.Profile != "" {
		file, createErr := os.Create(c.Profile)
		if createErr != nil {
			return cli.FlagErrorf("profile", "%w", createErr)
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		if err := pprof.StartCPUProfile(file); err != nil {
			return fmt.Errorf("start the CPU profile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	return execute(ctx, std, &c.Common, c.measure)
}

func (c *commitCommand) measure(ctx context.Context, r *run) error {
	r.result.Benchmark, r.result.Videos = "commit", c.Videos
	store, err := r.startStore(ctx)
	if err != nil {
		return err
	}
	videos := videoIDs(c.Videos)
	acknowledged := make([]int, r.flags.Clients) // by client
	samples, err := r.warmUpAndMeasure(ctx, target{}, job{"commit", r.flags.rate(), func(ctx context.Context, client int) error {
		n := acknowledged[client]*len(acknowledged) + client // unique across all clients
		err := like(ctx, store, videos[n%len(videos)], "user-"+strconv.Itoa(n))
		if err == nil {
			acknowledged[client]++
		}
		return err
	}})
	if err != nil {
		return err
	}
	r.result.measurement = samples[0].asWrites()
	// This process does a node's work here, so its CPU time counts as the server's.
	r.result.ServerCPU, r.result.GeneratorCPU = r.result.GeneratorCPU, 0
	var likes int64
	for _, n := range acknowledged {
		likes += int64(n)
	}
	return r.checkDatabase(ctx, expected{changes: likes, likes: likes})
}

// like stores a user's first like of a video.
func like(ctx context.Context, store *sqlstore.Store, video storage.VideoID, userID string) error {
	stored, err := store.Set(ctx, storage.Set{
		Slot: storage.Slot(routing.SlotOf(string(video), userID)), Video: video, User: storage.UserID(userID), Desired: storage.Like,
	})
	if err == nil && !stored.Changed {
		return errNotChanged
	}
	return err
}

// startStore migrates the run's database, and returns a store that commits writes until the end of the run.
func (r *run) startStore(ctx context.Context) (*sqlstore.Store, error) {
	// A node counts a video with few writes in the lowest slot of its region. With one region, that is slot 0.
	coldSlot := func(storage.Slot) storage.Slot { return 0 }
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: r.databaseURL, Committer: groupcommit.Config{ColdSlot: coldSlot}})
	if err != nil {
		return nil, err
	}
	if err := store.Migrate(ctx, schema.Spec{Homes: storage.SlotRegions(slices.Repeat([]string{region}, storage.Slots))}); err != nil {
		store.Close()
		return nil, err
	}
	detached := context.WithoutCancel(ctx)
	running, stop := context.WithCancel(detached)
	var committer errgroup.Group
	committer.Go(func() error { return store.Run(running, detached) })
	r.onCleanup(func(context.Context) error {
		stop()
		defer store.Close()
		return committer.Wait()
	})
	return store, nil
}
