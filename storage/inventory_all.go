package storage

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likewise/storage/oldsnapshot"
	"likewise/storage/pooler"
)

// ListStatements lists every statement that Likewise can send to a database with this schema,
// ordered by kind. Topology plans are represented by examples: serving from a new region,
// moving rows to it, and changing the survival goal. The list omits the EXPLAIN forms that
// Preflight sends.
func ListStatements(dialect Dialect, spec Schema, database string) ([]Statement, error) {
	d := dialect.details().in(spec.Name)
	spec.Roles = true
	steps, err := spec.Statements(dialect, database)
	if err != nil {
		return nil, err
	}
	if spec.Name.IsPublic() { // migrate creates it if the operator has dropped it
		steps = append(steps, createSchema(spec.Name))
	}
	all := append(d.operatorStatements(), stepStatements(KindSchema, "migrate", steps)...)
	plans, err := examplePlans(spec, dialect, database)
	if err != nil {
		return nil, err
	}
	all = append(all, plans...)
	all = append(all, d.sessionStatements()...)
	all = append(all, d.fixedStatements()...)
	statements := statementVariants{dialect: d, column: placementColumn(1), staleAt: sampleTimestamp}
	if dialect == CockroachDB {
		statements.regions = spec.Homes.Regions()
	}
	texts, err := statements.all()
	if err != nil {
		return nil, err
	}
	all = append(all, texts...)
	sortByKind(all)
	return all, nil
}

// stepStatements converts steps to numbered Statements.
func stepStatements(kind StatementKind, name string, steps []Step) []Statement {
	texts := make([]Statement, len(steps))
	for i, step := range steps {
		texts[i] = Statement{
			Kind: kind, Name: fmt.Sprintf("%s %d", name, i+1),
			Purpose: step.Purpose, Regions: "all", SQL: oneLine(step.SQL),
		}
		if step.Rewrites != "" {
			texts[i].FullScans = []string{step.Rewrites}
		}
	}
	return texts
}

// addedRegion is the region that examples add.
const addedRegion = "added"

// examplePlans returns the statements of example plans that start from a new database.
func examplePlans(spec Schema, dialect Dialect, database string) ([]Statement, error) {
	layout := spec.Layout(dialect, database)
	more := spec.Homes
	for slot := range Slots / (len(spec.Homes.Regions()) + 1) {
		more[Slots-1-slot] = addedRegion
	}
	serve := examplePlan{name: "serve", from: layout, want: Target{Served: more}}
	if dialect != CockroachDB {
		return serve.statements()
	}
	layout.Cluster = append(slices.Clone(layout.Cluster), addedRegion)
	serve.from = layout
	goal := SurviveZone
	if layout.Survive == SurviveZone {
		goal = SurviveRegion
	}
	moved := layout
	moved.Regions, moved.Epoch, moved.Served, moved.Placement, moved.Placed = layout.Cluster, 2, more, 2, more
	moved.Tables = slices.Clone(layout.Tables)
	for i := range moved.Tables {
		moved.Tables[i].RegionColumn, moved.Tables[i].Columns = placementColumn(2), []string{placementColumn(1), placementColumn(2)}
	}
	examples := []examplePlan{
		serve,
		{name: "move", from: layout, want: Target{Served: more, MoveRows: true}},
		{name: "move, later", from: moved, want: Target{Served: more, MoveRows: true}},
	}
	if goal.check(len(layout.Regions)) == nil {
		examples = append(examples, examplePlan{name: "survive", from: layout, want: Target{Served: spec.Homes, Survive: goal}})
	}
	var all []Statement
	for _, example := range examples {
		texts, err := example.statements()
		if err != nil {
			return nil, err
		}
		all = append(all, texts...)
	}
	return all, nil
}

// examplePlan is the named input of one plan.
type examplePlan struct {
	name string
	from Layout
	want Target
}

var errEmptyPlan = errors.New("the example plan has no steps")

func (p examplePlan) statements() ([]Statement, error) {
	plan, err := p.from.Plan(p.want)
	if err == nil && len(plan.Steps) == 0 {
		err = errEmptyPlan
	}
	if err != nil {
		return nil, fmt.Errorf("example %q: %w", p.name, err)
	}
	return stepStatements(KindPlan, p.name, plan.Steps), nil
}

// operatorStatements returns the statements that an operator runs once, with more rights than
// Likewise needs.
func (d *dialect) operatorStatements() []Statement {
	if d.name != CockroachDB {
		return nil
	}
	return []Statement{{
		Kind: KindOperator, Name: "pipelining", Regions: "none", SQL: pipelineAdvice,
		Purpose: "Run in the system tenant. Lets a batch wait for one quorum, instead of one for each statement.",
	}}
}

// fixedStatements returns the statements that are defined in Go rather than in sql/, such as
// BEGIN and COMMIT.
func (d *dialect) fixedStatements() []Statement {
	all := []Statement{
		{Kind: KindStart, Name: "detect", Purpose: "Detects CockroachDB or PostgreSQL.", SQL: detectSQL},
		{Kind: KindStart, Name: "takes writes", Purpose: "Checks whether the server is the primary.", SQL: readOnlySQL},
		{Kind: KindTransaction, Name: "begin", Purpose: "Begins a write transaction, in its first round trip.", SQL: d.begin},
		{Kind: KindTransaction, Name: "begin a snapshot", Purpose: "Begins a background job's read transaction.", SQL: d.beginSnapshot},
		{Kind: KindTransaction, Name: "commit", Purpose: "Commits a write transaction, in its second round trip.", SQL: commitSQL},
		{Kind: KindTransaction, Name: "rollback", Purpose: "Rolls back a write transaction.", SQL: rollbackSQL},
		{Kind: KindTransaction, Name: "clock", Purpose: "Reads the write's consistency token after COMMIT, in the same pipeline.", SQL: d.clock},
		{Kind: KindRead, Name: "now", Purpose: "Reads the database's clock.", SQL: d.now},
		{Kind: KindCheck, Name: "begin a check", Purpose: "Sent by the driver.", SQL: "begin read only"},
		{Kind: KindCheck, Name: "end a check", Purpose: "Sent by the driver.", SQL: "commit"},
		{Kind: KindCheck, Name: "roll back a check", Purpose: "Sent by the driver.", SQL: "rollback"},
		{Kind: KindCheck, Name: "unbounded", Purpose: "Allows a check to run long and to scan tables.", SQL: d.unbounded},
	}
	if d.name == CockroachDB {
		all = append(all,
			Statement{Kind: KindStart, Name: "pipelining", Purpose: "Reads how many writes of one statement the cluster pipelines.", SQL: showClusterSetting + pipelineSetting},
			Statement{Kind: KindStart, Name: "pipelining, old name", Purpose: "Reads the pipelining limit under its name in older releases.", SQL: showClusterSetting + legacyPipelineSetting},
			Statement{Kind: KindPreflight, Name: "plans with values", Purpose: "Sets the plan mode that the pools use.", SQL: planWithValues},
			Statement{Kind: KindPreflight, Name: "gateway", Purpose: "Reads the gateway's region.", SQL: showGateway},
			Statement{Kind: KindPreflight, Name: "zone of slots", Purpose: "Reads how long old versions of heads are kept.", SQL: showZone + d.schema.Prefix() + "slots"},
			Statement{Kind: KindPreflight, Name: "zone of counter_shards", Purpose: "Reads how long old versions of counts stay readable.", SQL: showZone + d.schema.Prefix() + "counter_shards"},
		)
	}
	all = append(all, d.postgresStatements()...)
	for i := range all {
		all[i].SQL, all[i].Regions = oneLine(all[i].SQL), "none"
	}
	return all
}

// postgresStatements returns the statements of the packages pooler and oldsnapshot.
func (d *dialect) postgresStatements() []Statement {
	if d.name != PostgreSQL {
		return nil
	}
	const local = "Behind a pooler, the first statement of a transaction."
	all := []Statement{
		{Kind: KindStart, Name: "log in", Purpose: "Detects a pooler. Without one, makes the session's commits wait for the disk.", SQL: pooler.LogInSQL},
		{Kind: KindCheck, Name: "oldest snapshot", Purpose: "Finds the oldest snapshot that keeps dead rows.", SQL: oldsnapshot.SQL},
	}
	for _, r := range d.roles() {
		all = append(all, Statement{Kind: KindTransaction, Name: "settings of " + string(r), Purpose: local, SQL: pooler.LocalSQL(d.settings(r))})
	}
	return all
}

// sessionStatements returns the pools' session settings as SET statements. The settings are
// sent when a connection opens.
func (d *dialect) sessionStatements() []Statement {
	var all []Statement
	for _, r := range d.roles() {
		settings := d.settings(r)
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			all = append(all, Statement{
				Kind: KindSession, Name: string(r) + " " + name, Purpose: "A setting of connections as " + string(r) + ".",
				Regions: "none", SQL: "SET " + name + " = " + literal(settings[name]),
			})
		}
	}
	return all
}

// sortByKind sorts statements by kind, and keeps their order within a kind.
func sortByKind(texts []Statement) {
	order := []StatementKind{
		KindOperator, KindSchema, KindPlan, KindSession, KindStart, KindTransaction,
		KindWrite, KindVideo, KindRead, KindHeartbeat, KindFollower, KindBackground, KindCheck, KindPreflight,
	}
	slices.SortStableFunc(texts, func(a, b Statement) int {
		return cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind))
	})
}

// String returns one line: the SQL, followed by a comment with its purpose.
func (t Statement) String() string {
	label := string(t.Kind) + ", " + t.Name
	if t.Region != "" {
		label += " in " + t.Region
	}
	return t.SQL + "; -- " + label + ": " + strings.TrimSuffix(t.Purpose, ".") + ". Regions: " + t.Regions + "."
}
