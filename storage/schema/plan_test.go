package schema_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

func TestPlansMatchGoldenFiles(t *testing.T) {
	t.Parallel()
	for n, regions := range deployments() {
		homes := storagetest.HomesOf(regions...)
		layout := schema.Spec{Homes: homes}.Layout(sqldb.CockroachDB, "likewise")
		layout.Cluster = append(layout.Cluster, "southamerica-east1", "us-west4")
		more := schema.Rebalance(homes, append(slices.Clone(regions), "southamerica-east1"))
		three := schema.Rebalance(homes, append(slices.Clone(regions), "southamerica-east1", "us-west4"))
		other := homes
		for slot := range 16 {
			other[slot] = regions[len(regions)-1]
		}
		for name, want := range map[string]schema.Target{
			"add":      {Served: more},
			"add.move": {Served: more, MoveRows: true},
			"serve":    {Served: other},
			"survive":  {Served: three, Survive: schema.SurviveRegion},
		} {
			if n > 1 || name != "serve" {
				requirePlan(t, layout, want, fmt.Sprintf("plan.%s.cockroach.%d.sql", name, n))
			}
		}
		moving := schema.Target{Served: more, MoveRows: true}
		plan, err := layout.Plan(moving)
		require.NoError(t, err)
		c := newCluster(homes)
		for i, step := range plan.Steps {
			if i == 7 {
				requirePlan(t, c.Layout, moving, fmt.Sprintf("plan.resume.move.cockroach.%d.sql", n))
			}
			c.run(t, step)
		}
		requirePlan(t, c.Layout, moving, fmt.Sprintf("plan.after.move.cockroach.%d.sql", n))
	}
	layout := schema.Spec{Homes: storagetest.HomesOf("eu", "us", "ap")}.Layout(sqldb.PostgreSQL, "likewise")
	plan, err := layout.Plan(schema.Target{Served: schema.Rebalance(layout.Served, []string{"eu", "us"})})
	require.NoError(t, err)
	storagetest.RequireGolden(t, "schema/plan.serve.postgres.3.sql", scriptOf(plan))
}

func requirePlan(t *testing.T, layout schema.Layout, want schema.Target, golden string) {
	t.Helper()
	plan, err := layout.Plan(want)
	require.NoError(t, err)
	storagetest.RequireGolden(t, "schema/"+golden, scriptOf(plan))
}

func scriptOf(plan schema.Plan) string {
	text := schema.Script(plan.Steps)
	for _, note := range plan.Notes {
		text += "\n-- Note: " + note + "\n"
	}
	return text
}

func TestPlanRejectsUnknownRegions(t *testing.T) {
	t.Parallel()
	layout := schema.Spec{Homes: storagetest.HomesOf("eu", "us", "ap")}.Layout(sqldb.CockroachDB, "likewise")
	_, err := layout.Plan(schema.Target{Served: storagetest.HomesOf("eu", "us", "mars")})
	var missing *schema.RegionsError
	require.ErrorAs(t, err, &missing)
	require.Equal(t, []string{"mars"}, missing.Missing)
	require.ErrorContains(t, err, "SHOW REGIONS FROM CLUSTER lists only eu, us, ap")
	require.ErrorContains(t, err, "--locality=region=mars")

	layout.Cluster = nil // nodes without --locality
	_, err = layout.Plan(schema.Target{Served: storagetest.HomesOf("eu", "us", "mars")})
	require.ErrorContains(t, err, "lists no region at all")
}

func TestPlanRejectsInvalidTarget(t *testing.T) {
	t.Parallel()
	two := schema.Spec{Homes: storagetest.HomesOf("eu", "us")}.Layout(sqldb.CockroachDB, "likewise")
	_, err := two.Plan(schema.Target{Served: two.Served, Survive: schema.SurviveRegion})
	require.ErrorContains(t, err, "with 3 regions or more, and this one has 2")
	_, err = two.Plan(schema.Target{})
	require.ErrorContains(t, err, "every slot needs a region")
	primary := schema.Spec{Homes: storagetest.HomesOf("eu", "us")}.Layout(sqldb.PostgreSQL, "likewise")
	for _, want := range []schema.Target{{Served: primary.Served, MoveRows: true}, {Served: primary.Served, Survive: schema.SurviveZone}} {
		_, err = primary.Plan(want)
		require.ErrorIs(t, err, schema.ErrSinglePrimary)
	}
}

func TestPlanForCurrentLayoutHasNoSteps(t *testing.T) {
	t.Parallel()
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		for _, regions := range deployments() {
			layout := schema.Spec{Homes: storagetest.HomesOf(regions...)}.Layout(dialect, "likewise")
			plan, err := layout.Plan(schema.Target{Served: layout.Served, MoveRows: dialect == sqldb.CockroachDB})
			require.NoError(t, err)
			require.Empty(t, plan.Steps)
			require.Empty(t, plan.Notes)
		}
	}
}

// A region change may be interrupted after any statement, and each statement may run twice. A new plan must still
// reach its target, even a different target. Meanwhile the region columns that nodes query must stay correct.
func TestPlanResumesAfterAnyStep(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(drawHomes(t, "homes"))
		for range rapid.IntRange(1, 5).Draw(t, "plans") {
			want := schema.Target{Served: drawHomes(t, "served"), MoveRows: rapid.Bool().Draw(t, "move")}
			plan, err := c.Plan(want)
			require.NoError(t, err)
			stop := rapid.IntRange(0, len(plan.Steps)).Draw(t, "stop")
			for _, step := range plan.Steps[:stop] {
				c.run(t, step)
				if rapid.Bool().Draw(t, "twice") {
					c.run(t, step)
				}
				c.check(t)
			}
		}
		last := schema.Target{Served: drawHomes(t, "last"), MoveRows: true}
		for range 2 { // the second plan drops the old columns
			plan, err := c.Plan(last)
			require.NoError(t, err)
			for _, step := range plan.Steps {
				c.run(t, step)
				c.check(t)
			}
		}
		require.Equal(t, last.Served, c.Served)
		require.Equal(t, last.Served, c.Placed)
		for _, table := range c.Tables {
			require.Equal(t, []string{table.RegionColumn}, table.Columns)
		}
		plan, err := c.Plan(last)
		require.NoError(t, err)
		require.Empty(t, plan.Steps)
	})
}

func drawHomes(t *rapid.T, label string) (homes storage.SlotRegions) {
	regions := rapid.SliceOfN(rapid.SampledFrom([]string{"eu", "us", "ap", "sa"}), 1, 6).Draw(t, label) // a region may get several ranges
	return storagetest.HomesOf(regions...)
}

// cluster is an in-memory fake of CockroachDB that simulates the SQL statements of a region change.
type cluster struct {
	schema.Layout
	// computed holds the values of the region columns, by table and column.
	computed map[string]map[string]storage.SlotRegions
}

func newCluster(homes storage.SlotRegions) *cluster {
	c := &cluster{schema.Spec{Homes: homes}.Layout(sqldb.CockroachDB, "likewise"), map[string]map[string]storage.SlotRegions{}}
	c.Cluster = []string{"ap", "eu", "sa", "us"}
	for _, table := range c.Tables {
		c.computed[table.Name] = map[string]storage.SlotRegions{table.RegionColumn: homes}
	}
	return c
}

// check requires that each table has the region column of the current placement, with
// matching values. Nodes that have loaded the placement use this column in their statements.
func (c *cluster) check(t require.TestingT) {
	column := "home_region"
	if c.Placement > 1 {
		column += "_" + strconv.FormatInt(c.Placement, 10)
	}
	for _, table := range c.Tables {
		require.Equal(t, c.Placed, c.computed[table.Name][column], "%s by %s", table.Name, column)
		require.Contains(t, c.computed[table.Name], table.RegionColumn)
		require.Contains(t, c.Regions, c.Placed[0])
	}
}

var (
	addRegion         = regexp.MustCompile(`^ALTER DATABASE "likewise" ADD REGION IF NOT EXISTS "([^"]+)"$`)
	addColumn         = regexp.MustCompile(`(?s)^ALTER TABLE likewise\."(\w+)" ADD COLUMN IF NOT EXISTS (\w+) public\.crdb_internal_region NOT NULL AS \((.*)\) STORED$`)
	setLocality       = regexp.MustCompile(`^ALTER TABLE likewise\."(\w+)" SET LOCALITY REGIONAL BY ROW AS (\w+)$`)
	dropColumn        = regexp.MustCompile(`^ALTER TABLE likewise\."(\w+)" DROP COLUMN IF EXISTS (\w+)$`)
	beginMove         = regexp.MustCompile(`(?s)^INSERT INTO likewise.moves .*SELECT (\d+), slot, (.*)\n  FROM generate_series`)
	activatePlacement = regexp.MustCompile(`(?s)^WITH moved .* WHERE placement = (\d+) AND \(SELECT max\(placement\) FROM likewise.placements\) = (\d+) AND \(SELECT max\(epoch\) FROM likewise.topology\) = (\d+)`)
	raiseEpoch        = regexp.MustCompile(`(?s)^INSERT INTO likewise.topology .*SELECT (\d+), slot, (.*)\n  FROM generate_series.*= (\d+)\n`)
	caseBranches      = regexp.MustCompile(`(?:WHEN \w+ <= (\d+) THEN|ELSE) '([^']+)'`)
)

func (c *cluster) run(t require.TestingT, step schema.Step) {
	switch sql := step.SQL; {
	case addRegion.MatchString(sql):
		if region := addRegion.FindStringSubmatch(sql)[1]; !slices.Contains(c.Regions, region) {
			c.Regions = append(c.Regions, region)
		}
	case strings.HasSuffix(sql, "SET (schema_locked = false)"):
	case addColumn.MatchString(sql):
		m := addColumn.FindStringSubmatch(sql)
		if _, there := c.computed[m[1]][m[2]]; !there {
			c.computed[m[1]][m[2]] = evaluate(m[3])
			table := c.table(m[1])
			table.Columns = append(slices.Clone(table.Columns), m[2])
		}
	case setLocality.MatchString(sql):
		m := setLocality.FindStringSubmatch(sql)
		require.Contains(t, c.computed[m[1]], m[2])
		c.table(m[1]).RegionColumn = m[2]
	case dropColumn.MatchString(sql):
		m := dropColumn.FindStringSubmatch(sql)
		table := c.table(m[1])
		require.NotEqual(t, table.RegionColumn, m[2], "the dropped column is the table's region column")
		delete(c.computed[m[1]], m[2])
		table.Columns = slices.DeleteFunc(slices.Clone(table.Columns), func(column string) bool { return column == m[2] })
	case beginMove.MatchString(sql):
		c.begin(number(beginMove.FindStringSubmatch(sql)[1]), evaluate(beginMove.FindStringSubmatch(sql)[2]))
	case activatePlacement.MatchString(sql):
		m := activatePlacement.FindStringSubmatch(sql)
		c.activatePlacement(number(m[1]), number(m[2]), number(m[3]))
	case raiseEpoch.MatchString(sql):
		m := raiseEpoch.FindStringSubmatch(sql)
		if c.Epoch == number(m[3]) {
			c.Epoch, c.Served = number(m[1]), evaluate(m[2])
		}
	default:
		require.Fail(t, "an unknown step", sql)
	}
}

func (c *cluster) begin(placement int64, homes storage.SlotRegions) {
	for _, move := range c.Pending {
		if move.Number >= placement {
			return
		}
	}
	c.Pending = append(slices.Clone(c.Pending), sqldb.StoredPlacement{Number: placement, Homes: homes})
}

func (c *cluster) activatePlacement(placement, current, epoch int64) {
	if c.Placement != current || c.Epoch != epoch {
		return
	}
	var later []sqldb.StoredPlacement
	for _, move := range c.Pending {
		if move.Number == placement {
			c.Placement, c.Placed = placement, move.Homes
			c.Epoch, c.Served = epoch+1, move.Homes
		}
		if move.Number > placement {
			later = append(later, move)
		}
	}
	c.Pending = later
}

func (c *cluster) table(name string) *schema.Table {
	for i := range c.Tables {
		if c.Tables[i].Name == name {
			return &c.Tables[i]
		}
	}
	return nil
}

func evaluate(expression string) (homes storage.SlotRegions) {
	branches := caseBranches.FindAllStringSubmatch(expression, -1)
	for slot := range homes {
		homes[slot] = regionBy(branches, slot)
	}
	return homes
}

// regionBy returns the region that the parsed branches of an SQL CASE expression select for slot.
func regionBy(branches [][]string, slot int) string {
	for _, b := range branches {
		var last int
		if _, err := fmt.Sscan(b[1], &last); err != nil || slot <= last { // ELSE has no upper bound
			return b[2]
		}
	}
	return ""
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // matched as digits
	return n
}

func TestRebalanceIsEvenAndMovesFewestSlots(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		served := drawHomes(t, "served")
		regions := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"eu", "us", "ap", "sa", "af"}), 1, 5, rapid.ID).Draw(t, "regions")
		balanced := schema.Rebalance(served, regions)

		has := map[string]int{}
		moved := 0
		for slot, region := range balanced {
			has[region]++
			if region != served[slot] {
				moved++
			}
		}
		most := 0
		for _, region := range regions {
			require.InDelta(t, float64(storage.Slots)/float64(len(regions)), has[region], 1)
			most += min(has[region], slotsOf(served, region))
		}
		require.Len(t, has, len(regions))
		require.Equal(t, storage.Slots-most, moved, "no slot moves without need")
		for _, region := range regions {
			if lowest := slices.Index(served[:], region); lowest >= 0 {
				require.Equal(t, region, balanced[lowest], "the lowest slot stays")
			}
		}
		require.Equal(t, balanced, schema.Rebalance(balanced, regions), "Rebalance is idempotent")
	})
}

func slotsOf(homes storage.SlotRegions, region string) (n int) {
	for _, home := range homes {
		if home == region {
			n++
		}
	}
	return n
}

func TestSchemaChangeJobsAreMatchedByDatabase(t *testing.T) {
	t.Parallel()
	for description, ours := range map[string]bool{
		"ALTER TABLE likes.likewise.slots ADD COLUMN x INT8":            true,
		`ALTER TABLE "likes".likewise.slots ADD COLUMN x INT8`:          true,
		"CREATE INDEX ON likes.likewise.slots (slot)":                   true,
		"ROLL BACK JOB 7: ALTER TABLE likes.likewise.slots DROP COLUMN": true,
		`ALTER DATABASE likes ADD REGION "sa"`:                          true,
		`ALTER DATABASE "likes" SURVIVE ZONE FAILURE`:                   true,
		"ALTER DATABASE likes_old SURVIVE ZONE FAILURE":                 false,
		"ALTER TABLE dislikes.likewise.slots ADD COLUMN x INT8":         false,
		"ALTER TABLE shop.public.likes ADD COLUMN x INT8":               false,
		"ALTER TABLE shop.likes.slots ADD COLUMN x INT8":                false,
		"": false,
	} {
		require.Equal(t, ours, schema.IsChangeOf("likes", description), description)
	}
	require.True(t, schema.IsChangeOf("my-likes", `ALTER TABLE "my-likes".likewise.slots ADD COLUMN x INT8`))
	require.False(t, schema.IsChangeOf("a.b", "ALTER TABLE axb.likewise.slots ADD COLUMN x INT8"))
}
