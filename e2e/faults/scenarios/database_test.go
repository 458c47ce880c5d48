//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"

	"likewise/deploy/local/cluster"
	"likewise/e2e/internal/runner"
)

const (
	// databaseRecovery is the time in which writes must succeed again after the database is back.
	databaseRecovery = 10 * time.Second

	sqlStateReadOnly = "25006"
	sqlStateDiskFull = "53100"
)

var databaseScenarios = []runner.Scenario{
	{
		Name:      "database_crash",
		Invariant: "When the primary is killed and restarts, no acknowledged write is lost, and writes succeed again within 10 s.",
		Limits:    runner.Limits{RecoveryTime: databaseRecovery},
		Run: func(s *runner.ScenarioContext) {
			p := newProbeWithOneLike(s)
			fault := killServer("the primary", s.Primary())
			fault.UnavailableRegions = runner.Regions()
			s.During(fault, 3*time.Second)
			p.awaitWrites(databaseRecovery, s.Nodes(), p.newUsers(3))
			p.awaitLikes(defaultLimit, s.Nodes(), 4)
		},
	},
	{
		Name:      "database_pause",
		Invariant: "When the primary is paused for 3 s, writes resume afterwards, and nodes serve counts meanwhile.",
		Limits:    runner.Limits{MaxUnavailability: 8 * time.Second, RecoveryTime: databaseRecovery},
		Run: func(s *runner.ScenarioContext) {
			s.During(pauseServer("the primary", s.Primary()), 3*time.Second)
		},
	},
	{
		Name:      "database_read_only",
		Invariant: "When the primary is read-only, every node refuses writes and serves counts, and no write is applied in part.",
		Limits:    runner.Limits{RecoveryTime: databaseRecovery},
		Run: func(s *runner.ScenarioContext) {
			p := newProbeWithOneLike(s)
			s.During(makeReadOnly(s), 4*time.Second,
				func() { runner.ForEach(s.Nodes(), func(n *cluster.Node) { p.assertRefusesWrites(n) }) },
				func() { p.awaitLikes(defaultLimit, s.Nodes(), 1) },
			)
			p.awaitWrites(databaseRecovery, s.Nodes(), p.newUsers(1))
		},
	},
	{
		Name:      "disk_full",
		Invariant: "When the primary's disk is full, nodes refuse writes, and writes succeed again once there is space.",
		Cluster:   &runner.ClusterConfig{SmallDisk: true},
		Limits:    runner.Limits{RecoveryTime: 2 * databaseRecovery},
		Run:       runDiskFull,
	},
}

func makeReadOnly(s *runner.ScenarioContext) runner.Fault {
	const setting = "default_transaction_read_only"
	return runner.Fault{
		Name:               "make the primary read-only",
		Inject:             func(ctx context.Context) error { return s.Primary().Set(ctx, setting, "on") },
		Proof:              func(ctx context.Context) (string, error) { return proveWriteFails(ctx, s, sqlStateReadOnly) },
		Heal:               func(ctx context.Context) error { return s.Primary().Reset(ctx, setting) },
		UnavailableRegions: runner.Regions(),
	}
}

// proveWriteFails proves that the primary rejects a large write with the given SQLSTATE.
func proveWriteFails(ctx context.Context, s *runner.ScenarioContext, sqlState string) (string, error) {
	conn, err := pgx.Connect(ctx, s.Config.DatabaseURL)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx) //nolint:errcheck // the proof does not depend on it
	_, err = conn.Exec(ctx, "CREATE TABLE filler AS SELECT repeat('x', 1000) FROM generate_series(1, 50000)")
	if err == nil {
		return "", errors.New("the primary accepts writes")
	}
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); !ok || pgErr.Code != sqlState {
		return "", fmt.Errorf("want SQLSTATE %s: %w", sqlState, err)
	}
	return err.Error(), nil
}

func runDiskFull(s *runner.ScenarioContext) {
	const duration = 8 * time.Second
	p := newProbeWithOneLike(s)
	var probeDone atomic.Bool
	// The server frees space when it removes old WAL files, so the disk must be filled repeatedly.
	keepDiskFull := func() {
		for start := time.Now(); !probeDone.Load() || time.Since(start) < duration-time.Second; {
			s.Sleep(500 * time.Millisecond)
			if !assert.NoError(s.T, s.Primary().FillDisk()) {
				return
			}
		}
	}
	// awaitRefusal sends likes until a node refuses one, which can take long. On a full disk, writes still succeed
	// while the current WAL file has space. After that, a COMMIT can crash the server, and the write then ends with an
	// unknown outcome instead of a refusal.
	awaitRefusal := func() {
		defer probeDone.Store(true)
		for start := time.Now(); time.Since(start) < 2*time.Minute; {
			if accepted, _ := p.awaitDefiniteOutcome(30*time.Second, s.RandomNode()); !accepted {
				return
			}
		}
		s.T.Error("the nodes keep accepting writes")
	}
	s.During(fillDisk(s), duration, keepDiskFull, awaitRefusal)
	p.awaitWrites(2*databaseRecovery, s.Nodes(), p.newUsers(1))
}

func fillDisk(s *runner.ScenarioContext) runner.Fault {
	primary := s.Primary()
	return runner.Fault{
		Name:   "fill the primary's disk",
		Inject: func(context.Context) error { return primary.FillDisk() },
		Proof: func(ctx context.Context) (string, error) {
			if !primary.Runs() {
				return "the primary could not write its WAL, and exited", nil
			}
			proof, err := proveWriteFails(ctx, s, sqlStateDiskFull)
			if err != nil && strings.Contains(err.Error(), "could not write init file") { // this error has no specific SQLSTATE
				return "the primary has no space to start a session", nil
			}
			return proof, err
		},
		Heal: func(ctx context.Context) error {
			if err := primary.FreeDisk(); err != nil || primary.Runs() {
				return err
			}
			return primary.Restart(ctx)
		},
		UnavailableRegions: runner.Regions(),
	}
}
