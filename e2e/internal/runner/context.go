package runner

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/regions/verify"
	"likewise/routing"
	"likewise/storage/sqlstore"
)

const pollInterval = 50 * time.Millisecond

// ScenarioContext gives a running scenario access to its test and its cluster. The methods Do, Sleep and Within may be
// called concurrently. Call a method that can stop the test, as t.FailNow does, only from the test's goroutine.
type ScenarioContext struct {
	*Cluster
	T testing.TB
	// Rand is seeded from Options.Seed and the scenario's name.
	Rand *rand.Rand
	// Prefix must begin the name of every video that the scenario uses.
	Prefix string

	options     Options
	workload    *workload.Workload
	history     *workload.History // its clock times the faults too
	faults      []*ActiveFault
	initialPids map[string]int // by node name

	restoreBegan, restoredAt time.Duration

	mu       sync.Mutex
	extraOps []workload.Op // sent by Do; guarded by mu
}

// Do sends an operation to a node once, and returns its error.
// The checkers see the operation, but it does not count towards the scenario's [Limits].
func (s *ScenarioContext) Do(ctx context.Context, n *cluster.Node, op workload.Op) error {
	token := testcluster.Token(s.T, string(op.Key.User))

	op.Node = n.Name()
	op.Region = n.Region()
	op = workload.Send(verify.WithToken(ctx, token), s.Client(n), s.history.Began(), op)

	s.mu.Lock()
	defer s.mu.Unlock()
	op.Client = -2 - len(s.extraOps) // a new client number for each call; History.ReadBack uses -1
	s.extraOps = append(s.extraOps, op)
	return op.Err
}

// Sleep lets the workload run for the given time.
func (s *ScenarioContext) Sleep(d time.Duration) { <-time.After(d) }

// Within calls the function attempt until it returns nil, and reports whether it did. If that takes longer than the
// limit, Within marks the test as failed, but does not stop it. The parameter event completes the failure message
// "waiting until …".
func (s *ScenarioContext) Within(limit time.Duration, event string, attempt func(context.Context) error) bool {
	s.T.Helper()
	start := time.Now()
	ctx, cancel := context.WithTimeout(s.T.Context(), s.Timeout(limit))
	defer cancel()

	for {
		err := attempt(ctx)
		if err == nil {
			s.checkTime("the time until "+event, time.Since(start), limit)
			return true
		}

		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			s.T.Errorf("timed out after %s waiting until %s: %v", s.Timeout(limit), event, err)
			return false
		}
	}
}

// Timeout returns the timeout for a step that should finish within the given limit. Normally the timeout equals the
// limit. With [Options.LogTimeLimits] it is a minute longer, so that a slow step can still finish without failing the
// test.
func (s *ScenarioContext) Timeout(limit time.Duration) time.Duration {
	if s.options.LogTimeLimits {
		return limit + wait.Timeout
	}
	return limit
}

func (s *ScenarioContext) checkTime(name string, took, limit time.Duration) {
	s.T.Helper()
	report := s.T.Errorf
	if s.options.LogTimeLimits {
		report = s.T.Logf
	}

	if limit > 0 && took > limit {
		report("%s was %s; the limit is %s", name, took.Round(time.Millisecond), limit)
	}
}

// AwaitAckedWrites waits until the nodes have acknowledged n more writes of the workload.
func (s *ScenarioContext) AwaitAckedWrites(n int64) {
	s.T.Helper()
	target := s.workload.Stats().Acknowledged + n
	wait.Until(s.T, "more writes are acknowledged", func() bool { return s.workload.Stats().Acknowledged >= target })
}

// Restore replaces the database with an earlier dump. The checkers then tolerate
// the writes that the restore lost; see [testcluster.CheckOptions.RestoredAt].
func (s *ScenarioContext) Restore(ctx context.Context, archive []byte) error {
	s.restoreBegan = s.history.Now()
	err := s.Primary().Restore(ctx, Database, archive)
	s.restoredAt = s.history.Now()
	return err
}

// Restart starts nodes again, concurrently, and waits until they serve.
func (s *ScenarioContext) Restart(ctx context.Context, nodes ...*cluster.Node) error {
	errs := make([]error, len(nodes))
	ForEach(nodes, func(n *cluster.Node) {
		err := n.Restart(ctx)
		for err != nil && s.options.RetryRestarts && ctx.Err() == nil {
			s.Sleep(time.Second)
			err = n.Restart(ctx)
		}
		errs[slices.Index(nodes, n)] = err
	})
	return errors.Join(errs...)
}

// Connect opens a connection to the primary, which is closed when the test ends.
func (s *ScenarioContext) Connect() *pgx.Conn {
	s.T.Helper()
	conn, err := pgx.Connect(s.T.Context(), s.Config.DatabaseURL)
	require.NoError(s.T, err)
	s.T.Cleanup(func() { _ = conn.Close(context.WithoutCancel(s.T.Context())) })
	return conn
}

// OpenStore opens a store on the primary, which is closed when the test ends.
func (s *ScenarioContext) OpenStore() *sqlstore.Store {
	s.T.Helper()
	store, err := sqlstore.Open(s.T.Context(), sqlstore.Config{URL: s.Config.DatabaseURL})
	require.NoError(s.T, err)
	s.T.Cleanup(store.Close)
	return store
}

// HomedAt returns a predicate for [Fault.Affects] that selects the keys whose home node is one of the given nodes. A
// key's home node is the node that normally commits the key's writes.
func (s *ScenarioContext) HomedAt(nodes ...*cluster.Node) func(region string, key workload.Key) bool {
	names := Names(nodes)
	homes := map[routing.Slot]string{}

	return func(_ string, key workload.Key) bool {
		slot := routing.SlotOf(string(key.Video), string(key.User))
		if homes[slot] == "" {
			homes[slot] = s.HomeNode(s.T, key)
		}
		return slices.Contains(names, homes[slot])
	}
}

// RandomNode returns a random node.
func (s *ScenarioContext) RandomNode() *cluster.Node { return Pick(s, s.Nodes()) }

// RandomStandbyRegion returns a random region other than [PrimaryRegion].
func (s *ScenarioContext) RandomStandbyRegion() string { return Pick(s, StandbyRegions()) }

// Pick returns a random item.
func Pick[T any](s *ScenarioContext, items []T) T { return items[s.Rand.IntN(len(items))] }

// ForEach calls f for all items concurrently, and waits for the calls. f runs outside the test's goroutine, so it must
// use the package assert, not the package require.
func ForEach[T any](items []T, f func(T)) {
	var calls sync.WaitGroup
	for _, item := range items {
		calls.Go(func() { f(item) })
	}
	calls.Wait()
}
