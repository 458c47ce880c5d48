package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"likewise/e2e/fault"
	"likewise/e2e/program"
	"likewise/e2e/suite"
	"likewise/e2e/world"
)

// common are the flags of all commands that break something.
type common struct {
	Seed     *uint64  `placeholder:"N" help:"Repeats the plans of clients and the choices of scenarios. Default: another one each time; it is printed."`
	Scenario []string `placeholder:"NAME" sep:"none" help:"Run those of this name, in which * stands for anything. May be given more than once. Default: all."`
	Counting string   `enum:",sync,async" default:"" placeholder:"MODE" help:"The counting mode of the databases: sync or async. Default sync."`
	JSON     string   `name:"json" placeholder:"FILE" help:"Write the rows as one JSON object; - is standard output."`
	Keep     string   `placeholder:"DIR" type:"path" help:"Keep histories and logs of failures here. Default: a new temporary folder."`
}

// scenarios are those that were asked for.
func (c *common) scenarios() ([]suite.Scenario, error) {
	all := fault.All()
	if len(c.Scenario) == 0 {
		return all, nil
	}
	var some []suite.Scenario
	for _, pattern := range c.Scenario {
		matching, err := matching(all, pattern)
		if err != nil {
			return nil, err
		}
		for _, s := range matching {
			if !slices.ContainsFunc(some, func(have suite.Scenario) bool { return have.Name == s.Name }) {
				some = append(some, s)
			}
		}
	}
	return some, nil
}

func matching(all []suite.Scenario, pattern string) ([]suite.Scenario, error) {
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, fmt.Errorf("--scenario %q: %w", pattern, err)
	}
	some := slices.DeleteFunc(slices.Clone(all), func(s suite.Scenario) bool {
		ok, _ := path.Match(pattern, s.Name)
		return !ok
	})
	if len(some) == 0 {
		return nil, fmt.Errorf("--scenario %q: there is none of this name; \"list\" says which there are", pattern)
	}
	return some, nil
}

func (c *common) seed() uint64 {
	if c.Seed != nil {
		return *c.Seed
	}
	return uint64(rand.Uint32()) //nolint:gosec // no secret; short enough to be typed again
}

// bench is what a command runs scenarios with.
type bench struct {
	seed uint64
	keep string
	live *live
	rows []suite.Row
	*suite.Runner
}

// prepare builds the program and says what is going to happen.
func (c *common) prepare(ctx context.Context, w io.Writer, scenarios int) (*bench, error) {
	b := &bench{seed: c.seed(), keep: c.Keep, live: newLive(w, scenarios)}
	if b.keep == "" {
		dir, err := os.MkdirTemp("", "likewise-e2e-")
		if err != nil {
			return nil, fmt.Errorf("making a folder for what is kept: %w", err)
		}
		b.keep = dir
	}
	binary, err := program.Shipped(ctx, b.keep)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(w, "seed %d\n\n", b.seed)
	suite.Heading(w)
	b.Runner = suite.New(suite.Config{
		Seed:     b.seed,
		World:    world.Config{Binary: binary, Standbys: true, Seed: b.seed, Counting: c.Counting},
		Keep:     b.keep,
		Progress: b.live.progress,
		Done: func(row suite.Row) {
			b.rows = append(b.rows, row)
			b.live.done(row)
		},
	})
	return b, nil
}

// tidy removes the program that was built, and the folder if nothing is in it.
func (b *bench) tidy() {
	_ = os.Remove(filepath.Join(b.keep, "likewise"))
	_ = os.Remove(b.keep)
}

// write writes the JSON that was asked for.
func (c *common) write(w io.Writer, report suite.Report) error {
	switch c.JSON {
	case "":
		return nil
	case "-":
		return report.Write(w)
	}
	file, err := os.Create(c.JSON)
	if err != nil {
		return fmt.Errorf("--json: %w", err)
	}
	return errors.Join(report.Write(file), file.Close())
}

type runCmd struct {
	common
}

// Run runs the scenarios. It implements what kong asks of a command.
func (c *runCmd) Run(ctx context.Context, w out) error {
	scenarios, err := c.scenarios()
	if err != nil {
		return err
	}
	b, err := c.prepare(ctx, w, len(scenarios))
	if err != nil {
		return err
	}
	defer b.tidy()
	began := time.Now()
	var rows []suite.Row
	var failed error
	b.live.during(ctx, func(ctx context.Context) { rows, failed = b.Runner.Run(ctx, scenarios) })
	sum := suite.Sum(rows)
	sum.Print(w)
	fmt.Fprintf(w, "\n%d of %d scenarios held, in %s. Seed %d.\n", held(rows), len(scenarios), time.Since(began).Round(time.Second), b.seed)
	return errors.Join(failed, c.write(w, suite.Report{Seed: b.seed, Rows: rows}), verdict(rows, len(scenarios)))
}

func held(rows []suite.Row) int {
	return len(slices.DeleteFunc(slices.Clone(rows), func(r suite.Row) bool { return !r.Right() }))
}

// verdict is an error unless all scenarios held.
func verdict(rows []suite.Row, wanted int) error {
	bad := wanted - held(rows)
	if bad == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d scenarios: %w", bad, wanted, errWrong)
}

type soakCmd struct {
	common
	Duration   time.Duration `placeholder:"D" help:"How long, such as 10m. The round that runs then is finished."`
	Operations int64         `placeholder:"N" help:"Stop when this many operations were checked."`
}

// Validate implements what kong asks after parsing.
func (c *soakCmd) Validate() error {
	if c.Duration <= 0 && c.Operations <= 0 {
		return errors.New("say for how long, such as --duration 10m, or how much, such as --operations 1000000")
	}
	return nil
}

// Run soaks. It implements what kong asks of a command.
func (c *soakCmd) Run(ctx context.Context, w out) error {
	scenarios, err := c.scenarios()
	if err != nil {
		return err
	}
	b, err := c.prepare(ctx, w, 0)
	if err != nil {
		return err
	}
	defer b.tidy()
	var sum suite.Row
	var rounds int
	var failed error
	b.live.during(ctx, func(ctx context.Context) {
		sum, rounds, failed = b.Soak(ctx, scenarios, suite.Limits{Duration: c.Duration, Operations: c.Operations})
	})
	sum.Print(w)
	fmt.Fprintf(w, "\n%d rounds in %s: %d Sets and Gets checked, and %d answers to reads of counts; %d anomalies, drift %d. Seed %d.\n",
		rounds, sum.Took.Round(time.Second), sum.Checked, sum.Answers, sum.Anomalies, sum.Drift, b.seed)
	return errors.Join(failed, c.write(w, suite.Report{Seed: b.seed, Rows: append(b.rows, sum)}))
}

type listCmd struct{}

// Run lists the scenarios. It implements what kong asks of a command.
func (listCmd) Run(w out) error {
	var list strings.Builder
	for _, s := range fault.All() {
		fmt.Fprintf(&list, "%s\n    %s\n", s.Name, strings.TrimSpace(s.Promise))
	}
	_, err := io.WriteString(w, list.String())
	return err
}
