package schema

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Target is the desired state of a database.
type Target struct {
	// Served maps each slot to the region that should serve it.
	Served storage.SlotRegions
	// MoveRows also moves each slot's rows to its serving region. Otherwise the rows stay in their
	// old region, which is correct but slower. CockroachDB only.
	MoveRows bool
	// Survive is the failure that the database must survive: a zone or a region. "" changes nothing. CockroachDB only.
	Survive Survival
}

// Plan lists the SQL statements that take a database from its current region setup to a Target.
type Plan struct {
	// Steps run in order, and each is safe to repeat. After an interruption, a new plan lists the
	// remaining steps.
	Steps []Step `json:"steps"`
	// Notes tell the operator the effects of the planned region change, and what remains to do afterwards.
	Notes []string `json:"notes"`
}

// HasDDL reports whether a step alters a table or the database, and so can conflict with other
// schema changes. All other steps only write rows.
func (p Plan) HasDDL() bool {
	return slices.ContainsFunc(p.Steps, func(step Step) bool { return !step.writesRows })
}

var (
	// ErrSinglePrimary means that the caller asked to move rows or set a survival goal on
	// PostgreSQL.
	ErrSinglePrimary = errors.New("on PostgreSQL the primary stores all rows, and replication determines which failures it survives: " +
		"only the region that serves a slot can be changed")

	// ErrTopologyChanged means that the topology changed after the plan was made.
	ErrTopologyChanged = errors.New("the topology changed after this plan was made: " +
		"another plan was applied, or this one already was: make a new one")
)

// Plan returns the steps from the layout to the target. It returns a RegionsError if
// the cluster has no nodes in a target region.
//
// A placement is a numbered assignment of slots to the regions that store their rows. The epoch numbers
// the assignment to the regions that serve them. This order lets nodes keep serving during every step:
//
//  1. Add regions. Nodes only have to retry statements that conflict with a schema
//     change.
//  2. Change the survival goal. Commits get slower or faster.
//  3. Move rows: number the new placement, then give each table a new region column
//     and a locality based on it. Nodes still use the old column, whose values do not
//     change. That column no longer partitions the table, so a write may contact
//     more regions than necessary.
//  4. Activate the placement and the epoch in one statement. Nodes poll every few
//     seconds and use the old placement and epoch until then.
//  5. Drop the old columns in a later plan, when every node should know the new
//     placement. An outdated node gets an undefined-column error, which guarantees
//     that nothing was applied. That node then omits regions from its statements
//     and reloads the placement.
//
// If no rows move, step 4 only raises the epoch. It still follows steps 1 and 2,
// because a region needs replicas of the tables before it serves.
func (l Layout) Plan(want Target) (Plan, error) {
	if slices.Contains(want.Served[:], "") {
		return Plan{}, errors.New("plan: every slot needs a region")
	}
	if l.Dialect != sqldb.CockroachDB {
		return l.planPostgreSQL(want)
	}

	p := planner{Layout: l, want: want}
	if err := errors.Join(p.planRegions(), p.planRowMoves(), p.planEpoch()); err != nil {
		return Plan{}, fmt.Errorf("plan: %w", err)
	}

	p.dropUnusedColumns()
	p.advise()
	return p.plan, nil
}

func (l Layout) planPostgreSQL(want Target) (Plan, error) {
	if want.MoveRows || want.Survive != "" {
		return Plan{}, fmt.Errorf("plan: %w", ErrSinglePrimary)
	}

	p := planner{Layout: l, want: want}
	if err := p.planEpoch(); err != nil {
		return Plan{}, err
	}

	p.adviseServing()
	return p.plan, nil
}

// planner collects the SQL statements and operator notes for one change of a database's regions.
type planner struct {
	Layout
	want Target
	plan Plan
	// epochRaised is true if the plan already has a statement that increments the topology's version (epoch).
	// That statement switches the slots to their new serving regions.
	epochRaised bool
}

func (p *planner) add(steps ...Step) { p.plan.Steps = append(p.plan.Steps, steps...) }

func (p *planner) note(format string, args ...any) {
	p.plan.Notes = append(p.plan.Notes, fmt.Sprintf(format, args...))
}

// planRegions adds regions, and then changes the survival goal.
func (p *planner) planRegions() error {
	wanted := p.want.Served.Regions()
	goal := cmp.Or(p.want.Survive, p.Survive)
	if err := goal.Check(len(p.Regions) + len(without(wanted, p.Regions))); err != nil {
		return err
	}

	steps, err := p.regionSteps(wanted, goal)
	if err != nil {
		return err
	}
	p.add(steps...)

	if goal == SurviveZone && p.Survive == SurviveRegion {
		p.note("After this the loss of a region makes its rows unavailable until it is back: " +
			"writes to its slots fail, and counts that include them become stale.")
	}
	return nil
}

// targetPlacement returns the version number to use for the desired slot-to-region map. If the same map is already
// active, or an interrupted change began to apply it, targetPlacement returns that map's number and begun is true.
func (p *planner) targetPlacement() (number int64, begun bool) {
	if !p.want.MoveRows || p.want.Served == p.Placed {
		return p.Placement, true
	}

	highest := p.Placement
	for _, move := range p.Pending {
		if move.Homes == p.want.Served {
			return move.Number, true
		}
		highest = max(highest, move.Number)
	}

	return highest + 1, false
}

// planRowMoves adds the statements that move each slot's rows to the region that will serve the slot. A
// move adds a column that computes each row's new region. The column's name is unique to the move, so a
// resumed move can safely reuse an existing column of that name.
func (p *planner) planRowMoves() error {
	if !p.want.MoveRows {
		return nil
	}

	number, begun := p.targetPlacement()
	data := planData{
		ddlData:   ddlData{dialect: p.Dialect.Traits().WithSchema(p.Schema), homes: p.want.Served, column: sqldb.PlacementColumn(number)},
		Placement: number,
		InForce:   p.Placement,
		Before:    p.Epoch,
	}

	if !begun {
		if err := p.render("move", data); err != nil {
			return err
		}
	}

	for i, table := range p.Tables {
		p.moveTable(table, slotColumns()[i].slot, data.ddlData)
	}

	if number == p.Placement {
		return nil
	}
	p.epochRaised = true
	return p.render("placement", data)
}

// moveTable plans the SQL that moves one table's rows to their new regions. It adds a column that
// computes each row's region, and partitions the table by that column.
func (p *planner) moveTable(table Table, slot string, to ddlData) {
	name := p.Schema.Prefix() + identifier(table.Name)
	if !slices.Contains(table.Columns, to.column) {
		p.add(Step{
			Purpose:  fmt.Sprintf("Computes the new region of each row of %s.", table.Name),
			SQL:      fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS %s", name, to.regionColumn(slot)),
			Rewrites: table.Name,
		})
	}

	if table.RegionColumn == to.column {
		return
	}
	p.add(Step{
		Purpose: fmt.Sprintf("Unlocks the schema of %s for the next step, on versions that lock tables.", table.Name),
		SQL:     fmt.Sprintf("ALTER TABLE %s SET (schema_locked = false)", name),
	}, Step{
		Purpose:  fmt.Sprintf("Moves the rows of %s.", table.Name),
		SQL:      fmt.Sprintf("ALTER TABLE %s SET LOCALITY REGIONAL BY ROW AS %s", name, to.column),
		Rewrites: table.Name,
	})
}

// planEpoch adds the statement that switches slots to their new serving regions, unless the plan's move
// of rows already includes that switch.
func (p *planner) planEpoch() error {
	if p.epochRaised || p.want.Served == p.Served {
		return nil
	}

	return p.render("epoch", planData{
		ddlData:   ddlData{dialect: p.Dialect.Traits().WithSchema(p.Schema), homes: p.want.Served},
		Placement: p.Placement,
		InForce:   p.Placement,
		Before:    p.Epoch,
	})
}

// dropUnusedColumns plans to drop the computed region columns that earlier moves of rows left behind. The column of
// an unfinished move stays, so that the move can resume, unless the operator now asks for a different move. Nothing
// is dropped if the plan has other steps, because nodes keep querying the old column for a while after a change.
func (p *planner) dropUnusedColumns() {
	if len(p.plan.Steps) > 0 {
		return
	}

	for _, table := range p.Tables {
		for _, column := range table.Columns {
			number := placementNumber(column)
			inUse := column == table.RegionColumn || number == p.Placement
			mayBeResumed := number > p.Placement && !p.want.MoveRows
			if number == 0 || inUse || mayBeResumed {
				continue
			}

			p.add(Step{
				Purpose: fmt.Sprintf("Drops the region column of %s for placement %d.", table.Name, number),
				SQL:     fmt.Sprintf("ALTER TABLE %s DROP COLUMN IF EXISTS %s", p.Schema.Prefix()+identifier(table.Name), column),
			})
		}
	}
}

// advise adds the notes that an operator reads before applying a region change. They warn of running
// schema changes, slow table rewrites, cross-region writes, unfinished moves of rows and unused regions.
func (p *planner) advise() {
	if p.RunningChanges != "" && p.plan.HasDDL() {
		p.note("Running schema changes: %s. They may make some listed steps unnecessary; apply waits for them first.", p.RunningChanges)
	}

	p.adviseServing()

	if tables := p.rewrittenTables(); len(tables) > 0 {
		p.note("This rewrites %s: every row is read and written again. "+
			"That takes hours for billions of rows, needs up to three times their space, and competes with requests. "+
			"Nodes keep serving. See SHOW JOBS for progress.", strings.Join(tables, ", "))
		p.note("When all nodes have read the new epoch, the same plan drops the old columns.")
	}

	if !p.want.MoveRows {
		p.adviseRemoteRows()
	}
	if number := p.unfinishedPlacement(); number > 0 && !p.want.MoveRows {
		p.note("Placement %d was started but is not active. --move-rows resumes it, or abandons it if you name other regions.", number)
	}

	for _, region := range p.Regions {
		if region != p.Primary && !slices.Contains(p.want.Served[:], region) && !slices.Contains(p.Placed[:], region) {
			p.note("Region %s neither serves nor is home to a slot. It holds only replicas: ALTER DATABASE %s DROP REGION %s removes it.",
				region, identifier(p.Database), identifier(region))
		}
	}
}

func (p *planner) adviseServing() {
	p.plan.Notes = append(p.plan.Notes, AdviseServing(p.Served, p.want.Served)...)
}

// rewrittenTables lists the tables that the plan rewrites.
func (p *planner) rewrittenTables() []string {
	var tables []string
	for _, step := range p.plan.Steps {
		if step.Rewrites != "" && !slices.Contains(tables, step.Rewrites) {
			tables = append(tables, step.Rewrites)
		}
	}
	return tables
}

// adviseRemoteRows warns the operator if one region will serve a slot while another region stores the
// slot's rows. Every write to such a slot crosses regions, and is slower.
func (p *planner) adviseRemoteRows() {
	remote := 0
	for slot, region := range p.want.Served {
		if region != p.Placed[slot] {
			remote++
		}
	}

	if remote > 0 {
		p.note("%d slots are served by a region that does not store their rows: "+
			"each of their writes crosses regions until --move-rows moves the rows.", remote)
	}
}

// unfinishedPlacement returns the number of the newest move of rows between regions that added a column
// to some table but did not finish, or 0.
func (p *planner) unfinishedPlacement() (number int64) {
	for _, table := range p.Tables {
		for _, column := range table.Columns {
			if n := placementNumber(column); n > p.Placement {
				number = max(number, n)
			}
		}
	}
	return number
}

// planData is the data for the templates in migrations/topology.
type planData struct {
	ddlData
	// Placement and InForce are the version numbers of the new and the current assignment of rows to
	// regions.
	Placement, InForce int64
	// Before is the topology's version number (epoch) before the plan runs.
	Before int64
}

// Epoch returns the topology's version number after the plan has run.
func (t planData) Epoch() int64 { return t.Before + 1 }

// render adds the SQL of a template in migrations/topology to the plan. That SQL writes no row if
// another plan was applied first, and Apply then returns ErrTopologyChanged.
func (p *planner) render(file string, data planData) error {
	steps, err := render("migrations/topology/"+file+".sql", data)
	if err != nil {
		return err
	}

	for _, step := range steps {
		step.writesRows = true
		p.add(step)
	}
	return nil
}

// AdviseServing tells the operator where to start nodes and where nodes may be stopped, given the region
// that serves each slot before and after a change.
func AdviseServing(before, after storage.SlotRegions) (notes []string) {
	if added := without(after.Regions(), before.Regions()); len(added) > 0 {
		notes = append(notes, fmt.Sprintf("Run nodes in %s once the new epoch is active. "+
			"Until they are up, the next region serves their slots.", strings.Join(added, ", ")))
	}

	if removed := without(before.Regions(), after.Regions()); len(removed) > 0 {
		notes = append(notes, fmt.Sprintf("Nodes in %s serve no slot once the new epoch is active. "+
			"They keep running, can restart, and forward writes to the serving regions. "+
			"They still serve reads, so keep them while clients call them.", strings.Join(removed, ", ")))
	}

	return notes
}
