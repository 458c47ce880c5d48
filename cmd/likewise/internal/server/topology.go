package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Topology is the command "likewise topology".
type Topology struct {
	Show     topologyShow     `cmd:"" help:"Print the slots that each region serves."`
	Plan     topologyPlan     `cmd:"" help:"Print the statements that would change the topology."`
	Apply    topologyApply    `cmd:"" help:"Change the topology while the nodes serve."`
	Counting topologyCounting `cmd:"" help:"Print or switch the counting mode."`
}

// Help implements kong.HelpProvider.
func (*Topology) Help() string {
	return `Each reaction belongs to one of 256 slots. The topology says which region serves the writes of each slot.

Example:
  likewise topology show`
}

// topologyFlags are the flags of every subcommand of topology.
type topologyFlags struct {
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print JSON."`
}

// withStore opens the database, and calls use.
func (f topologyFlags) withStore(ctx context.Context, cfg sqlstore.Config, use func(*sqlstore.Store) error) error {
	store, err := f.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer store.Close()

	return cli.ExplainDatabase("database-url", use(store))
}

type topologyShow struct{ topologyFlags }

// Help implements kong.HelpProvider.
func (*topologyShow) Help() string { return "Example:\n  likewise topology show --json" }

// Run prints the epoch, and each region's slots in the form that --serve takes.
func (c *topologyShow) Run(ctx context.Context, std cli.Streams) error {
	return c.withStore(ctx, sqlstore.Config{ReadOnly: true}, func(store *sqlstore.Store) error {
		topology, err := store.Schema.Topology(ctx)
		if err != nil {
			return err
		}

		ranges := slotRanges(topology.Regions)
		if c.JSON {
			return cli.PrintJSON(std.Out, map[string]any{"epoch": topology.Epoch, "slots": ranges})
		}

		fmt.Fprintf(std.Out, "topology epoch %d\n", topology.Epoch)
		for _, region := range slices.Sorted(maps.Keys(ranges)) {
			fmt.Fprintf(std.Out, "%s serves slots %s\n", region, strings.Join(ranges[region], ", "))
		}

		return nil
	})
}

// slotRanges returns each region's slots as ranges, such as "0-84" or "7".
func slotRanges(served storage.SlotRegions) map[string][]string {
	ranges := map[string][]string{}
	first := 0
	for last, region := range served {
		if rest := served[last+1:]; len(rest) > 0 && rest[0] == region {
			continue
		}

		text := strconv.Itoa(first)
		if last > first {
			text += "-" + strconv.Itoa(last)
		}

		ranges[region] = append(ranges[region], text)
		first = last + 1
	}

	return ranges
}

type topologyCounting struct {
	Mode string `arg:"" optional:"" enum:",sync,async" default:"" help:"Update counts in each write (sync) or in the background (async)."`
	topologyFlags
}

// Help implements kong.HelpProvider.
func (*topologyCounting) Help() string {
	return `The switch goes slot by slot, while the nodes serve. If it is interrupted, run it again.

Example:
  likewise topology counting async`
}

// Run switches the mode if the argument names one, and prints how many slots have each mode.
func (c *topologyCounting) Run(ctx context.Context, std cli.Streams) error {
	return c.withStore(ctx, sqlstore.Config{}, func(store *sqlstore.Store) error {
		if err := c.switchMode(ctx, std, store); err != nil {
			return err
		}

		async, _, err := projection.Lag(ctx, store.DB)
		if err != nil {
			return err
		}

		if c.JSON {
			return cli.PrintJSON(std.Out, map[string]any{"sync_slots": storage.Slots - async, "async_slots": async})
		}

		_, err = fmt.Fprintf(std.Out, "counting: %d slots sync, %d slots async\n", storage.Slots-async, async)
		return err
	})
}

func (c *topologyCounting) switchMode(ctx context.Context, std cli.Streams, store *sqlstore.Store) error {
	if c.Mode == "" {
		return nil
	}

	progress := cli.NewProgress(std, "switching slots", storage.Slots)
	done := 0
	defer progress.Clear()

	err := projection.SetMode(ctx, store.DB, projection.Mode(c.Mode), func(slots int) {
		done = slots
		progress.Set(int64(slots))
	})
	if err != nil {
		return fmt.Errorf("stopped after %d of %d slots: %w; run the command again to continue", done, storage.Slots, err)
	}

	return nil
}

// targetFlags describe the topology that plan and apply aim at.
type targetFlags struct {
	topologyFlags
	Regions  []string `xor:"slots" placeholder:"NAME" help:"Name all regions. On PostgreSQL, only the slots of an omitted region move, to the first region. On CockroachDB, the regions share the slots evenly."`
	Spread   bool     `help:"Divide the slots evenly among --regions on PostgreSQL too."`
	Serve    []string `xor:"slots" placeholder:"REGION=SLOTS" help:"Let a region serve these slots, such as eu=0-84 or eu=7."`
	MoveRows bool     `help:"On CockroachDB, also move each slot's rows to the region that serves it. This rewrites all big tables."`
	Survive  string   `enum:",zone,region" default:"" placeholder:"GOAL" help:"On CockroachDB, survive the loss of a zone or a region."`
}

// Validate checks the flags without a database. kong calls it.
func (f *targetFlags) Validate() error {
	if f.Spread && len(f.Regions) == 0 {
		return cli.FlagErrorf("spread", "needs --regions")
	}

	_, err := f.assign(schema.Layout{})
	return errors.Join(f.DatabaseFlags.Validate(), err)
}

// assign applies --regions or --serve to the current assignment of slots.
func (f *targetFlags) assign(layout schema.Layout) (storage.SlotRegions, error) {
	served := layout.Served
	if len(f.Regions) > 0 {
		named, err := cli.ContiguousRegions(f.Regions)
		if err != nil {
			return served, err
		}
		if f.Spread || layout.Dialect == sqldb.CockroachDB {
			return schema.Rebalance(served, named.Regions()), nil
		}

		for slot, region := range served {
			if !slices.Contains(named[:], region) {
				served[slot] = named[0]
			}
		}
	}

	for _, text := range f.Serve {
		region, slots, _ := strings.Cut(strings.TrimSpace(text), "=")
		first, last, ok := cli.ParseSlots(slots)
		if !ok || routing.Region(region).Validate() != nil {
			return served, cli.FlagErrorf("serve", "want a region and slots from 0 to %d, such as eu=0-84 or eu=7, have %q", storage.Slots-1, text)
		}

		for slot := first; slot <= last; slot++ {
			served[slot] = region
		}
	}

	return served, nil
}

// plan reads the database's layout, and returns the steps that remain to reach the target.
func (f *targetFlags) plan(ctx context.Context, store *sqlstore.Store) (layout schema.Layout, plan schema.Plan, err error) {
	if layout, err = store.Schema.Layout(ctx); err != nil {
		return layout, plan, err
	}

	served, err := f.assign(layout)
	if err != nil {
		return layout, plan, err
	}

	plan, err = layout.Plan(schema.Target{Served: served, MoveRows: f.MoveRows, Survive: schema.Survival(f.Survive)})
	return layout, plan, f.explain(err)
}

// explain adds to the error of a plan the flag to change. It returns nil if err is nil.
func (f *targetFlags) explain(err error) error {
	missing, isMissing := errors.AsType[*schema.RegionsError](err)
	_, isBadGoal := errors.AsType[*schema.GoalError](err)

	switch {
	case isMissing && len(f.Regions) > 0:
		return cli.WrapFlag("regions", missing)
	case isMissing:
		return cli.WrapFlag("serve", missing)
	case isBadGoal:
		return usageErrorf("survive", "%w", err)
	case errors.Is(err, schema.ErrSinglePrimary) && f.MoveRows:
		return usageErrorf("move-rows", "%w", schema.ErrSinglePrimary)
	case errors.Is(err, schema.ErrSinglePrimary):
		return usageErrorf("survive", "%w", schema.ErrSinglePrimary)
	case errors.Is(err, schema.ErrTopologyChanged):
		return cli.WithStatus(cli.StatusRefused, schema.ErrTopologyChanged)
	default:
		return err
	}
}

// printPlan prints the steps as an SQL script.
func (f *targetFlags) printPlan(w io.Writer, layout schema.Layout, plan schema.Plan) error {
	if f.JSON {
		return cli.PrintJSON(w, newPlanReport(layout, plan))
	}

	fmt.Fprintf(w, "-- %s, topology epoch %d: %s\n", layout.Dialect, layout.Epoch, slotCounts(layout.Served))
	if len(plan.Steps) == 0 {
		fmt.Fprintln(w, "-- There is nothing to do.")
	} else {
		fmt.Fprintf(w, "-- %s, each of which can be repeated:\n\n%s", cli.Plural(len(plan.Steps), "step"), schema.Script(plan.Steps))
	}

	printNotes(w, plan.Notes)
	return nil
}

// planReport is the JSON output of plan and apply.
type planReport struct {
	DB      string        `json:"db"`
	Epoch   int64         `json:"epoch"`
	Applied bool          `json:"applied"`
	Steps   []schema.Step `json:"steps"`
	Notes   []string      `json:"notes"`
}

func newPlanReport(layout schema.Layout, plan schema.Plan) planReport {
	return planReport{DB: string(layout.Dialect), Epoch: layout.Epoch, Steps: notNull(plan.Steps), Notes: notNull(plan.Notes)}
}

func printNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintf(w, "\n-- %s\n", note)
	}
}

// slotCounts says how many slots each region serves.
func slotCounts(served storage.SlotRegions) string {
	counts := map[string]int{}
	for _, region := range served {
		counts[region]++
	}

	var parts []string
	for _, region := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, region+" serves "+cli.Plural(counts[region], "slot"))
	}

	return strings.Join(parts, ", ")
}

type topologyPlan struct{ targetFlags }

// Help implements kong.HelpProvider.
func (*topologyPlan) Help() string { return "Example:\n  likewise topology plan --serve us=0-255" }

// Run prints the plan, and changes nothing.
func (c *topologyPlan) Run(ctx context.Context, std cli.Streams) error {
	return c.withStore(ctx, sqlstore.Config{}, func(store *sqlstore.Store) error {
		layout, plan, err := c.plan(ctx, store)
		if err != nil {
			return err
		}

		return c.printPlan(std.Out, layout, plan)
	})
}

type topologyApply struct {
	targetFlags
	Yes bool `help:"Confirm the change. Without it, only print the plan."`
}

// Help implements kong.HelpProvider.
func (*topologyApply) Help() string {
	return `The database user must own the tables. Nodes follow the new topology within seconds. A region without slots
keeps its nodes, which forward writes. If the command is interrupted, run it again.

Example:
  likewise topology apply --serve us=0-255 --yes`
}

// Run applies the plan if --yes is set.
func (c *topologyApply) Run(ctx context.Context, std cli.Streams) error {
	return c.withStore(ctx, sqlstore.Config{}, func(store *sqlstore.Store) error {
		layout, plan, err := c.plan(ctx, store)
		if err == nil && c.Yes && plan.HasDDL() && layout.RunningChanges != "" {
			// An earlier apply may have started the running schema changes. So wait for them, and plan again.
			if err = store.Schema.Await(ctx, &stepPrinter{out: std.Err}); err == nil {
				layout, plan, err = c.plan(ctx, store)
			}
		}

		switch {
		case err != nil:
			return err
		case len(plan.Steps) == 0:
			return c.printPlan(std.Out, layout, plan)
		case !c.Yes:
			printErr := c.printPlan(std.Out, layout, plan)
			return errors.Join(printErr, usageErrorf("yes", "is missing, so nothing was changed: add it to apply this plan"))
		}

		if err := store.Schema.Apply(ctx, plan, &stepPrinter{out: std.Err, total: len(plan.Steps)}); err != nil {
			return c.explain(fmt.Errorf("%w; run the command again to continue", err))
		}

		return c.printApplied(ctx, std.Out, store, layout, plan)
	})
}

// printApplied prints the new topology, and the work that remains for a second apply.
func (c *topologyApply) printApplied(
	ctx context.Context, w io.Writer, store *sqlstore.Store, before schema.Layout, applied schema.Plan,
) error {
	after, remaining, err := c.plan(ctx, store)
	if err != nil {
		return err
	}

	applied.Notes = append(schema.AdviseServing(before.Served, after.Served), remaining.Notes...)
	if after.Epoch > before.Epoch {
		applied.Notes = append(applied.Notes, fmt.Sprintf("Running nodes use epoch %d within seconds. "+
			"The metric likewise_regions_map_epoch shows each node's epoch.", after.Epoch))
	}
	if n := len(remaining.Steps); n > 0 {
		applied.Notes = append(applied.Notes, fmt.Sprintf("Left to do: %s. Run the command again when all nodes use epoch %d.",
			cli.Plural(n, "step"), after.Epoch))
	}

	if c.JSON {
		report := newPlanReport(after, applied)
		report.Applied = true
		return cli.PrintJSON(w, report)
	}

	fmt.Fprintf(w, "%s applied; topology epoch %d: %s\n", cli.Plural(len(applied.Steps), "step"), after.Epoch, slotCounts(after.Served))
	printNotes(w, applied.Notes)
	return nil
}

// stepPrinter prints a line for each step of a plan.
type stepPrinter struct {
	out          io.Writer
	begun, total int
}

// Waiting implements schema.Progress.
func (p *stepPrinter) Waiting(changes string) {
	fmt.Fprintf(p.out, "waiting for other schema changes: %s\n", sqldb.OneLine(changes))
}

// Begin implements schema.Progress.
func (p *stepPrinter) Begin(step schema.Step) {
	p.begun++
	firstLine, _, _ := strings.Cut(step.SQL, "\n")
	fmt.Fprintf(p.out, "%d/%d %s\n", p.begun, p.total, firstLine)
}
