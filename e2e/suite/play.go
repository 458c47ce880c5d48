package suite

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"likewise/e2e/check"
)

const (
	readyTimeout = 90 * time.Second
	// warmUpTimeout bounds how long clients may take until all of them succeed.
	warmUpTimeout = 30 * time.Second
	judgeTimeout  = 3 * time.Minute
	// lookEvery is how often it is looked whether clients recovered.
	lookEvery = 200 * time.Millisecond
)

// play is one run of a scenario.
type play struct {
	scenario Scenario
	run      string
	seed     uint64
	report   func(string)
	// limited is whether its limits hold: not where clients leave nothing of the
	// machine to anybody.
	limited bool
}

// SeedOf returns the seed of a scenario in a run with a seed. It does not depend
// on what else runs.
func SeedOf(seed uint64, scenario string) uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%d %s", seed, scenario)
	return h.Sum64()
}

// perform runs the scenario from beginning to end, and says what became of it.
func (p play) perform(ctx context.Context, v venue) (Row, *Stage) {
	began := time.Now()
	row := Row{Scenario: p.scenario.Name, Promise: p.scenario.Promise, Seed: p.seed}
	stage := p.stage()
	if err := p.on(ctx, v, stage, &row); err != nil {
		row.Problems, row.unsound = slices.Insert(row.Problems, 0, sentence(err)), true
	}
	row.Took = time.Since(began)
	return row, stage
}

func (p play) stage() *Stage {
	return &Stage{
		Rand: rand.New(rand.NewPCG(p.seed, uint64(len(p.scenario.Name)))), //nolint:gosec // choices must be repeatable
		Run:  p.run, Seed: p.seed, report: p.report, crowded: !p.limited,
	}
}

// on runs the scenario on a stage in a world. Its error is of what went wrong
// beside broken promises and limits, which are in the row.
func (p play) on(ctx context.Context, v venue, s *Stage, row *Row) error {
	p.report("waiting for the world to be healthy")
	if err := within(ctx, readyTimeout, "the world did not become healthy", v.ready); err != nil {
		return err
	}
	if err := v.admit(s, p.scenario.Traffic); err != nil {
		return fmt.Errorf("preparing clients: %w", err)
	}
	err := p.during(ctx, s, row)
	p.report("judging")
	judged := within(ctx, judgeTimeout, "judging took too long", func(ctx context.Context) error {
		verdict, err := v.judge(ctx, s)
		row.judged(verdict, p.scenario.Control)
		return err
	})
	return errors.Join(err, judged)
}

// during has clients run around the scenario, and measures.
func (p play) during(ctx context.Context, s *Stage, row *Row) error {
	stop := start(ctx, s.clients)
	err := p.warmUp(ctx, s)
	from := s.Now()
	if err == nil {
		err = p.act(ctx, s)
	}
	err = errors.Join(err, s.heal(ctx))
	p.report("waiting for clients to recover")
	s.recover(ctx, s.Patience(p.scenario.healWithin()))
	to := s.Now()
	err = errors.Join(err, stop())

	told := s.clients.History()
	ops := told.Ops()
	looks := told.CountReads()
	m := measure(check.Samples(ops, looks), s.incidents(), s.regions, from, s.healedAt(), to)
	m.count(ops, from)
	m.look(looks, from)
	row.measured(m, s.proofs())
	row.Problems = append(row.Problems, m.never()...)
	if p.limited {
		row.Problems = append(row.Problems, m.broken(p.scenario)...)
	}
	return err
}

// start runs clients until stop is called, which returns when their last operation
// is over. They go on when ctx ends, so that everything is judged that began.
func start(ctx context.Context, c clients) (stop func() error) {
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- c.Run(running) }()
	return func() error {
		cancel()
		if err := <-ended; err != nil {
			return fmt.Errorf("running clients: %w", err)
		}
		return nil
	}
}

// warmUp waits until clients of all regions have been served for a second.
func (p play) warmUp(ctx context.Context, s *Stage) error {
	p.report("warming up")
	if !s.awaitWell(ctx, 0, warmUpTimeout) {
		return errors.Join(errNoWarmUp, context.Cause(ctx))
	}
	return nil
}

var errNoWarmUp = errors.New("clients did not succeed before anything was broken")

func (p play) act(ctx context.Context, s *Stage) error {
	return within(ctx, s.Patience(p.scenario.limit()), "the scenario took too long", func(ctx context.Context) error {
		return p.scenario.Run(ctx, s)
	})
}

// recover waits until clients have recovered from what was healed, or a little
// longer than they may take.
func (s *Stage) recover(ctx context.Context, within time.Duration) {
	s.awaitWell(ctx, s.healedAt(), within+2*calm)
}

// awaitWell waits until all is well since a moment.
func (s *Stage) awaitWell(ctx context.Context, since, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	var beats []check.OpSample
	for seen := 0; ; {
		ops := s.clients.History().OpsSince(seen)
		seen += len(ops)
		beats = append(beats, check.Samples(ops, nil)...)
		beats, since = afterFailure(beats, since)
		if _, ok := well(beats, since, s.regions); ok {
			return true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
}

// afterFailure returns the beats since a moment, or since the last of them that
// was not served: what came before is of no use any more.
func afterFailure(beats []check.OpSample, since time.Duration) ([]check.OpSample, time.Duration) {
	for _, b := range beats {
		if !b.Served {
			since = max(since, b.Return)
		}
	}
	return only(beats, func(b check.OpSample) bool { return b.Return > since }), since
}

// within calls do with a deadline, the passing of which is told in a sentence.
func within(ctx context.Context, limit time.Duration, late string, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s: more than %s", late, limit))
	defer cancel()
	err := do(ctx)
	if err != nil && ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	return err
}

// sentence is an error in one line.
func sentence(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
