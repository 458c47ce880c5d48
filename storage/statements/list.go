package statements

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
)

// List returns every statement that Likewise can send to a database with this schema, ordered by kind. The SQL of a
// region change depends on the operator's request, so List includes examples: adding a region, moving rows to it,
// and changing CockroachDB's survival goal.
func List(dialect sqldb.Dialect, spec schema.Spec, database string) ([]Statement, error) {
	d := dialect.Traits().WithSchema(spec.Name)
	spec.Roles = true

	steps, err := spec.Statements(dialect, database)
	if err != nil {
		return nil, err
	}

	plans, err := examplePlans(spec, dialect, database)
	if err != nil {
		return nil, err
	}

	variants := statementVariants{dialect: d}
	if dialect == sqldb.CockroachDB {
		variants.regions = spec.Homes.Regions()
	}
	fromFiles, err := variants.all()
	if err != nil {
		return nil, err
	}

	migration := stepStatements(kindSchema, "migrate", steps)
	all := slices.Concat(operatorStatements(d), migration, plans, sessionStatements(d), fixedStatements(d), fromFiles)
	sortByKind(all)
	return all, nil
}

// stepStatements converts the SQL steps of a migration or region change to numbered Statements.
func stepStatements(kind Kind, name string, steps []schema.Step) []Statement {
	texts := make([]Statement, len(steps))
	for i, step := range steps {
		texts[i] = Statement{
			Kind:    kind,
			Name:    fmt.Sprintf("%s %d", name, i+1),
			Purpose: step.Purpose,
			Regions: "all",
			SQL:     sqldb.OneLine(step.SQL),
		}
		if step.Rewrites != "" {
			texts[i].FullScans = []string{step.Rewrites}
		}
	}
	return texts
}

// addedRegion is the placeholder name of the new region in the listed examples of region changes.
const addedRegion = "added"

// examplePlans returns the SQL that "likewise topology apply" would send for typical region changes of a
// new database.
func examplePlans(spec schema.Spec, dialect sqldb.Dialect, database string) ([]Statement, error) {
	layout := spec.Layout(dialect, database)
	more := spec.Homes
	for slot := range storage.Slots / (len(spec.Homes.Regions()) + 1) {
		more[storage.Slots-1-slot] = addedRegion
	}

	serve := examplePlan{name: "serve", from: layout, want: schema.Target{Served: more}}
	if dialect != sqldb.CockroachDB {
		return serve.statements()
	}

	layout.Cluster = append(slices.Clone(layout.Cluster), addedRegion)
	serve.from = layout

	// moved is the database's state after rows have moved to the new region, and before the old region columns are
	// dropped.
	moved := layout
	moved.Regions = layout.Cluster
	moved.Epoch = 2
	moved.Served = more
	moved.Placement = 2
	moved.Placed = more
	moved.Tables = slices.Clone(layout.Tables)
	for i := range moved.Tables {
		moved.Tables[i].RegionColumn = sqldb.PlacementColumn(2)
		moved.Tables[i].Columns = []string{sqldb.PlacementColumn(1), sqldb.PlacementColumn(2)}
	}

	examples := []examplePlan{
		serve,
		{name: "move", from: layout, want: schema.Target{Served: more, MoveRows: true}},
		{name: "move, later", from: moved, want: schema.Target{Served: more, MoveRows: true}},
	}

	goal := schema.SurviveZone
	if layout.Survive == schema.SurviveZone {
		goal = schema.SurviveRegion
	}
	if goal.Check(len(layout.Regions)) == nil {
		examples = append(examples, examplePlan{name: "survive", from: layout, want: schema.Target{Served: spec.Homes, Survive: goal}})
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

// examplePlan is a sample region change: a database's state before, and the desired state.
type examplePlan struct {
	name string
	from schema.Layout
	want schema.Target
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

	return stepStatements(kindPlan, p.name, plan.Steps), nil
}

// operatorStatements returns the statements that an operator runs once, with more rights than
// Likewise needs.
func operatorStatements(d *sqldb.Traits) []Statement {
	if d.Name != sqldb.CockroachDB {
		return nil
	}

	return []Statement{{
		Kind: kindOperator, Name: "pipelining", Regions: "none", SQL: sqldb.PipelineAdvice,
		Purpose: "Run in the system tenant. Lets a batch wait for one quorum, instead of one for each statement.",
	}}
}

// fixedStatements returns the statements that are defined in Go rather than in sql/, such as
// BEGIN and COMMIT.
func fixedStatements(d *sqldb.Traits) []Statement {
	all := []Statement{
		{Kind: kindStart, Name: "detect", Purpose: "Detects CockroachDB or PostgreSQL.", SQL: sqldb.DetectSQL},
		{Kind: kindStart, Name: "takes writes", Purpose: "Checks whether the server is the primary.", SQL: sqldb.ReadOnlySQL},
		{Kind: kindTransaction, Name: "begin", Purpose: "Begins a write transaction, in its first round trip.", SQL: d.Begin},
		{Kind: kindTransaction, Name: "begin a snapshot", Purpose: "Begins a background job's read transaction.", SQL: d.BeginSnapshot},
		{Kind: kindTransaction, Name: "commit", Purpose: "Commits a write transaction, in its second round trip.", SQL: sqldb.CommitSQL},
		{Kind: kindTransaction, Name: "rollback", Purpose: "Rolls back a write transaction.", SQL: sqldb.RollbackSQL},
		{Kind: kindTransaction, Name: "clock", Purpose: "Reads the write's consistency token after COMMIT.", SQL: d.Clock},
		{Kind: kindRead, Name: "now", Purpose: "Reads the database's clock.", SQL: d.Now},
		{Kind: kindCheck, Name: "begin a check", Purpose: "Sent by the driver.", SQL: "begin read only"},
		{Kind: kindCheck, Name: "end a check", Purpose: "Sent by the driver.", SQL: "commit"},
		{Kind: kindCheck, Name: "roll back a check", Purpose: "Sent by the driver.", SQL: "rollback"},
		{Kind: kindCheck, Name: "unbounded", Purpose: "Allows a check to run long.", SQL: d.Unbounded},
	}

	if d.Name == sqldb.CockroachDB {
		all = append(all, Statement{
			Kind:    kindStart,
			Name:    "pipelining",
			Purpose: "Reads how many writes of one statement the cluster pipelines.",
			SQL:     sqldb.ShowClusterSetting + sqldb.PipelineSetting,
		}, Statement{
			Kind:    kindStart,
			Name:    "pipelining, old name",
			Purpose: "Reads the pipelining limit under its name in older releases.",
			SQL:     sqldb.ShowClusterSetting + sqldb.LegacyPipelineSetting,
		})
	}
	all = append(all, postgresStatements(d)...)

	for i := range all {
		all[i].SQL = sqldb.OneLine(all[i].SQL)
		all[i].Regions = "none"
	}
	return all
}

// postgresStatements returns the PostgreSQL-only statements that support connection poolers and probes, and find
// old snapshots.
func postgresStatements(d *sqldb.Traits) []Statement {
	if d.Name != sqldb.PostgreSQL {
		return nil
	}

	all := []Statement{{
		Kind:    kindStart,
		Name:    "log in",
		Purpose: "Detects a pooler. Without one, makes the session's commits wait for the disk.",
		SQL:     pgsession.LogInSQL,
	}, {
		Kind:    kindCheck,
		Name:    "oldest snapshot",
		Purpose: "Finds the oldest snapshot that keeps dead rows.",
		SQL:     pgsession.OldestSnapshotSQL,
	}, {
		Kind:    kindTransaction,
		Name:    "check deferred",
		Purpose: "Runs deferred triggers before a probe is rolled back.",
		SQL:     sqldb.CheckDeferredSQL,
	}}

	for _, pool := range d.PoolKinds() {
		all = append(all, Statement{
			Kind:    kindTransaction,
			Name:    "settings of " + string(pool),
			Purpose: "Behind a pooler, the first statement of a transaction.",
			SQL:     pgsession.LocalSQL(d.Settings(pool, sqldb.DefaultTimeouts())),
		})
	}
	return all
}

// sessionStatements returns the session settings of each connection pool as SET statements. A node
// sends these settings when it opens a connection.
func sessionStatements(d *sqldb.Traits) []Statement {
	var all []Statement
	for _, pool := range d.PoolKinds() {
		settings := d.Settings(pool, sqldb.DefaultTimeouts())
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			all = append(all, Statement{
				Kind:    kindSession,
				Name:    string(pool) + " " + name,
				Purpose: "A setting of connections as " + string(pool) + ".",
				Regions: "none",
				SQL:     "SET " + name + " = " + sqldb.Literal(settings[name]),
			})
		}
	}
	return all
}

// sortByKind sorts statements by kind, and keeps their order within a kind.
func sortByKind(texts []Statement) {
	order := []Kind{
		kindOperator, kindSchema, kindPlan, kindSession, kindStart, kindTransaction,
		kindWrite, kindVideo, kindRead, kindHeartbeat, kindFollower, kindBackground, kindCheck,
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

	about := strings.TrimSuffix(t.Purpose, ".")
	if t.MostRows != "" {
		about += ". Most rows read: " + t.MostRows
	}

	return t.SQL + "; -- " + label + ": " + about + ". Regions accessed: " + t.Regions + "."
}
