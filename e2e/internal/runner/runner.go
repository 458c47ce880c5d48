package runner

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/regions/auth"
)

// Scenario injects faults into a cluster under load.
type Scenario struct {
	// Name is the name of the subtest. It must be unique, and consist of letters, digits and underscores.
	Name string
	// Invariant states in one sentence the behaviour that the scenario proves.
	Invariant string
	// Cluster configures the scenario's cluster; nil selects the default. The runner reuses a running cluster if the
	// previous scenario had the same *ClusterConfig pointer. A scenario that damages its cluster permanently must
	// therefore use a pointer of its own.
	Cluster *ClusterConfig
	Limits  Limits
	// ConfigureWorkload, if not nil, changes the default workload.
	ConfigureWorkload func(*workload.Config)
	// Run injects the faults. The runner heals the faults that Run leaves active.
	Run func(*ScenarioContext)
	// ExpectLostWrites marks a scenario that loses acknowledged writes on purpose, to test the checkers. The scenario
	// fails unless the checkers detect the loss.
	ExpectLostWrites bool
}

// Limits bounds the effect of a scenario's faults on the workload. A zero field sets no limit, unless it has a default.
//
// An operation counts as served if a node acknowledges it, or rejects it for a reason such as a version mismatch. A
// request and all of its client's retries count as one operation.
type Limits struct {
	// NoFailures fails the scenario if a SetReaction or GetReaction call of the workload fails. A failed count read
	// also fails the scenario, unless the read set a maximum staleness or a consistency token.
	NoFailures bool
	// An operation has an unknown outcome if its client cannot tell whether it took effect, as after a timeout.
	// NoUnknown allows no such operation. MaxUnknown, if not zero, allows at most that many.
	NoUnknown  bool
	MaxUnknown int

	// FailoverTime limits how long after a fault's injection a region may take to serve a Set or Get again. Only
	// operations that [Fault.Affects] selects count. The regions in [Fault.UnavailableRegions] are exempt.
	FailoverTime time.Duration
	// RecoveryTime limits how long the workload may take to recover after the last fault is healed. The workload has
	// recovered when every region serves Sets and Gets, and no operation fails for one second. The default is 30 s.
	RecoveryTime time.Duration
	// MaxUnavailability limits how long any single client may go without a served Set or Get. Clients in the regions
	// of [Fault.UnavailableRegions] are exempt.
	MaxUnavailability time.Duration
	// MaxCountsUnavailability limits how long any single client, in any region, may go without a successful count
	// read. Reads that set a maximum staleness or a consistency token are ignored. The default is 8 s, which leaves
	// time for two timeouts of 3 s and a third attempt.
	MaxCountsUnavailability time.Duration
}

// Unlimited turns off a time limit in [Limits]. It is needed for fields such as RecoveryTime, where zero means the
// default limit.
const Unlimited = time.Duration(math.MaxInt64)

// Options applies to all scenarios of a [Runner].
type Options struct {
	// Seed determines the random choices of the scenarios, the workload and the network.
	Seed uint64
	// Counting is the counting mode, "sync" or "async". The default is "sync".
	Counting string
	// LogTimeLimits logs an exceeded time limit instead of failing the test.
	LogTimeLimits bool
	// RetryRestarts makes [ScenarioContext.Restart] try again if a node fails to start. On an overloaded machine, a
	// starting node can exit because connecting to the database timed out.
	RetryRestarts bool
}

// Runner runs scenarios one after the other. It starts a cluster when a scenario needs one.
type Runner struct {
	options   Options
	cluster   *Cluster // nil if no cluster is running
	scenarios int
	total     checkTotals
}

// New returns a runner. When the test ends, the runner stops its cluster and logs a summary.
func New(t testing.TB, options Options) *Runner {
	t.Logf("LIKEWISE_SEED=%d", options.Seed)
	r := &Runner{options: options}
	t.Cleanup(func() {
		r.stopCluster(t)
		t.Logf("%d scenarios, seed %d: %s", r.scenarios, options.Seed, r.total)
	})
	return r
}

// Run runs a scenario in the test t, and logs a result line.
// If the test fails, Run stops the cluster, and keeps its logs and the history in a folder.
func (r *Runner) Run(t testing.TB, scenario Scenario) {
	t.Log(scenario.Invariant)
	r.scenarios++
	t.Cleanup(func() {
		if t.Failed() && r.cluster != nil {
			r.cluster.lifetime.failed = true
			r.stopCluster(t)
		}
	})

	r.useCluster(t, scenario.Cluster)
	s := r.newContext(t, scenario.Name)
	require.NotContains(t, s.changeLog.verified, s.Prefix, "two scenarios have the same name")

	stopWorkload := s.startWorkload(scenario)
	require.True(t, s.awaitSteadyState(0, 30*time.Second), "the workload fails before any fault is injected")

	// Deferring these calls ensures that the faults are healed and the results checked even if the scenario calls
	// t.FailNow.
	defer r.check(s, scenario, s.history.Now(), stopWorkload)
	defer s.healAll()
	scenario.Run(s)
}

// check waits until the workload has recovered from the healed faults, and stops the workload.
// It then checks the limits and runs all checkers.
func (r *Runner) check(s *ScenarioContext, scenario Scenario, start time.Duration, stopWorkload func()) {
	var healedAt time.Duration
	for _, f := range s.faults {
		healedAt = max(healedAt, f.healedAt)
	}

	s.awaitSteadyState(healedAt, scenario.Limits.withDefaults().RecoveryTime+2*steadyPeriod)
	end := s.history.Now()
	stopWorkload()

	measured := measure(s.history.Ops(), s.history.CountReads(), s.faults, timeline{start, healedAt, end})
	s.checkLimits(measured, scenario.Limits)

	checked := s.verify()
	s.T.Logf("result: %s; %s", measured, totalsOf(checked))
	s.checkViolations(checked.Violations, scenario.ExpectLostWrites)

	if scenario.ExpectLostWrites {
		// The summary counts only unexpected violations.
		checked.Violations = nil
		checked.Drift = 0
	}
	r.total = r.total.plus(totalsOf(checked))
}

// useCluster makes r.cluster a healthy cluster with the given configuration.
func (r *Runner) useCluster(t testing.TB, config *ClusterConfig) {
	if r.cluster != nil && r.cluster.config != config {
		r.stopCluster(t)
	}
	if r.cluster == nil {
		r.cluster = &Cluster{config: config, lifetime: &lifetime{TB: t}}
		r.cluster.start(r.options)
	}
	r.cluster.awaitServing(t)
}

func (r *Runner) stopCluster(t testing.TB) {
	if c := r.cluster; c != nil {
		r.cluster = nil
		c.lifetime.end(t)
	}
}

// newContext returns the context of one scenario. It derives the random seed from the scenario's name,
// so that the seed does not depend on which other scenarios run.
func (r *Runner) newContext(t testing.TB, name string) *ScenarioContext {
	hash := fnv.New64a()
	fmt.Fprint(hash, name)

	return &ScenarioContext{
		Cluster: r.cluster,
		T:       t,
		Prefix:  name + "-",
		options: r.options,
		Rand:    rand.New(rand.NewPCG(r.options.Seed, hash.Sum64())), //nolint:gosec // the choices must be repeatable
	}
}

func (s *ScenarioContext) startWorkload(scenario Scenario) (stop func()) {
	// The load is light enough for a machine with two cores.
	cfg := workload.Config{
		Seed:             s.Rand.Uint64(),
		RunID:            "-" + scenario.Name,
		VideoPrefix:      s.Prefix,
		Regions:          s.workloadRegions(),
		HTTPClient:       s.regionClient,
		ClientsPerRegion: 8,
		Rate:             400,
		Videos:           30,
		UsersPerClient:   8,
		AttemptTimeout:   3 * time.Second,
		MaxAttempts:      4,
		Mix: workload.Mix{
			ContendedKeys:     6,
			ContendedShare:    0.1,
			ConditionalShare:  0.15,
			ReplayShare:       0.03,
			LikeOnlyShare:     0.05,
			RecordCountReads:  true,
			CountReadShare:    0.1,
			BatchShare:        0.2,
			TokenShare:        0.2,
			MaxStalenessShare: 0.2,
		},
	}

	if scenario.ConfigureWorkload != nil {
		scenario.ConfigureWorkload(&cfg)
	}
	if cfg.Mix.ToggledShare > 0 {
		cfg.Mix.AdminToken = testcluster.Token(s.T, "operator", auth.ScopeAdmin)
	}

	s.initialPids = map[string]int{}
	for _, n := range s.Nodes() {
		s.initialPids[n.Name()] = n.Pid()
	}

	s.T.Cleanup(s.saveHistoryOnFailure) // runs after the cleanup that stops the workload
	s.workload, stop = s.RunWorkload(s.T, cfg)
	s.history = s.workload.History()
	return stop
}
