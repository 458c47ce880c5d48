package storage_test

import (
	"context"
	"net/url"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/cockroach"
)

// told collects what Apply tells.
type told struct {
	mu      sync.Mutex
	steps   []string // guarded by mu
	waiting []string // guarded by mu
}

func (p *told) Waiting(changes string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, changes)
}

func (p *told) Begin(step storage.Step) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.steps = append(p.steps, step.SQL)
}

func planFor(t *testing.T, s *storage.Store, want storage.Wanted) storage.Plan {
	t.Helper()
	layout, err := s.Layout(t.Context())
	require.NoError(t, err)
	plan, err := layout.Plan(want)
	require.NoError(t, err)
	return plan
}

func TestEpochsRiseOneByOneAndTheFirstPlanWins(t *testing.T) {
	t.Parallel()
	at := storagetest.URL(t)
	s := storagetest.Open(t, at)
	before, err := s.Topology(t.Context())
	require.NoError(t, err)
	eu := storage.Wanted{Served: storage.Spread(before.Regions, []string{"eu"})}
	us := storage.Wanted{Served: storage.Spread(before.Regions, []string{"us"})}
	first, second := planFor(t, s, eu), planFor(t, s, us)
	require.Len(t, first.Steps, 1)

	require.NoError(t, s.Apply(t.Context(), first, &told{}))
	require.ErrorIs(t, s.Apply(t.Context(), second, &told{}), storage.ErrTopologyChanged)
	require.ErrorIs(t, s.Apply(t.Context(), first, &told{}), storage.ErrTopologyChanged, "it was applied already")
	after, err := s.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, after.Epoch)
	require.Equal(t, eu.Served, after.Regions)
	require.Equal(t, before.Origin, after.Origin)

	require.NoError(t, s.Apply(t.Context(), planFor(t, s, us), &told{}))
	require.Empty(t, planFor(t, s, us).Steps)
	require.NoError(t, s.Migrate(t.Context(), storagetest.Regions()), "a migration leaves the topology as it is")
	after, err = s.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, after.Epoch)
	require.Equal(t, us.Served, after.Regions)
}

func TestPlansAtOnceLeaveOneWholeEpoch(t *testing.T) {
	t.Parallel()
	at := storagetest.URL(t)
	s := storagetest.Open(t, at)
	wanted := []storage.Wanted{{Served: homesOf("eu")}, {Served: homesOf("us")}, {Served: homesOf("ap", "us")}, {Served: homesOf("us", "ap")}}
	var plans []storage.Plan
	for _, want := range wanted {
		plans = append(plans, planFor(t, s, want))
	}
	var won sync.Map
	g, ctx := errgroup.WithContext(t.Context())
	for i, plan := range plans {
		g.Go(func() error {
			if err := s.Apply(ctx, plan, &told{}); err == nil {
				won.Store(i, true)
			}
			return nil
		})
	}
	require.NoError(t, g.Wait())
	topology, err := s.Topology(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, topology.Epoch)
	winners := 0
	for i, want := range wanted {
		if _, ok := won.Load(i); ok {
			winners++
			require.Equal(t, want.Served, topology.Regions)
		}
	}
	require.Equal(t, 1, winners)
}

func TestAnUnmigratedDatabaseHasNoLayout(t *testing.T) {
	t.Parallel()
	s := storagetest.Open(t, storagetest.EmptyURL(t))
	_, err := s.Layout(t.Context())
	require.ErrorIs(t, err, storage.ErrNoSchema)
}

// fourRegions is a migrated database in the dialect of CockroachDB, whose
// cluster has one region more; see package cockroach for what that does not
// show.
func fourRegions(t *testing.T) *emulated {
	t.Helper()
	e := unmigrated(t, func(o *cockroach.Options) { o.Regions = []string{"eu", "us", "ap", "sa"} })
	require.NoError(t, e.open(t).Migrate(t.Context(), storagetest.Regions()))
	return e
}

func TestANewDatabaseGetsRegionsAndGoal(t *testing.T) { // R42
	t.Parallel()
	e := fourRegions(t)
	layout, err := e.open(t).Layout(t.Context())
	require.NoError(t, err)
	want := storage.Schema{Homes: storagetest.Regions()}.Layout(storage.CockroachDB, layout.Database)
	require.ElementsMatch(t, []string{"eu", "us", "ap", "sa"}, layout.Cluster)
	require.ElementsMatch(t, want.Regions, layout.Regions)
	layout.Cluster, layout.Regions = want.Cluster, want.Regions
	require.Equal(t, want, layout, "what is observed is what the schema says it makes")
}

func TestAMigrationThatStoppedGoesOn(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"SET PRIMARY REGION", "ADD REGION", "SURVIVE", "CREATE TABLE IF NOT EXISTS public.placements", "INSERT INTO public.placements", "EXISTS public.counter_shards", "INSERT INTO public.slots", "INSERT INTO public.topology"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			e := unmigrated(t)
			s := e.open(t)
			script := e.Script(cockroach.Rule{On: at, Do: cockroach.FailAndClose("57P01")})
			require.Error(t, s.Migrate(t.Context(), storagetest.Regions()))
			require.Equal(t, 1, script.Hits())
			_, err := s.Topology(t.Context())
			require.ErrorIs(t, err, storage.ErrNoSchema, "nobody serves half a schema")

			require.NoError(t, s.Migrate(t.Context(), storagetest.Regions()))
			topology, err := s.Topology(t.Context())
			require.NoError(t, err)
			require.Equal(t, storagetest.Regions(), topology.Regions)
		})
	}
}

func TestMigrationsForOtherRegionsLeaveWhereRowsLie(t *testing.T) {
	t.Parallel()
	e := fourRegions(t)
	s := e.open(t)
	require.NoError(t, s.Migrate(t.Context(), homesOf("sa")))
	layout, err := s.Layout(t.Context())
	require.NoError(t, err)
	require.Equal(t, storagetest.Regions(), layout.Placed)
	require.NotContains(t, layout.Regions, "sa")

	err = s.MigrateTo(t.Context(), storage.Schema{Homes: storagetest.Regions(), Survive: storage.SurviveZone})
	var other *storage.SurvivalError
	require.ErrorAs(t, err, &other)
	require.Equal(t, storage.SurviveRegion, other.Have)
}

func TestAClusterWithoutTheRegionsIsLeftAlone(t *testing.T) {
	t.Parallel()
	e := unmigrated(t, func(o *cockroach.Options) { o.Regions = []string{"eu"} })
	s := e.open(t)
	err := s.Migrate(t.Context(), storagetest.Regions())
	var missing *storage.RegionsError
	require.ErrorAs(t, err, &missing)
	require.Equal(t, []string{"us", "ap"}, missing.Missing)
	require.ErrorContains(t, err, "--locality=region=us")
	for _, sent := range e.Sent() {
		require.NotContains(t, sent, "ALTER DATABASE")
		require.NotContains(t, sent, "CREATE TABLE")
	}
}

// Nodes write and read while rows move, whichever step is under way, and whether
// or not they have heard of it.
func TestRowsMoveUnderWritesThroughEveryStep(t *testing.T) { // R42
	t.Parallel()
	e := fourRegions(t)
	unaware, aware, admin := e.open(t), e.open(t), e.open(t)
	for _, s := range []*storage.Store{unaware, aware} {
		_, err := s.Topology(t.Context())
		require.NoError(t, err)
	}
	reactions := []storage.Reaction{storage.Like, storage.Dislike}
	wrote := 0
	write := func() {
		t.Helper()
		for i, s := range []*storage.Store{unaware, aware} {
			for _, user := range []storage.UserID{"ann", "bob", "cid", "dan"} {
				got, err := s.Set(t.Context(), set("cat", user, reactions[(wrote+i)%2]))
				require.NoError(t, err)
				require.True(t, got.Changed, "each write switches what the other node wrote")
				state, err := s.Get(t.Context(), slotOf("cat", user), "cat", user)
				require.NoError(t, err)
				require.Equal(t, got.Version, state.Version)
			}
		}
	}
	write()
	want := storage.Wanted{Served: storage.Spread(storagetest.Regions(), []string{"eu", "us", "ap", "sa"}), MoveRows: true}
	for round := range 3 { // move, drop the old columns, nothing
		plan := planFor(t, admin, want)
		for _, step := range plan.Steps {
			require.NoError(t, admin.Apply(t.Context(), storage.Plan{Steps: []storage.Step{step}}, &told{}), step.SQL)
			_, err := aware.Topology(t.Context()) // as one does who hears of a new epoch
			require.NoError(t, err)
			write()
		}
		require.Equal(t, round == 2, len(plan.Steps) == 0)
	}
	layout, err := admin.Layout(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, layout.Placement)
	require.Equal(t, want.Served, layout.Placed)
	require.Equal(t, want.Served, layout.Served)
	require.Empty(t, anomalies(t, e.direct))
	sent := strings.Join(e.Sent(), "\n")
	require.Positive(t, strings.Count(sent, "WHERE home_region = '"), "writes named regions")
	require.Positive(t, strings.Count(sent, "WHERE home_region_2 = '"), "and then the new ones")
}

// A plan of another is taken up where its numbers say what it wants, and given a
// number of its own where not.
func TestAMoveThatWasGivenUpLendsItsNumberToNobody(t *testing.T) {
	t.Parallel()
	e := fourRegions(t)
	s := e.open(t)
	given := planFor(t, s, storage.Wanted{Served: homesOf("us", "eu"), MoveRows: true})
	require.NoError(t, s.Apply(t.Context(), storage.Plan{Steps: given.Steps[:5]}, &told{}))

	want := storage.Wanted{Served: homesOf("ap", "eu"), MoveRows: true}
	for range 2 {
		require.NoError(t, s.Apply(t.Context(), planFor(t, s, want), &told{}))
	}
	layout, err := s.Layout(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, layout.Placement)
	require.Equal(t, want.Served, layout.Placed)
	for _, table := range layout.Tables {
		require.Equal(t, storage.Table{Name: table.Name, By: "home_region_3", Columns: []string{"home_region_3"}}, table)
	}
}

func TestApplyWaitsForWhatIsUnderWay(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	ours := "ALTER TABLE " + e.name(t) + ".public.reactions SET LOCALITY REGIONAL BY ROW AS home_region_2"
	e.showJobs([]string{"41", "running", "CREATE INDEX ON shop.public.orders (customer)"}, []string{"42", "paused", ours})
	plan := planFor(t, s, storage.Wanted{Served: homesOf("eu"), MoveRows: true})
	says := ours + " (job 42, paused: RESUME JOB 42, or CANCEL JOB 42)"
	require.Contains(t, plan.Notes[0], says)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	p := &stopper{stop: stop}
	require.ErrorIs(t, s.Apply(ctx, plan, p), context.Canceled)
	require.Equal(t, says, p.waited)
	require.Zero(t, p.begun)
	ctx, p.stop = context.WithCancel(t.Context())
	require.ErrorIs(t, s.Await(ctx, p), context.Canceled)
}

func TestApplyWaitsForNothingThatDoesNotMeetIt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		job    string
		want   storage.Wanted
		shapes bool
	}{
		"a plan that writes rows":     {"ALTER TABLE %s.public.reactions ADD COLUMN x INT8", storage.Wanted{Served: homesOf("eu")}, false},
		"a change of another's table": {"CREATE INDEX ON shop.public.orders (customer)", storage.Wanted{Served: homesOf("eu"), Survive: storage.SurviveZone}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			e.showJobs([]string{"42", "running", strings.ReplaceAll(tt.job, "%s", e.name(t))})
			s := e.open(t)
			plan := planFor(t, s, tt.want)
			require.Equal(t, tt.shapes, plan.Shapes())
			require.NotContains(t, strings.Join(plan.Notes, " "), "job 42")
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			p := &told{}
			require.NoError(t, s.Apply(ctx, plan, p))
			require.Empty(t, p.waiting)
			require.Len(t, p.steps, len(plan.Steps))
		})
	}
}

// showJobs has the cluster run jobs of (id, status, description).
func (e *emulated) showJobs(jobs ...[]string) {
	e.Reply(`\[SHOW JOBS\]`, []string{"job_id", "status", "description"}, jobs...)
}

// name is the database's.
func (e *emulated) name(t *testing.T) string {
	t.Helper()
	u, err := url.Parse(e.url)
	require.NoError(t, err)
	return path.Base(u.Path)
}

// stopper stops at the first thing that it is told.
type stopper struct {
	stop   context.CancelFunc
	waited string
	begun  int
}

func (s *stopper) Waiting(changes string) {
	s.waited = changes
	s.stop()
}

func (s *stopper) Begin(storage.Step) { s.begun++ }

func TestAScriptMakesWhatAMigrationMakes(t *testing.T) {
	t.Parallel()
	e := unmigrated(t)
	conn := storagetest.Conn(t, e.url)
	steps, err := storage.Schema{Homes: storagetest.Regions()}.Statements(storage.CockroachDB, e.name(t))
	require.NoError(t, err)
	for range 2 {
		for _, step := range steps {
			if strings.HasPrefix(step.SQL, "CREATE DATABASE") || strings.HasPrefix(step.SQL, "SET database") {
				continue // the test's database is there
			}
			_, err := conn.Exec(t.Context(), step.SQL)
			require.NoError(t, err, step.SQL)
		}
	}
	layout, err := e.open(t).Layout(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, layout.Placement)
	require.Equal(t, storagetest.Regions(), layout.Placed)
}
