package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
)

type topologyCmd struct {
	Action string `arg:"" enum:"plan,apply,counting" help:"plan: print what would be done. apply: do it. counting: print the counting mode, or switch to <mode>; it needs no --yes."`
	Mode   string `arg:"" optional:"" help:"For counting: sync changes counts in each write's transaction, async lets counts follow the change log."`
	databaseFlags
	Regions  []string `placeholder:"R" help:"All regions that are to serve, by name: each gets an equal share of the slots, and as few as possible change hands. Default: those that serve now, with what they have."`
	Serve    []string `placeholder:"R=SLOTS" help:"Slots that a region is to serve, such as eu=0-84 or eu=7. Not with --regions."`
	MoveRows bool     `help:"On CockroachDB, also move each slot's rows to the region that is to serve it. This rewrites all big tables."`
	Survive  string   `placeholder:"GOAL" help:"On CockroachDB, whose loss the database is to outlive: a zone, or a region. Default: as it is."`
	Yes      bool     `lineonly:"" help:"Apply. Without it, apply prints the plan and changes nothing. It is read from the command line alone."`
	JSON     bool     `name:"json" help:"Print one JSON object: epoch, steps, notes, and whether they were applied. For counting: sync_slots and async_slots."`
}

func (*topologyCmd) Help() string {
	return `Compares the database with the requested topology, and lists the remaining steps. The database user must own the tables. Nodes keep serving during every step. If the command is interrupted, run it again to resume.

Who serves a slot, and where its rows lie, are two things. The first is a row in a table, and nodes that run go by it within seconds. The second is CockroachDB's, takes --move-rows, and as long as the tables are big; the old columns go by the same command, given once more when all nodes have read the new epoch.

A region that serves no slot any more keeps its nodes: they send writes to the regions that serve, also after they have started again.

Examples:
  likewise topology plan                     # who serves what in the running demo
  likewise topology plan --serve us=0-84
  likewise topology counting async           # slot by slot, while nodes serve
  likewise topology plan --database-url 'postgres://likewise@db/likewise?sslmode=verify-full' --regions eu,us,ap,sa --move-rows
  likewise topology apply --database-url 'postgres://likewise@db/likewise?sslmode=verify-full' --serve us=0-84 --yes
  likewise topology apply --database-url 'postgres://likewise@db/likewise?sslmode=verify-full' --survive region --yes`
}

// check implements checker.
func (c *topologyCmd) check() error {
	var errs []error
	if len(c.Regions) > 0 && len(c.Serve) > 0 {
		errs = append(errs, disagreef([]string{"serve", "regions"}, "leave one of them out: slots are shared out evenly, or one by one"))
	}
	if len(c.Regions) > 0 {
		_, err := checkRegions(c.Regions)
		errs = append(errs, err)
	}
	for _, text := range c.Serve {
		_, err := parseShare(text)
		errs = append(errs, err)
	}
	return gather(append(errs, c.checkMode(), c.checkDatabase(), checkGoal(c.Survive))...)
}

func (c *topologyCmd) Run(ctx context.Context, std streams) error {
	if err := c.run(ctx, std); err != nil {
		return c.explain(err)
	}
	return nil
}

func (c *topologyCmd) run(ctx context.Context, std streams) error {
	store, err := c.open(ctx, false)
	if err != nil {
		return err
	}
	defer store.Close()
	if c.Action == "counting" {
		return c.counting(ctx, std, store)
	}
	layout, plan, err := c.observe(ctx, store)
	if err == nil && c.Action == "apply" && c.Yes && plan.HasDDL() && layout.RunningChanges != "" {
		// It may be what an earlier apply began: the plan is made when it has ended.
		if err = store.Await(ctx, &progress{to: std.err}); err == nil {
			layout, plan, err = c.observe(ctx, store)
		}
	}
	if err != nil {
		return err
	}
	if c.Action == "plan" || len(plan.Steps) == 0 {
		return c.printPlan(std.out, layout, plan)
	}
	return c.apply(ctx, std, store, layout, plan)
}

// observe plans by what the database is like now.
func (c *topologyCmd) observe(ctx context.Context, store *sqlstore.Store) (schema.Layout, schema.Plan, error) {
	layout, err := store.Layout(ctx)
	if err != nil {
		return schema.Layout{}, schema.Plan{}, err
	}
	plan, err := c.plan(layout)
	return layout, plan, err
}

func (c *topologyCmd) plan(layout schema.Layout) (schema.Plan, error) {
	var regions []string
	for _, name := range c.Regions {
		regions = append(regions, strings.TrimSpace(name))
	}
	served := schema.Rebalance(layout.Served, regions)
	for _, text := range c.Serve {
		share, err := parseShare(text)
		if err != nil {
			return schema.Plan{}, usage(err)
		}
		for slot := share.first; slot <= share.last; slot++ {
			served[slot] = share.region
		}
	}
	plan, err := layout.Plan(schema.Target{Served: served, MoveRows: c.MoveRows, Survive: schema.Survival(c.Survive)})
	if _, ok := errors.AsType[*schema.GoalError](err); ok {
		return plan, usage(wrongf("survive", "%w", err))
	}
	return plan, err
}

func (c *topologyCmd) apply(ctx context.Context, std streams, store *sqlstore.Store, layout schema.Layout, plan schema.Plan) error {
	if !c.Yes {
		if err := c.printPlan(std.out, layout, plan); err != nil {
			return err
		}
		return usage(wrongf("yes", "is missing on the command line, so nothing was changed: give it if this plan is what you want"))
	}
	if err := store.Apply(ctx, plan, &progress{to: std.err, of: len(plan.Steps)}); err != nil {
		return fmt.Errorf("%w; the same command goes on from here", err)
	}
	after, err := store.Layout(ctx)
	if err != nil {
		return err
	}
	left, err := c.plan(after) // what was shared out evenly stays as it is
	if err != nil {
		return err
	}
	plan.Notes = append(schema.AdviseServing(layout.Served, after.Served), left.Notes...)
	if after.Epoch > layout.Epoch {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Nodes that run go by epoch %d within seconds; each tells by the metric likewise_regions_map_epoch.", after.Epoch))
	}
	if n := len(left.Steps); n > 0 {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Left to do: %s. Give the same command again when all nodes have read epoch %d.", counted(n, "step"), after.Epoch))
	}
	return c.printApplied(std.out, after, plan)
}

// printPlan writes what is to be done, as a script.
func (c *topologyCmd) printPlan(w io.Writer, layout schema.Layout, plan schema.Plan) error {
	if c.JSON {
		return printTopology(w, layout, plan, false)
	}
	fmt.Fprintf(w, "-- %s, topology epoch %d: %s\n", layout.Dialect, layout.Epoch, shares(layout.Served))
	printSteps(w, plan.Steps)
	printNotes(w, plan.Notes)
	return nil
}

// printApplied writes what was done, and what there is now.
func (c *topologyCmd) printApplied(w io.Writer, layout schema.Layout, plan schema.Plan) error {
	if c.JSON {
		return printTopology(w, layout, plan, true)
	}
	fmt.Fprintf(w, "%s applied; topology epoch %d: %s\n", counted(len(plan.Steps), "step"), layout.Epoch, shares(layout.Served))
	printNotes(w, plan.Notes)
	return nil
}

func printTopology(w io.Writer, layout schema.Layout, plan schema.Plan, applied bool) error {
	return printJSON(w, map[string]any{
		"dialect": layout.Dialect, "epoch": layout.Epoch, "applied": applied,
		"steps": list(plan.Steps), "notes": list(plan.Notes),
	})
}

func printNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintf(w, "\n-- %s\n", note)
	}
}

func printSteps(w io.Writer, steps []schema.Step) {
	if len(steps) == 0 {
		fmt.Fprintln(w, "-- There is nothing to do.")
		return
	}
	fmt.Fprintf(w, "-- %s, each of which can be repeated:\n\n%s", counted(len(steps), "step"), schema.Script(steps))
}

// counted says how many there are of something.
func counted[N int | int64](n N, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// list is never null in JSON.
func list[T any](values []T) []T {
	if values == nil {
		return []T{}
	}
	return values
}

// shares says how many slots each region serves.
func shares(served storage.SlotRegions) string {
	has := make(map[string]int)
	var order []string
	for _, region := range served {
		if has[region] == 0 {
			order = append(order, region)
		}
		has[region]++
	}
	slices.Sort(order)
	for i, region := range order {
		order[i] = fmt.Sprintf("%s serves %s", region, counted(has[region], "slot"))
	}
	return strings.Join(order, ", ")
}

// share is a range of slots for a region.
type share struct {
	region      string
	first, last int
}

// parseShare reads "eu=0-84" or "eu=7".
func parseShare(text string) (share, error) {
	region, slots, _ := strings.Cut(strings.TrimSpace(text), "=")
	from, to, ok := parseSlots(slots)
	if !ok {
		return share{}, wrongf("serve", "want a region and its slots, such as eu=0-84 or eu=7, of 0 to %d, have %q", storage.Slots-1, text)
	}
	if err := routing.Region(region).Validate(); err != nil {
		return share{}, wrongf("serve", "%w", err)
	}
	return share{region, from, to}, nil
}

// parseSlots reads one slot or a range, such as 7 or 0-84.
func parseSlots(text string) (from, to int, ok bool) {
	first, last, ranged := strings.Cut(text, "-")
	if !ranged {
		last = first
	}
	from, errFrom := strconv.Atoi(first)
	to, errTo := strconv.Atoi(last)
	return from, to, errors.Join(errFrom, errTo) == nil && from >= 0 && from <= to && to < storage.Slots
}

// explain says why a topology could not be planned or applied.
func (c *topologyCmd) explain(err error) error {
	if missing, ok := errors.AsType[*schema.RegionsError](err); ok {
		flag := "regions"
		if len(c.Regions) == 0 {
			flag = "serve"
		}
		return wrongf(flag, "%w", missing)
	}
	if errors.Is(err, schema.ErrSinglePrimary) {
		flag := "survive"
		if c.MoveRows {
			flag = "move-rows"
		}
		return usage(wrongf(flag, "%w", schema.ErrSinglePrimary))
	}
	if errors.Is(err, schema.ErrTopologyChanged) {
		return &statusError{statusNo, schema.ErrTopologyChanged}
	}
	return explainDatabase("database-url", err)
}

// progress tells of each step on standard error.
type progress struct {
	to       io.Writer
	done, of int
}

// Waiting implements schema.Progress.
func (p *progress) Waiting(changes string) {
	fmt.Fprintf(p.to, "waiting for other changes of this database: %s\n", oneLine(changes))
}

// Begin implements schema.Progress.
func (p *progress) Begin(step schema.Step) {
	p.done++
	line, _, _ := strings.Cut(step.SQL, "\n")
	fmt.Fprintf(p.to, "%d/%d %s\n", p.done, p.of, line)
}
