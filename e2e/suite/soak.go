package suite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"likewise/deploy/local/workload"
)

// Limits say when a soak has seen enough: whichever comes first. Zero is none.
type Limits struct {
	Duration time.Duration
	// Operations is how many were checked: Sets, Gets, and answers to reads of
	// counts, each video of a batch by itself.
	Operations int64
}

// ErrBroken says that a scenario of a soak did not succeed.
var ErrBroken = errors.New("a promise was broken")

// Soak runs scenarios that chance draws, one after the other in one world, each
// time with fresh keys, until it has seen enough. It returns the sum of all
// rounds, and how many there were. It stops at the first round that does not
// succeed, of which it keeps history and logs, with ErrBroken. What a scenario
// Wants does not hold in it: clients ask as fast as they are answered, and a machine
// that is kept busy answers late.
//
// Scenarios that need a world of their own, spoil one or are negative controls
// have no part in it. What it keeps in memory is one round.
func (r *Runner) Soak(ctx context.Context, scenarios []Scenario, until Limits) (Row, int, error) {
	sum, rounds := Row{Scenario: "all rounds"}, 0
	some := soakable(scenarios)
	if len(some) == 0 {
		return sum, rounds, errors.New("no scenario can run in a world that others share")
	}
	rng := rand.New(rand.NewPCG(r.cfg.Seed, uint64(len(some)))) //nolint:gosec // draws must be repeatable
	began := time.Now()
	var err error
	for err == nil && ctx.Err() == nil && !until.reached(time.Since(began), sum) {
		rounds++
		row := r.round(ctx, some[rng.IntN(len(some))], rounds)
		if ctx.Err() != nil && row.Anomalies == 0 {
			break // it was interrupted
		}
		sum.add(row)
		r.cfg.Done(row)
		if !row.Right() {
			err = fmt.Errorf("round %d, %q: %w", rounds, row.Scenario, ErrBroken)
		}
	}
	sum.Took = time.Since(began)
	return sum, rounds, errors.Join(err, r.leave(ctx))
}

func (l Limits) reached(took time.Duration, sum Row) bool {
	return l.Duration > 0 && took >= l.Duration || l.Operations > 0 && sum.Checked+sum.Answers >= l.Operations
}

func soakable(scenarios []Scenario) []Scenario {
	var some []Scenario
	for _, s := range scenarios {
		if s.Setting.Name == "" && s.Setting.Change == nil && !s.Spoils && !s.Control {
			some = append(some, s)
		}
	}
	return some
}

// round runs one scenario with the traffic of a soak.
func (r *Runner) round(ctx context.Context, s Scenario, n int) Row {
	change := s.Traffic
	s.Traffic = func(cfg *workload.Config) {
		if change != nil {
			change(cfg)
		}
		soakTraffic(cfg)
	}
	name := fmt.Sprintf("round%d", n)
	return r.play(ctx, play{scenario: s, run: name, seed: SeedOf(r.cfg.Seed, name), report: r.reportOf(s)})
}

// soakTraffic is traffic without a bound on its rate. Clients wait for the way to
// the database most of the time, so there are many; and a good part of what they
// do is to look at counts of many videos at once.
func soakTraffic(cfg *workload.Config) {
	cfg.Rate = 0
	cfg.ClientsPerRegion = max(cfg.ClientsPerRegion, 32)
	cfg.Videos = max(cfg.Videos, 150)
	cfg.Mix.CountReadShare, cfg.Mix.BatchShare = 0.4, 0.7
	cfg.Mix.ToggledShare = 0.02
}
