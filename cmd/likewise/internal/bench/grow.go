package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"likewise/cmd/likewise/internal/bench/bulk"
	"likewise/cmd/likewise/internal/load"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// comparedSize is what the costs of other sizes are compared with, if it is among
// the sizes; else the smallest is.
const comparedSize = 10_000

// grow measures what a read of counts, past every cache, and a lone change cost for
// videos with few and with very many reactions, in turn, so that all are equally
// hot; and how large a node gets that is shown very many videos.
func grow(ctx context.Context, r *run) (Result, error) {
	store, stop, err := r.openStore(ctx)
	if err != nil {
		return Result{}, err
	}
	g := &growing{run: r, store: store, figures: make(map[string]float64), ratios: make(map[string]float64)}
	err = g.fill(ctx)
	if err == nil {
		err = g.measure(ctx)
	}
	if err := errors.Join(err, stop()); err != nil {
		return Result{}, err
	}
	g.compare()
	at, err := r.nodes(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := g.distinct(ctx, at); err != nil {
		return Result{}, err
	}
	result := g.result()
	if err := r.checkShown(ctx, &result, at, g.smallest()); err != nil {
		return Result{}, err
	}
	return result, r.checkStored(ctx, r.url, &result, g.want)
}

// growing is one run of it.
type growing struct {
	*run
	store           *sqlstore.Store
	videos          []*sized
	want            expected
	users           int
	figures, ratios map[string]float64
	took            time.Duration
}

// sized is a video, and the times that its calls took.
type sized struct {
	video       storage.VideoID
	size        int
	reads, sets []time.Duration
}

func (g *growing) fill(ctx context.Context) error {
	_, err := inDatabase(ctx, g.url, func(db *bulk.DB) (struct{}, error) {
		for _, size := range g.cfg.Sizes {
			s := &sized{video: storage.VideoID("size-" + strconv.Itoa(size)), size: size}
			g.videos = append(g.videos, s)
			if err := g.fillOne(ctx, db, s); err != nil {
				return struct{}{}, err
			}
		}
		return struct{}{}, db.VacuumAndCheckpoint(ctx)
	})
	return err
}

func (g *growing) fillOne(ctx context.Context, db *bulk.DB, s *sized) error {
	var told time.Time
	likes, err := db.Fill(ctx, string(s.video), s.size, func(n int) {
		if now := time.Now(); now.Sub(told) >= g.cfg.ProgressEvery {
			told = now
			g.cfg.say("making %s reactions: %s", grouped(int64(s.size)), grouped(int64(n)))
		}
	})
	g.want.changes += int64(s.size)
	g.want.likes += int64(likes)
	g.want.dislikes += int64(s.size - likes)
	return err
}

// leastRounds is how often each video is looked at, however short the time is.
const leastRounds = 10

// measure looks at each video in turn, and then changes each, until the time is up.
func (g *growing) measure(ctx context.Context) error {
	g.cfg.say("reading and changing each of %d videos in turn", len(g.videos))
	if err := g.round(ctx, false); err != nil { // statements are prepared, pages are read
		return err
	}
	began := time.Now()
	for n := 0; n < leastRounds || time.Since(began) < g.cfg.Duration; n++ {
		if err := g.round(ctx, true); err != nil {
			return err
		}
	}
	g.took = time.Since(began)
	return nil
}

//nolint:revive // kept says whether it counts
func (g *growing) round(ctx context.Context, kept bool) error {
	for _, s := range g.videos {
		read, set, err := g.look(ctx, s)
		if err != nil {
			return err
		}
		if kept {
			s.reads, s.sets = append(s.reads, read), append(s.sets, set)
		}
	}
	return nil
}

func (g *growing) look(ctx context.Context, s *sized) (read, set time.Duration, err error) {
	user := "new-" + strconv.Itoa(g.users)
	g.users++
	began := time.Now()
	if _, err := g.store.CountShards(ctx, storage.Primary, s.video); err != nil {
		return 0, 0, err
	}
	between := time.Now()
	result, err := g.store.Set(ctx, storage.Set{
		Slot: storage.Slot(routing.SlotOf(string(s.video), user)), Video: s.video, User: storage.UserID(user), Desired: storage.Like,
	})
	if err != nil {
		return 0, 0, err
	}
	if !result.Changed {
		return 0, 0, errNoChange
	}
	g.want.changes++
	g.want.likes++
	return between.Sub(began), time.Since(between), nil
}

// compare puts the medians into figures, and into ratios what they are to those of
// the size that is compared with.
func (g *growing) compare() {
	base := g.videos[0]
	for _, s := range g.videos {
		if s.size == comparedSize {
			base = s
		}
	}
	for _, s := range g.videos {
		read, set := median(s.reads), median(s.sets)
		g.figures[fmt.Sprintf("read_ms_at_%d", s.size)] = milliseconds(read)
		g.figures[fmt.Sprintf("set_ms_at_%d", s.size)] = milliseconds(set)
		if s != base {
			g.ratios[fmt.Sprintf("read_at_%d_to_%d", s.size, base.size)] = ratio(float64(read), float64(median(base.reads)))
			g.ratios[fmt.Sprintf("set_at_%d_to_%d", s.size, base.size)] = ratio(float64(set), float64(median(base.sets)))
		}
	}
}

func median(times []time.Duration) time.Duration {
	return time.Duration(load.SpreadOf(times, func(d time.Duration) float64 { return float64(d) }).Median)
}

// smallest is the video that is recounted fastest.
func (g *growing) smallest() []storage.VideoID {
	return []storage.VideoID{slices.MinFunc(g.videos, func(a, b *sized) int { return a.size - b.size }).video}
}

// result takes the times of all sets, whatever the size.
func (g *growing) result() Result {
	var sets, reads []time.Duration
	for _, s := range g.videos {
		sets, reads = append(sets, s.sets...), append(reads, s.reads...)
	}
	slices.Sort(sets)
	at := func(part float64) float64 { return milliseconds(sets[int(part*float64(len(sets)-1))]) }
	return Result{
		Benchmark: Grow, P50: at(.5), P90: at(.9), P99: at(.99), P999: at(.999), Max: at(1),
		ChangesPerSecond: rounded(float64(len(sets)) / g.took.Seconds()), ReadsPerSecond: rounded(float64(len(reads)) / g.took.Seconds()),
		Ratios: g.ratios, Figures: g.figures, Clients: 1, Seconds: rounded(g.took.Seconds()), Nodes: 1,
	}
}
