package pgsession

import (
	"context"
	_ "embed"
	"errors"
	"maps"
	"strconv"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"
)

// LogInSQL detects a connection pooler. It compares the session's process id with the id
// returned at login, which a pooler invents. On a direct connection it also overrides
// synchronous_commit = off for the session, so that commits are durable.
//
//go:embed log_in.sql
var LogInSQL string

var errNewPooler = errors.New("the address now leads to a connection pooler: connect again")

// PoolerDetector remembers whether one URL leads to a pooler. It is safe for concurrent use. Once it has found
// a pooler, it always assumes one, because a connection configured for a pooler also works without one.
//
// A direct connection sends its settings as start-up parameters. A pooler refuses or drops
// those parameters, and shares server sessions with other applications. So a pooled connection
// prepares no named statement, and sets its settings for one transaction at a time.
type PoolerDetector struct {
	log            *zap.Logger
	probed, pooled atomic.Bool
}

// PoolerDetectors returns one PoolerDetector for each distinct URL. Each logs one line if it finds a pooler.
func PoolerDetectors(log *zap.Logger, urls ...string) map[string]*PoolerDetector {
	detectors := map[string]*PoolerDetector{}
	for _, url := range urls {
		detectors[url] = &PoolerDetector{log: log}
	}
	return detectors
}

// Probe checks whether an open connection goes through a pooler, and remembers the result.
// Configure then needs no extra connection to find out.
func (d *PoolerDetector) Probe(ctx context.Context, conn *pgconn.PgConn) error {
	pid := strconv.AppendUint(nil, uint64(conn.PID()), 10)
	result := conn.ExecParams(ctx, LogInSQL, [][]byte{pid}, nil, nil, nil).Read()
	if result.Err != nil {
		return result.Err
	}

	if len(result.Rows) != 1 || string(result.Rows[0][0]) != "t" {
		d.markPooled(conn)
	}
	d.probed.Store(true)
	return nil
}

// Pooled reports whether the PoolerDetector has found a pooler.
func (d *PoolerDetector) Pooled() bool { return d != nil && d.pooled.Load() }

func (d *PoolerDetector) markPooled(conn *pgconn.PgConn) {
	wasPooled := d.pooled.Swap(true)
	if !wasPooled {
		d.log.Info("connection pooler detected: each transaction sets its own timeouts", zap.Stringer("address", conn.Conn().RemoteAddr()))
	}
}

// Configure adds session settings to the configuration of one new connection. Until a probe has
// succeeded, it first connects without the settings to detect a pooler. A nil PoolerDetector assumes
// no pooler.
func (d *PoolerDetector) Configure(ctx context.Context, cfg *pgx.ConnConfig, settings map[string]string) error {
	if d == nil {
		maps.Copy(cfg.RuntimeParams, settings)
		return nil
	}

	if !d.probed.Load() {
		probe := cfg.Config.Copy()
		probe.ValidateConnect = d.Probe
		conn, err := pgconn.ConnectConfig(ctx, probe)
		if err != nil {
			return err
		}
		_ = conn.Close(ctx) // the connection was needed only to detect a pooler
	}

	if d.pooled.Load() {
		configurePooled(cfg, settings)
	} else {
		d.configureDirect(cfg, settings)
	}
	return nil
}

func configurePooled(cfg *pgx.ConnConfig, settings map[string]string) {
	cfg.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	cfg.RuntimeParams[applicationName] = settings[applicationName]

	addValidation(cfg, func(_ context.Context, conn *pgconn.PgConn) error {
		conn.CustomData()[settingsKey] = LocalSQL(settings)
		return nil
	})
}

// configureDirect sends session settings as start-up parameters. It checks each new connection
// for a pooler, which an operator may add later. A connection that finds a pooler fails, and the
// next connection is configured for the pooler.
func (d *PoolerDetector) configureDirect(cfg *pgx.ConnConfig, settings map[string]string) {
	maps.Copy(cfg.RuntimeParams, settings)

	keepOpen := cfg.OnPgError
	cfg.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		if loggingIn := conn.PID() == 0; loggingIn && err.Code == "08P01" { // PgBouncer refuses a parameter
			d.markPooled(conn)
		}
		return keepOpen(conn, err)
	}

	addValidation(cfg, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := d.Probe(ctx, conn); err != nil {
			return err
		}
		if d.pooled.Load() {
			return errNewPooler
		}
		return nil
	})
}

// addValidation runs check before the existing validation of cfg.
func addValidation(cfg *pgx.ConnConfig, check pgconn.ValidateConnectFunc) {
	next := cfg.ValidateConnect
	cfg.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := check(ctx, conn); err != nil || next == nil {
			return err
		}
		return next(ctx, conn)
	}
}
