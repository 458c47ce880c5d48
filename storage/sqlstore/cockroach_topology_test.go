//go:build environments

package sqlstore_test

import (
	"context"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// fourRegions returns a migrated three-region database in an emulated CockroachDB cluster of
// four regions. Package fakecockroach describes the limits of the emulator.
func fourRegions(t *testing.T) *emulated {
	t.Helper()
	e := unmigrated(t, func(o *fakecockroach.Options) { o.Regions = []string{"eu", "us", "ap", "sa"} })
	require.NoError(t, migrate(t, e.open(t)))
	return e
}

func TestCockroachMigrateSetsRegionsAndSurvivalGoal(t *testing.T) { // R42
	t.Parallel()
	e := fourRegions(t)
	layout := readLayout(t, e.open(t))
	want := schema.Spec{Homes: storagetest.Regions()}.Layout(sqldb.CockroachDB, layout.Database)
	require.ElementsMatch(t, []string{"eu", "us", "ap", "sa"}, layout.Cluster)
	require.ElementsMatch(t, want.Regions, layout.Regions)
	layout.Cluster, layout.Regions = want.Cluster, want.Regions
	require.Equal(t, want, layout, "the observed layout matches Spec.Layout")
}

func TestCockroachMigrateResumesAfterInterruption(t *testing.T) {
	t.Parallel()
	for _, at := range []string{
		"SET PRIMARY REGION", "ADD REGION", "SURVIVE", "CREATE TABLE IF NOT EXISTS likewise.placements", "INSERT INTO likewise.placements",
		"EXISTS likewise.counter_shards", "likewise.slots CONFIGURE ZONE", "INSERT INTO likewise.slots", "INSERT INTO likewise.topology",
	} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			e := unmigrated(t)
			s := e.open(t)
			script := e.Inject(fakecockroach.Rule{On: at, Do: fakecockroach.FailAndClose("57P01")})
			require.Error(t, migrate(t, s))
			require.Equal(t, 1, script.Hits())
			_, err := s.Schema.Topology(t.Context())
			require.ErrorIs(t, err, sqldb.ErrNoSchema, "a node must not serve from an incomplete schema")

			require.NoError(t, migrate(t, s))
			topology := readTopology(t, s)
			require.Equal(t, storagetest.Regions(), topology.Regions)
			require.Equal(t, "600", e.gcTTL(t, "slots"))
			require.Equal(t, "3600", e.gcTTL(t, "counter_shards"))
		})
	}
}

func TestCockroachMigrateWithOtherRegionsKeepsPlacement(t *testing.T) {
	t.Parallel()
	e := fourRegions(t)
	s := e.open(t)
	require.NoError(t, s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.HomesOf("sa")}))
	layout := readLayout(t, s)
	require.Equal(t, storagetest.Regions(), layout.Placed)
	require.NotContains(t, layout.Regions, "sa")

	err := s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions(), Survive: schema.SurviveZone})
	var other *schema.SurvivalError
	require.ErrorAs(t, err, &other)
	require.Equal(t, schema.SurviveRegion, other.Have)
}

func TestCockroachMigrateWithMissingRegionsChangesNothing(t *testing.T) {
	t.Parallel()
	e := unmigrated(t, func(o *fakecockroach.Options) { o.Regions = []string{"eu"} })
	s := e.open(t)
	err := migrate(t, s)
	var missing *schema.RegionsError
	require.ErrorAs(t, err, &missing)
	require.Equal(t, []string{"us", "ap"}, missing.Missing)
	require.ErrorContains(t, err, "--locality=region=us")
	for _, sent := range e.Sent() {
		require.NotContains(t, sent, "ALTER DATABASE")
		require.NotContains(t, sent, "CREATE TABLE")
	}
}

// Nodes can write and read after every step of a row move, whether or not they have reloaded
// the topology.
func TestCockroachWritesSucceedAtEveryStepOfRowMove(t *testing.T) { // R42
	t.Parallel()
	e := fourRegions(t)
	unaware, aware, admin := e.open(t), e.open(t), e.open(t)
	for _, s := range []*sqlstore.Store{unaware, aware} {
		readTopology(t, s)
	}
	reactions := []storage.Reaction{storage.Like, storage.Dislike}
	wrote := 0
	write := func() {
		t.Helper()
		for i, s := range []*sqlstore.Store{unaware, aware} {
			for _, user := range []storage.UserID{"ann", "bob", "cid", "dan"} {
				got, err := s.Set(t.Context(), set("cat", user, reactions[(wrote+i)%2]))
				require.NoError(t, err)
				require.True(t, got.Changed, "each write switches the reaction that the other node wrote")
				state := readReaction(t, s, "cat", user)
				require.Equal(t, got.Version, state.Version)
			}
		}
	}
	write()
	want := schema.Target{Served: schema.Rebalance(storagetest.Regions(), []string{"eu", "us", "ap", "sa"}), MoveRows: true}
	for round := range 3 { // round 0 moves rows, round 1 drops the old columns, round 2 has no steps
		plan := planFor(t, admin, want)
		for _, step := range plan.Steps {
			require.NoError(t, apply(t, admin, schema.Plan{Steps: []schema.Step{step}}), step.SQL)
			readTopology(t, aware) // as a node does when it learns of a new epoch
			write()
		}
		require.Equal(t, round == 2, len(plan.Steps) == 0)
	}
	layout := readLayout(t, admin)
	require.EqualValues(t, 2, layout.Placement)
	require.Equal(t, want.Served, layout.Placed)
	require.Equal(t, want.Served, layout.Served)
	storagetest.Audit(t, e.direct)
	sent := strings.Join(e.Sent(), "\n")
	require.Positive(t, strings.Count(sent, "WHERE home_region = '"), "writes named regions")
	require.Positive(t, strings.Count(sent, "WHERE home_region_2 = '"), "later writes used the new region column")
}

// Each move of rows between regions gets a number, which names its region column, as in home_region_2. After a move is
// abandoned halfway, a move to different regions must take a new number, and not reuse the abandoned column.
func TestCockroachAbandonedPlacementNumberIsNotReused(t *testing.T) {
	t.Parallel()
	e := fourRegions(t)
	s := e.open(t)
	abandoned := planFor(t, s, schema.Target{Served: storagetest.HomesOf("us", "eu"), MoveRows: true})
	require.NoError(t, apply(t, s, schema.Plan{Steps: abandoned.Steps[:5]}))

	want := schema.Target{Served: storagetest.HomesOf("ap", "eu"), MoveRows: true}
	for range 2 {
		require.NoError(t, apply(t, s, planFor(t, s, want)))
	}
	layout := readLayout(t, s)
	require.EqualValues(t, 3, layout.Placement)
	require.Equal(t, want.Served, layout.Placed)
	for _, table := range layout.Tables {
		require.Equal(t, schema.Table{Name: table.Name, RegionColumn: "home_region_3", Columns: []string{"home_region_3"}}, table)
	}
}

func TestCockroachApplyWaitsForRunningSchemaChanges(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	ours := "ALTER TABLE " + e.name(t) + ".likewise.reactions SET LOCALITY REGIONAL BY ROW AS home_region_2"
	e.showJobs([]string{"41", "running", "CREATE INDEX ON shop.public.orders (customer)"}, []string{"42", "paused", ours})
	plan := planFor(t, s, schema.Target{Served: storagetest.HomesOf("eu"), MoveRows: true})
	wantNote := ours + " (job 42, paused: RESUME JOB 42, or CANCEL JOB 42)"
	require.Contains(t, plan.Notes[0], wantNote)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	p := &progressRecorder{onWait: stop}
	require.ErrorIs(t, s.Schema.Apply(ctx, plan, p), context.Canceled)
	require.Equal(t, []string{wantNote}, p.waiting)
	require.Empty(t, p.steps)
	ctx, p.onWait = context.WithCancel(t.Context())
	require.ErrorIs(t, s.Schema.Await(ctx, p), context.Canceled)
}

func TestCockroachApplyIgnoresUnrelatedSchemaChanges(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		job    string
		want   schema.Target
		hasDDL bool
	}{
		"a plan without DDL":           {"ALTER TABLE %s.likewise.reactions ADD COLUMN x INT8", schema.Target{Served: storagetest.HomesOf("eu")}, false},
		"a change in another database": {"CREATE INDEX ON shop.public.orders (customer)", schema.Target{Served: storagetest.HomesOf("eu"), Survive: schema.SurviveZone}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			e.showJobs([]string{"42", "running", strings.ReplaceAll(tt.job, "%s", e.name(t))})
			s := e.open(t)
			plan := planFor(t, s, tt.want)
			require.Equal(t, tt.hasDDL, plan.HasDDL())
			require.NotContains(t, strings.Join(plan.Notes, " "), "job 42")
			p := &progressRecorder{}
			require.NoError(t, s.Schema.Apply(t.Context(), plan, p))
			require.Empty(t, p.waiting)
			require.Len(t, p.steps, len(plan.Steps))
		})
	}
}

// showJobs sets the rows that SHOW JOBS returns: id, status and description.
func (e *emulated) showJobs(jobs ...[]string) {
	e.Reply(`\[SHOW JOBS\]`, []string{"job_id", "status", "description"}, jobs...)
}

// name returns the name of the database.
func (e *emulated) name(t *testing.T) string {
	t.Helper()
	u, err := url.Parse(e.url)
	require.NoError(t, err)
	return path.Base(u.Path)
}

func TestCockroachSchemaScriptMatchesMigrate(t *testing.T) {
	t.Parallel()
	e := unmigrated(t)
	conn := storagetest.Conn(t, e.url)
	steps, err := schema.Spec{Homes: storagetest.Regions()}.Statements(sqldb.CockroachDB, e.name(t))
	require.NoError(t, err)
	for range 2 {
		for _, step := range steps {
			if strings.HasPrefix(step.SQL, "CREATE DATABASE") || strings.HasPrefix(step.SQL, "SET database") {
				continue // the test database already exists
			}
			storagetest.Exec(t, conn, step.SQL)
		}
	}
	layout := readLayout(t, e.open(t))
	require.EqualValues(t, 1, layout.Placement)
	require.Equal(t, storagetest.Regions(), layout.Placed)
}
