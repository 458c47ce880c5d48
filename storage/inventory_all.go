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

// Inventory lists every statement that can be sent to a database of this
// schema, in the order of their kinds. Plans are those of examples: a region
// more, whose share of the rows moves to it, another one that serves, and the
// other survival goal. Checklist also sends statements of these behind EXPLAIN,
// with values for parameters, which are not listed again.
func Inventory(dialect Dialect, schema Schema, database string) ([]Text, error) {
	d := dialect.details().in(schema.Name)
	schema.Roles = true
	steps, err := schema.Statements(dialect, database)
	if err != nil {
		return nil, err
	}
	if schema.Name.IsPublic() { // migrate creates it if the operator has dropped it
		steps = append(steps, createSchema(schema.Name))
	}
	all := append(d.operator(), stepTexts(KindSchema, "migrate", steps)...)
	plans, err := examplePlans(schema, dialect, database)
	if err != nil {
		return nil, err
	}
	all = append(all, plans...)
	all = append(all, d.sessions()...)
	all = append(all, d.pinned()...)
	statements := variety{dialect: d, column: placementColumn(1), rung: sampleRung}
	if dialect == CockroachDB {
		statements.regions = regionsOf(&schema.Homes)
	}
	texts, err := statements.texts()
	if err != nil {
		return nil, err
	}
	all = append(all, texts...)
	sortTexts(all)
	return all, nil
}

// stepTexts are steps as texts.
func stepTexts(kind TextKind, name string, steps []Step) []Text {
	texts := make([]Text, len(steps))
	for i, step := range steps {
		texts[i] = Text{
			Kind: kind, Name: fmt.Sprintf("%s %d", name, i+1),
			Purpose: step.Purpose, Regions: "all", SQL: oneLine(step.SQL),
		}
		if step.Rewrites != "" {
			texts[i].Whole = []string{step.Rewrites}
		}
	}
	return texts
}

// addedRegion is the region that examples add.
const addedRegion = "added"

// examplePlans are the statements of plans that start from a new database.
func examplePlans(schema Schema, dialect Dialect, database string) ([]Text, error) {
	layout := schema.Layout(dialect, database)
	more := schema.Homes
	for slot := range Slots / (len(regionsOf(&schema.Homes)) + 1) {
		more[Slots-1-slot] = addedRegion
	}
	serve := examplePlan{name: "serve", from: layout, want: Wanted{Served: more}}
	if dialect != CockroachDB {
		return serve.texts()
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
		moved.Tables[i].By, moved.Tables[i].Columns = placementColumn(2), []string{placementColumn(1), placementColumn(2)}
	}
	examples := []examplePlan{
		serve,
		{name: "move", from: layout, want: Wanted{Served: more, MoveRows: true}},
		{name: "move, later", from: moved, want: Wanted{Served: more, MoveRows: true}},
	}
	if goal.check(len(layout.Regions)) == nil {
		examples = append(examples, examplePlan{name: "survive", from: layout, want: Wanted{Served: schema.Homes, Survive: goal}})
	}
	var all []Text
	for _, example := range examples {
		texts, err := example.texts()
		if err != nil {
			return nil, err
		}
		all = append(all, texts...)
	}
	return all, nil
}

// examplePlan is one plan, by its name.
type examplePlan struct {
	name string
	from Layout
	want Wanted
}

var errEmptyPlan = errors.New("an example plans nothing")

func (p examplePlan) texts() ([]Text, error) {
	plan, err := p.from.Plan(p.want)
	if err == nil && len(plan.Steps) == 0 {
		err = errEmptyPlan
	}
	if err != nil {
		return nil, fmt.Errorf("example %q: %w", p.name, err)
	}
	return stepTexts(KindPlan, p.name, plan.Steps), nil
}

// operator is what somebody with more rights than Likewise asks for sends once.
func (d *dialect) operator() []Text {
	if d.name != CockroachDB {
		return nil
	}
	return []Text{{
		Kind: KindOperator, Name: "pipelining", Regions: "none", SQL: pipelineAdvice,
		Purpose: "In the system tenant: a batch's writes wait for one quorum together, and not each statement for its own.",
	}}
}

// pinned are the statements that stand in no file: those around others.
func (d *dialect) pinned() []Text {
	all := []Text{
		{Kind: KindStart, Name: "detect", Purpose: "Which database this is.", SQL: detectSQL},
		{Kind: KindStart, Name: "takes writes", Purpose: "Whether this is the writer's database.", SQL: takesWritesSQL},
		{Kind: KindTransaction, Name: "begin", Purpose: "A write begins; its first round trip.", SQL: d.begin},
		{Kind: KindTransaction, Name: "begin a snapshot", Purpose: "A background job begins to read.", SQL: d.beginSnapshot},
		{Kind: KindTransaction, Name: "commit", Purpose: "A write ends; in its second round trip.", SQL: commitSQL},
		{Kind: KindTransaction, Name: "rollback", Purpose: "A write is given up.", SQL: rollbackSQL},
		{Kind: KindTransaction, Name: "clock", Purpose: "Behind COMMIT, in the same pipeline: the token of the write.", SQL: d.clock},
		{Kind: KindRead, Name: "now", Purpose: "The time of the database.", SQL: d.now},
		{Kind: KindCheck, Name: "begin a check", Purpose: "As the driver says it.", SQL: "begin read only"},
		{Kind: KindCheck, Name: "end a check", Purpose: "As the driver says it.", SQL: "commit"},
		{Kind: KindCheck, Name: "give a check up", Purpose: "As the driver says it.", SQL: "rollback"},
		{Kind: KindCheck, Name: "unbounded", Purpose: "A check may take long, and may scan.", SQL: d.unbounded},
	}
	if d.name == CockroachDB {
		all = append(all,
			Text{Kind: KindStart, Name: "pipelining", Purpose: "How many writes of one statement the cluster sends at once.", SQL: showClusterSetting + pipelineSetting},
			Text{Kind: KindStart, Name: "pipelining, of old", Purpose: "The same, as older releases call it.", SQL: showClusterSetting + pipelineSettingOfOld},
			Text{Kind: KindChecklist, Name: "plans with values", Purpose: "As the pools plan.", SQL: planWithValues},
			Text{Kind: KindChecklist, Name: "gateway", Purpose: "In which region the gateway is.", SQL: showGateway},
			Text{Kind: KindChecklist, Name: "zone of slots", Purpose: "For how long old heads are kept.", SQL: showZone + d.schema.Prefix() + "slots"},
			Text{Kind: KindChecklist, Name: "zone of counter_shards", Purpose: "For how long counts of the past can be read.", SQL: showZone + d.schema.Prefix() + "counter_shards"},
		)
	}
	all = append(all, d.postgresTexts()...)
	for i := range all {
		all[i].SQL, all[i].Regions = oneLine(all[i].SQL), "none"
	}
	return all
}

// postgresTexts are the statements of the packages pooler and oldsnapshot.
func (d *dialect) postgresTexts() []Text {
	if d.name != PostgreSQL {
		return nil
	}
	const local = "Behind a pooler, the first statement of a transaction."
	all := []Text{
		{Kind: KindStart, Name: "log in", Purpose: "Detects a pooler. Without one, makes the session's commits wait for the disk.", SQL: pooler.LogInSQL},
		{Kind: KindCheck, Name: "oldest snapshot", Purpose: "Finds the oldest snapshot that keeps dead rows.", SQL: oldsnapshot.SQL},
	}
	for _, r := range d.roles() {
		all = append(all, Text{Kind: KindTransaction, Name: "settings of " + string(r), Purpose: local, SQL: pooler.LocalSQL(d.settings(r))})
	}
	return all
}

// sessions are the settings of the pools' connections, as statements that would
// set them. They are sent when a connection begins.
func (d *dialect) sessions() []Text {
	var all []Text
	for _, r := range d.roles() {
		settings := d.settings(r)
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			all = append(all, Text{
				Kind: KindSession, Name: string(r) + " " + name, Purpose: "A setting of connections as " + string(r) + ".",
				Regions: "none", SQL: "SET " + name + " = " + literal(settings[name]),
			})
		}
	}
	return all
}

// sortTexts puts texts in the order of their kinds, and leaves it within one.
func sortTexts(texts []Text) {
	order := []TextKind{
		KindOperator, KindSchema, KindPlan, KindSession, KindStart, KindTransaction,
		KindWrite, KindVideo, KindRead, KindPulse, KindFollower, KindBackground, KindCheck, KindChecklist,
	}
	slices.SortStableFunc(texts, func(a, b Text) int {
		return cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind))
	})
}

// String is a line: the statement, and behind it what it is for.
func (t Text) String() string {
	label := string(t.Kind) + ", " + t.Name
	if t.Region != "" {
		label += " in " + t.Region
	}
	return t.SQL + "; -- " + label + ": " + strings.TrimSuffix(t.Purpose, ".") + ". Regions: " + t.Regions + "."
}
