package suite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/world"
)

// Config says how scenarios are run.
type Config struct {
	// Seed decides everything that is left to chance. The same seed gives the same
	// plans of clients, and the same choices of scenarios.
	Seed uint64
	// World is what worlds are like, apart from what settings change. Its Dir is the
	// runner's business.
	World world.Config
	// Keep is the folder in which histories and logs of failures stay. Required.
	Keep string
	// Progress is told in a few words what a scenario does. Nil: nobody is.
	Progress func(scenario, does string)
	// Done is told of each row as soon as it is there. Nil: nobody is.
	Done func(Row)
}

// Runner runs scenarios, one after the other. It is for one user at a time.
type Runner struct {
	cfg    Config
	open   func(ctx context.Context, setting Setting, dir string) (venue, error)
	worlds int // opened so far

	here *lease // the world that is open, if any
}

// lease is a world that scenarios of one setting share.
type lease struct {
	venue
	// failed says that somebody wants to look into its logs.
	failed bool
}

// New returns a runner. It starts nothing.
func New(cfg Config) *Runner {
	if cfg.Progress == nil {
		cfg.Progress = func(string, string) {}
	}
	if cfg.Done == nil {
		cfg.Done = func(Row) {}
	}
	r := &Runner{cfg: cfg}
	r.open = r.openWorld
	return r
}

// Run runs scenarios, those that share a world together, and otherwise in their
// order. It returns a row for each. An error says what went wrong beside: the end
// of a world, or ctx, which ends the run after the scenario that it interrupts.
func (r *Runner) Run(ctx context.Context, scenarios []Scenario) ([]Row, error) {
	var rows []Row
	var errs []error
	for _, group := range bySetting(scenarios) {
		for _, s := range group {
			if ctx.Err() != nil {
				break
			}
			row, err := r.one(ctx, s)
			rows, errs = append(rows, row), append(errs, err)
			r.cfg.Done(row)
		}
		errs = append(errs, r.leave(ctx))
	}
	return rows, errors.Join(append(errs, context.Cause(ctx))...)
}

// bySetting puts scenarios of one setting together, in the order in which the
// settings appear.
func bySetting(scenarios []Scenario) [][]Scenario {
	var groups [][]Scenario
	at := map[string]int{}
	for _, s := range scenarios {
		i, known := at[s.Setting.Name]
		if !known {
			i = len(groups)
			at[s.Setting.Name] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], s)
	}
	return groups
}

// one runs a scenario in the world that is open, or in a new one. Where more went
// wrong than that a limit was passed it may go on, so that world is left. The error
// is of leaving it.
func (r *Runner) one(ctx context.Context, s Scenario) (Row, error) {
	p := play{scenario: s, run: runName(s.Name), seed: SeedOf(r.cfg.Seed, s.Name), report: r.reportOf(s), limited: true}
	row := r.play(ctx, p)
	if row.unsound || s.Spoils {
		return row, r.leave(ctx)
	}
	return row, nil
}

func (r *Runner) reportOf(s Scenario) func(string) {
	return func(does string) { r.cfg.Progress(s.Name, does) }
}

// play performs in the world that is open, or opens one. What failed is kept.
func (r *Runner) play(ctx context.Context, p play) Row {
	if err := r.enter(ctx, p.scenario.Setting, p.report); err != nil {
		return Row{
			Scenario: p.scenario.Name, Promise: p.scenario.Promise, Seed: p.seed,
			Problems: []string{sentence(fmt.Errorf("%w: %w", ErrNoWorld, err))},
		}
	}
	row, stage := p.perform(ctx, r.here)
	if !row.Right() {
		r.here.failed = true
		row.Kept = filepath.Join(r.here.dir(), p.run)
		if err := keep(row, stage); err != nil {
			row.Problems = append(row.Problems, sentence(err))
		}
	}
	return row
}

// ErrNoWorld marks a world that did not start.
var ErrNoWorld = errors.New("starting its world")

func (r *Runner) enter(ctx context.Context, setting Setting, report func(string)) error {
	if r.here != nil {
		return nil
	}
	r.worlds++
	dir := filepath.Join(r.cfg.Keep, fmt.Sprintf("world-%d", r.worlds))
	report("starting a world")
	v, err := r.open(ctx, setting, dir)
	if err != nil {
		return err
	}
	r.here = &lease{venue: v}
	return nil
}

// closeTimeout is enough for all nodes to drain, and the databases to stop.
const closeTimeout = time.Minute

// leave closes the world that is open. Its folder stays if something failed in it.
func (r *Runner) leave(ctx context.Context) error {
	if r.here == nil {
		return nil
	}
	here := r.here
	r.here = nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if err := here.close(ctx); err != nil && !here.failed {
		return fmt.Errorf("closing a world, whose logs are in %s: %w", here.dir(), err)
	}
	if here.failed {
		return nil
	}
	return os.RemoveAll(here.dir())
}

// runName is the name of a scenario as part of the names of videos and users.
func runName(scenario string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
			return r
		default:
			return '_' // a dash ends the name of a run
		}
	}, scenario)
}

// usualTraffic is what clients do in most scenarios: enough to see every promise
// broken, and little enough to leave processors to a machine of two.
func usualTraffic(s *Stage) workload.Config {
	return workload.Config{
		Seed: s.Seed, RunID: "-" + s.Run, VideoPrefix: prefix(s.Run),
		ClientsPerRegion: 8, Rate: 400, Videos: 30, UsersPerClient: 8,
		AttemptTimeout: 3 * time.Second, MaxAttempts: 4,
		Mix: workload.Mix{
			ContendedKeys: 6, ContendedShare: 0.1, ConditionalShare: 0.15, ReplayShare: 0.03,
			LikeOnlyShare: 0.05, RecordCountReads: true, CountReadShare: 0.1, BatchShare: 0.2, TokenShare: 0.2, MaxStalenessShare: 0.2,
		},
	}
}
