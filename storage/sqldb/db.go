package sqldb

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/internal/pgsession"
)

// Config has the fields of sqlstore.Config that concern connections. It has no defaults.
type Config struct {
	URL, FollowerURL string

	Schema         SchemaName
	ReadOnly       bool
	MaxClockOffset time.Duration
	MaxConnections int
	Timeouts       Timeouts
	ReloadTLS      ReloadTLSFunc
	RereadURL      RereadURLFunc
	// WriteConnections returns the default size of the write pool, once the kind of database is known.
	WriteConnections func(*Traits) int
	Registerer       prometheus.Registerer
	Log              *zap.Logger
	Tracer           pgx.QueryTracer
}

// DB holds one connection pool for each kind of work. It is safe for concurrent use.
type DB struct {
	SQL             *Catalog
	Writes          *pgsession.Pool
	Reads           *pgsession.Pool
	Admin           *pgsession.Pool
	FollowerPool    *pgsession.Pool           // follower reads; nil where there is no follower
	Probes          *pgsession.Pool           // one connection for trial follower reads, which may hang; CockroachDB only
	HeartbeatPool   *pgsession.Pool           // one connection, reserved for the heartbeat
	Primary         *pgsession.PrimaryTracker // nil on CockroachDB
	clock           *storage.Clock
	Target          Target
	pooler          *pgsession.PoolerDetector // for Config.URL; nil on CockroachDB
	credentials     *credentials              // for Config.URL
	limit           *pgsession.Limit          // for Config.URL
	placementLoader *placementLoader          // nil unless the database places rows in regions
	Heartbeat       *Heartbeat
	polls           *failurelog.Log // see RecordPoll
	Log             *zap.Logger
	Timeouts        Timeouts
	// Loops are background tasks, such as the heartbeat. sqlstore.Store.Run runs them until all
	// accepted writes have finished.
	Loops []func(context.Context)
	// ClockOffset is the greatest difference between the clocks of the database's nodes.
	ClockOffset time.Duration

	readOnly bool
	tableID  atomic.Pointer[string] // CockroachDB's id of the table counter_shards, which a restore changes; nil on PostgreSQL
}

const (
	// maxConcurrentLogins limits how many connections a DB opens at once, so that logins do not
	// overload a recovering server.
	maxConcurrentLogins = 4
	// connLifetime is the age at which a pool replaces a connection. Connections thus spread to new
	// CockroachDB nodes, and close before a draining node terminates them.
	connLifetime = 5 * time.Minute
)

// Open connects, and checks that the database accepts writes. The caller closes the DB.
func Open(ctx context.Context, cfg Config) (*DB, error) {
	parsed, err := ParseURL(cfg.URL, cfg.Timeouts)
	if err != nil {
		return nil, err
	}

	db := &DB{
		clock:    &storage.Clock{},
		Target:   Target{parsed.ConnConfig, cfg.Timeouts, cfg.Schema},
		Log:      cfg.Log,
		Timeouts: cfg.Timeouts,
		readOnly: cfg.ReadOnly,
	}
	db.polls = failurelog.New(cfg.Log, "the database rejects a background query", "background queries have stopped failing")

	if err := db.openPools(ctx, cfg); err != nil {
		db.Close()
		return nil, err
	}
	db.Writes.Reserved = true
	db.HeartbeatPool.Reserved = true

	if err := db.checkWritable(ctx); err != nil {
		db.Close()
		return nil, err
	}

	db.ClockOffset = db.SQL.Traits.clockUncertainty(cfg.MaxClockOffset)
	db.addLoops(ctx, db.SQL.Traits, cfg)
	return db, nil
}

// openPools detects the kind of database, and creates the connection pools for that kind.
func (db *DB) openPools(ctx context.Context, cfg Config) error {
	d, poolers, err := db.Target.detect(ctx, cfg)
	if err != nil {
		return err
	}
	sources, err := credentialsByURL(cfg)
	if err != nil {
		return err
	}
	db.pooler = poolers[cfg.URL]
	db.credentials = sources[cfg.URL]

	db.SQL, err = NewCatalog(d.WithSchema(cfg.Schema))
	if err != nil {
		return err
	}
	db.Primary = db.newTracker()

	sizes, err := d.poolSizes(cfg)
	if err != nil {
		return err
	}
	limits := map[string]*pgsession.Limit{cfg.URL: pgsession.NewLimit(cfg.Log), cfg.FollowerURL: pgsession.NewLimit(cfg.Log)}
	db.limit = limits[cfg.URL]

	logins := make(chan struct{}, maxConcurrentLogins)
	followerLogins := make(chan struct{}, maxConcurrentLogins)
	primaryHost := &lastPrimary{}

	for _, p := range []struct {
		pool **pgsession.Pool
		kind PoolKind
		url  string
	}{
		{pool: &db.Writes, kind: PoolWrite, url: cfg.URL},
		{pool: &db.Reads, kind: PoolRead, url: cfg.URL},
		{pool: &db.FollowerPool, kind: PoolFollower, url: d.followerURL(cfg)},
		{pool: &db.Admin, kind: PoolAdmin, url: cfg.URL},
		{pool: &db.HeartbeatPool, kind: poolHeartbeat, url: cfg.URL},
		{pool: &db.Probes, kind: poolProbe, url: d.probeURL(cfg)},
	} {
		if p.url == "" {
			continue
		}

		o := poolOptions{
			settings:     d.Settings(p.kind, cfg.Timeouts),
			timeouts:     cfg.Timeouts,
			size:         sizes[p.kind],
			shuffleHosts: d.gateways,
			writes:       p.kind == PoolWrite || p.kind == PoolAdmin,
			pooler:       poolers[p.url],
			limit:        limits[p.url],
			credentials:  sources[p.url],
			tracer:       cfg.Tracer,
		}

		switch p.kind {
		case poolHeartbeat: // no limit: other logins must not delay the heartbeat
			// A ping would double the statements of an idle node.
			o.shouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
		case PoolFollower, poolProbe: // separate limit: a hanging standby must not delay logins to the primary
			o.logins = followerLogins
		default:
			o.logins = logins
		}

		if p.kind == PoolFollower && db.Primary != nil {
			o.accept = pgconn.ValidateConnectTargetSessionAttrsPreferStandby
		} else if db.Primary != nil {
			o.lastPrimary = primaryHost
			o.accept = db.Primary.ValidateConnect
		}

		*p.pool, err = openPool(ctx, p.url, o)
		if err != nil {
			return err
		}
	}

	return nil
}

// addLoops creates the heartbeat, and the other background loops that the dialect needs.
func (db *DB) addLoops(ctx context.Context, d *Traits, cfg Config) {
	db.Heartbeat = newHeartbeat(db.sendHeartbeat, db.clock, &MinAsOf{}, cfg)
	db.Heartbeat.readIdleState = db.readIdleState
	db.Loops = append(db.Loops, db.Heartbeat.run)

	if d.Name == PostgreSQL {
		db.Loops = append(db.Loops, pgsession.NewSnapshotWatcher(db.Reads, db.Heartbeat.Idle, cfg.Registerer).Run)
	} else {
		_, _ = db.readTableID(ctx, db.Writes) // fails before the first migration; the heartbeat tries again
	}

	if d.OneSlot {
		db.placementLoader = &placementLoader{
			sql:     db.SQL,
			log:     cfg.Log,
			timeout: cfg.Timeouts.Placement,
			failures: failurelog.New(cfg.Log,
				"cannot read which region stores each slot: writes continue, but may be slower until a retry succeeds",
				"reading which region stores each slot works again"),
			read: func(ctx context.Context) (int64, storage.SlotRegions, error) {
				return scanPlacement(db.Reads.Query(ctx, db.SQL.Text(ReadPlacement)))
			},
		}
		db.Loops = append(db.Loops, db.placementLoader.run)
	}
}

// Connect opens a connection outside the pools, with the given session settings. A node may call Connect only before
// it serves. The heartbeat's connection is not open then, so the node stays within Config.MaxConnections.
func (db *DB) Connect(ctx context.Context, settings map[string]string) (*pgx.Conn, error) {
	cfg := db.Target.Config.Copy()
	db.credentials.apply(cfg)
	if err := db.pooler.Configure(ctx, cfg, settings); err != nil {
		return nil, db.Target.Explain(ctx, err)
	}
	if db.pooler.Pooled() {
		pgsession.InstallDialer(cfg, pgsession.DialOptions{HandshakeTimeout: db.Timeouts.Ping}, func(string) {}) // sends no cancel requests
	}

	bounded, cancel := context.WithTimeout(ctx, db.Timeouts.connectAndPing())
	defer cancel()

	conn, err := logIn(bounded, db.limit, cfg)
	if err != nil {
		return nil, db.Target.Explain(ctx, err)
	}
	return conn, nil
}

// logIn opens a connection. It waits until ctx ends if the server has no connection left.
func logIn(ctx context.Context, limit *pgsession.Limit, cfg *pgx.ConnConfig) (*pgx.Conn, error) {
	return pgsession.LogIn(ctx, limit, func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, cfg) })
}

// BatchLimit returns the maximum number of writes per transaction on this database.
func (db *DB) BatchLimit(ctx context.Context, configured int) int {
	if db.SQL.Traits.BatchLimit == nil {
		return configured
	}

	ctx, cancel := context.WithTimeoutCause(ctx, db.Timeouts.connectAndPing(), ErrNoAnswer)
	defer cancel()

	limit, advice := db.SQL.Traits.BatchLimit(ctx, db.Admin)
	if advice != "" {
		db.Log.Warn("the node limits its batch size, because CockroachDB replicates larger statements slowly: "+
			"run the SQL in raise_by, and restart the node",
			zap.Int("sets", min(limit, configured)), zap.String("raise_by", advice))
	}
	return min(limit, configured)
}

// Dialect says which database this is.
func (db *DB) Dialect() Dialect { return db.SQL.Traits.Name }

// MaxAge returns the default maximum age of counts on this database.
func (db *DB) MaxAge() time.Duration { return db.SQL.Traits.maxAge }

// Clock returns this process's estimate of the database's time.
func (db *DB) Clock() *storage.Clock { return db.clock }

// Now returns the time of the database's clock.
func (db *DB) Now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, db.Timeouts.Read)
	defer cancel()

	var now time.Time
	if err := db.Reads.QueryRow(ctx, db.SQL.Traits.Now).Scan(&now); err != nil {
		return time.Time{}, fmt.Errorf("read the database's clock: %w", Unavailable(err))
	}
	return now, nil
}

// resetPools closes the connections to the primary, because they may lead to a former primary.
func (db *DB) resetPools() {
	for _, pool := range []*pgsession.Pool{db.HeartbeatPool, db.Admin, db.Reads, db.Writes} {
		if pool != nil {
			pool.Reset()
		}
	}
}

// Close closes all connections. It waits until connections in use are released.
func (db *DB) Close() {
	for _, pool := range []*pgsession.Pool{db.HeartbeatPool, db.Probes, db.Admin, db.FollowerPool, db.Reads, db.Writes} {
		if pool != nil {
			pool.Close()
		}
	}
}

// ParseURL parses a connection string, and sets the connect timeout and TCP keep-alive. Its
// error omits the string, which may hold a password.
func ParseURL(url string, timeouts Timeouts) (*pgxpool.Config, error) {
	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", errURL)
	}

	cfg.ConnConfig.ConnectTimeout = timeouts.Connect
	dialer := pgsession.KeepAliveDialer(timeouts.Ping)
	cfg.ConnConfig.DialFunc = dialer.DialContext
	return cfg, nil
}

// poolOptions holds the settings that differ between connection pools.
type poolOptions struct {
	settings    map[string]string         // of each session
	pooler      *pgsession.PoolerDetector // applies the session settings, with or without a connection pooler
	limit       *pgsession.Limit
	timeouts    Timeouts
	size        int
	tracer      pgx.QueryTracer
	credentials *credentials
	// accept, if not nil, may reject a host of the URL. The driver then tries the next host.
	accept pgconn.ValidateConnectFunc
	// shouldPing, if not nil, decides whether the pool checks a connection before its use.
	shouldPing func(context.Context, pgxpool.ShouldPingParams) bool
	// lastPrimary, if not nil, names the host to try first.
	lastPrimary *lastPrimary
	// logins, if not nil, is a semaphore that limits concurrent logins.
	logins chan struct{}
	// shuffleHosts makes each connection try the URL's hosts in random order. The hosts must be equivalent.
	shuffleHosts bool
	// writes is true if the pool's sessions commit writes. Their statements are never cancelled: cancelling a COMMIT
	// that waits for synchronous standbys would expose data that a failover can lose.
	writes bool
}

// prepare sets the credentials, host order, session settings and dialer of a new connection. It is the pool's
// BeforeConnect hook.
func (o poolOptions) prepare(ctx context.Context, cfg *pgx.ConnConfig) error {
	o.credentials.apply(cfg)

	rememberHost := func(string) {}
	switch {
	case o.lastPrimary != nil:
		o.lastPrimary.tryFirst(cfg)
		rememberHost = o.lastPrimary.remember
	case o.shuffleHosts:
		shuffleHosts(cfg)
	}

	if err := o.pooler.Configure(ctx, cfg, o.settings); err != nil {
		return err
	}

	dial := pgsession.DialOptions{HandshakeTimeout: o.timeouts.Ping, AllowCancel: !o.writes && !o.pooler.Pooled(), Logins: o.logins}
	pgsession.InstallDialer(cfg, dial, rememberHost)
	return nil
}

func openPool(ctx context.Context, url string, o poolOptions) (*pgsession.Pool, error) {
	cfg, err := ParseURL(url, o.timeouts)
	if err != nil {
		return nil, err
	}

	cfg.MaxConns = int32(o.size) //nolint:gosec // the flags have upper bounds
	cfg.ConnConfig.OnNotice = recordWarning
	cfg.ConnConfig.Tracer = o.tracer
	if o.accept != nil { // overrides the URL's target_session_attrs, which may contradict the settings
		cfg.ConnConfig.ValidateConnect = o.accept
	}
	cfg.BeforeConnect = o.prepare
	cfg.PrepareConn = pgsession.NeverTimedOut
	cfg.ShouldPing = o.shouldPing
	cfg.PingTimeout = o.timeouts.Ping
	cfg.MaxConnLifetime = connLifetime
	cfg.MaxConnLifetimeJitter = connLifetime / 5

	pool, err := pgxpool.NewWithConfig(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	return o.limit.Add(pool), nil
}
