package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Wanted is what a database is to be like.
type Wanted struct {
	// Served says which region is to serve a slot.
	Served [Slots]string
	// MoveRows also moves each slot's rows to the region that is to serve it. On
	// CockroachDB only, where they lie elsewhere otherwise: right, and slower.
	MoveRows bool
	// Survive is the survival goal. "": as it is. CockroachDB only.
	Survive Survival
}

// Plan is how a database becomes what is wanted.
type Plan struct {
	// Steps are in order. Each can be repeated, and whoever stops between two of
	// them makes a new plan, which goes on from there.
	Steps []Step `json:"steps"`
	// Notes are sentences for an operator.
	Notes []string `json:"notes"`
}

// Shapes reports whether a step changes a table or the database itself, which
// meets whatever else does. The other steps only write rows.
func (p Plan) Shapes() bool {
	return slices.ContainsFunc(p.Steps, func(step Step) bool { return !step.rows })
}

var (
	// ErrOneWriter means that somebody asks of PostgreSQL what it does not have.
	ErrOneWriter = errors.New("on PostgreSQL all rows lie with the primary, and what it outlives is a matter of its replication: only who serves a slot can be changed there")

	// ErrTopologyChanged means that the database is no longer as it was when the
	// plan was made.
	ErrTopologyChanged = errors.New("the topology is not what this plan was made for: another plan was applied, or this one was already: make a new one")
)

// Plan lists the steps from the layout to what is wanted. Where the cluster has
// no nodes in a region that is named, the error is a RegionsError.
//
// The order is such that nodes serve all along, whichever step is under way:
//
//  1. Regions are added. Nodes see nothing of it, but for statements that meet
//     the change of a table and run again.
//  2. The survival goal changes. Commits get slower or faster.
//  3. Rows move: a move gets its number, then each table a new column and, by
//     it, a new locality. Nodes go on to name regions by the old column, which
//     stays right: it holds the same values, and only is not the one any more by
//     which rows lie, so that a write may ask more regions than it must.
//  4. Placement and epoch rise in one statement. Nodes look every few seconds;
//     one that has not yet is where it was before.
//  5. The old columns go, in a plan of their own, since by then every node
//     should have heard. One that has not meets an undefined column, which is
//     definite: nothing was applied. It leaves regions out, and reads the
//     placement anew.
//
// Without rows to move, 4 is an epoch alone, after 1 and 2: a region serves only
// once it has copies of what it reads.
func (l Layout) Plan(want Wanted) (Plan, error) {
	if slices.Contains(want.Served[:], "") {
		return Plan{}, errors.New("plan: every slot needs a region")
	}
	if l.Dialect != CockroachDB {
		return l.planPostgreSQL(want)
	}
	p := planner{Layout: l, want: want}
	if err := errors.Join(p.database(), p.rows(), p.epoch()); err != nil {
		return Plan{}, fmt.Errorf("plan: %w", err)
	}
	p.columns()
	p.advise()
	return p.plan, nil
}

func (l Layout) planPostgreSQL(want Wanted) (Plan, error) {
	if want.MoveRows || want.Survive != "" {
		return Plan{}, fmt.Errorf("plan: %w", ErrOneWriter)
	}
	p := planner{Layout: l, want: want}
	err := p.epoch()
	p.adviseServing()
	return p.plan, err
}

// planner makes one plan.
type planner struct {
	Layout
	want Wanted
	plan Plan
	// raised: a step before raises the epoch.
	raised bool
}

func (p *planner) add(steps ...Step) { p.plan.Steps = append(p.plan.Steps, steps...) }

func (p *planner) note(format string, args ...any) {
	p.plan.Notes = append(p.plan.Notes, fmt.Sprintf(format, args...))
}

// database adds regions, and then changes the survival goal.
func (p *planner) database() error {
	wanted := regionsOf(&p.want.Served)
	goal := cmp.Or(p.want.Survive, p.Survive)
	if err := goal.check(len(p.Regions) + len(without(wanted, p.Regions))); err != nil {
		return err
	}
	steps, err := p.settle(wanted, goal)
	p.add(steps...)
	if goal == SurviveZone && p.Survive == SurviveRegion {
		p.note("After this the loss of a region takes its rows away until it is back: writes to its slots fail, and counts that include them grow old.")
	}
	return err
}

// target is the placement that is wanted: the one in force, one that was begun,
// or a new one.
func (p *planner) target() (number int64, begun bool) {
	if !p.want.MoveRows || p.want.Served == p.Placed {
		return p.Placement, true
	}
	highest := p.Placement
	for _, move := range p.Moves {
		if move.Homes == p.want.Served {
			return move.Placement, true
		}
		highest = max(highest, move.Placement)
	}
	return highest + 1, false
}

// rows moves rows to where they are to be served, table by table. The numbers
// of moves are never given twice, so a column that is there already computes
// what this move wants.
func (p *planner) rows() error {
	if !p.want.MoveRows {
		return nil
	}
	number, begun := p.target()
	text := planText{
		blueprint: blueprint{dialect: p.Dialect.details().in(p.Schema), homes: p.want.Served, column: placementColumn(number)},
		Placement: number, InForce: p.Placement, Before: p.Epoch,
	}
	if !begun {
		if err := p.render("move", text); err != nil {
			return err
		}
	}
	for i, table := range p.Tables {
		p.move(table, slotColumns()[i].slot, text.blueprint)
	}
	if number == p.Placement {
		return nil
	}
	p.raised = true
	return p.render("placement", text)
}

// move makes the rows of one table lie by the blueprint's column.
func (p *planner) move(table Table, slot string, to blueprint) {
	name := p.Schema.Prefix() + identifier(table.Name)
	if !slices.Contains(table.Columns, to.column) {
		p.add(Step{
			Purpose:  fmt.Sprintf("Where each row of %s is to lie.", table.Name),
			SQL:      fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS %s", name, to.regionColumn(slot)),
			Rewrites: table.Name,
		})
	}
	if table.By == to.column {
		return
	}
	p.add(Step{
		Purpose: fmt.Sprintf("Opens %s to the change that follows, where the version locks tables.", table.Name),
		SQL:     fmt.Sprintf("ALTER TABLE %s SET (schema_locked = false)", name),
	}, Step{
		Purpose:  fmt.Sprintf("The rows of %s move.", table.Name),
		SQL:      fmt.Sprintf("ALTER TABLE %s SET LOCALITY REGIONAL BY ROW AS %s", name, to.column),
		Rewrites: table.Name,
	})
}

// epoch changes who serves, unless a step before does.
func (p *planner) epoch() error {
	if p.raised || p.want.Served == p.Served {
		return nil
	}
	return p.render("epoch", planText{
		blueprint: blueprint{dialect: p.Dialect.details().in(p.Schema), homes: p.want.Served},
		Placement: p.Placement, InForce: p.Placement, Before: p.Epoch,
	})
}

// columns drops what no placement uses any more, where nothing else is to do:
// the columns of placements that were in force, and with MoveRows those of moves
// that were given up.
func (p *planner) columns() {
	if len(p.plan.Steps) > 0 {
		return
	}
	for _, table := range p.Tables {
		for _, column := range table.Columns {
			number := placementNumber(column)
			if column == table.By || number == 0 || number == p.Placement || number > p.Placement && !p.want.MoveRows {
				continue
			}
			p.add(Step{
				Purpose: fmt.Sprintf("Where rows of %s lay by placement %d.", table.Name, number),
				SQL:     fmt.Sprintf("ALTER TABLE %s DROP COLUMN IF EXISTS %s", p.Schema.Prefix()+identifier(table.Name), column),
			})
		}
	}
}

// advise says what an operator should know of the plan and of what it leaves.
func (p *planner) advise() {
	if p.UnderWay != "" && p.plan.Shapes() {
		p.note("Under way: %s. Steps that it makes needless may be listed all the same; apply waits for it first.", p.UnderWay)
	}
	p.adviseServing()
	if tables := p.rewritten(); len(tables) > 0 {
		p.note("This rewrites %s: every row is read and written again, which takes hours where there are billions, up to three times their space meanwhile, and capacity that requests would have. Nodes go on to serve. Look at SHOW JOBS.", strings.Join(tables, ", "))
		p.note("When all nodes have read the new epoch, the same plan drops the old columns.")
	}
	if !p.want.MoveRows {
		p.adviseApart()
	}
	if number := p.unfinished(); number > 0 && !p.want.MoveRows {
		p.note("Placement %d was begun and is not in force. --move-rows goes on with it, or gives it up where other regions are named.", number)
	}
	for _, region := range p.Regions {
		if region != p.Primary && !slices.Contains(p.want.Served[:], region) && !slices.Contains(p.Placed[:], region) {
			p.note("Region %s neither serves nor is home to a slot. What is left in it are copies: ALTER DATABASE %s DROP REGION %s takes it out.", region, identifier(p.Database), identifier(region))
		}
	}
}

func (p *planner) adviseServing() {
	p.plan.Notes = append(p.plan.Notes, AdviseServing(p.Served, p.want.Served)...)
}

// rewritten lists the tables that the plan writes anew.
func (p *planner) rewritten() []string {
	var tables []string
	for _, step := range p.plan.Steps {
		if step.Rewrites != "" && !slices.Contains(tables, step.Rewrites) {
			tables = append(tables, step.Rewrites)
		}
	}
	return tables
}

// adviseApart tells of slots that are served by a region where their rows do not
// lie.
func (p *planner) adviseApart() {
	apart := 0
	for slot, region := range p.want.Served {
		if region != p.Placed[slot] {
			apart++
		}
	}
	if apart > 0 {
		p.note("%d slots are served by a region other than that of their rows: each of their writes crosses regions, there and back, until --move-rows moves them.", apart)
	}
}

// unfinished is the latest move of which a table still has the column.
func (p *planner) unfinished() (number int64) {
	for _, table := range p.Tables {
		for _, column := range table.Columns {
			if n := placementNumber(column); n > p.Placement {
				number = max(number, n)
			}
		}
	}
	return number
}

// planText is what the files of migrations/topology are rendered with.
type planText struct {
	blueprint
	// Placement is the one that is begun or comes into force after InForce.
	Placement, InForce int64
	// Before is the epoch in force.
	Before int64
}

// Epoch is the one that comes into force.
func (t planText) Epoch() int64 { return t.Before + 1 }

// render adds the step of a file, which writes rows or finds that another plan
// was first.
func (p *planner) render(file string, text planText) error {
	step, err := render("migrations/topology/"+file+".sql", text)
	step.rows = true
	p.add(step)
	return err
}
