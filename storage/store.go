package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/storage/ddl"
	"likewise/storage/oldsnapshot"
	"likewise/storage/pooler"
	"likewise/storage/primary"
)

// Config configures a Store. Only URL is required.
type Config struct {
	// URL is the address of the primary: postgres://user@host:port/name. On CockroachDB it names
	// gateways in this process's region.
	URL string

	// ReadURL serves strong reads. It leads to the same database as URL, optionally as a
	// read-only user. Default: URL.
	ReadURL string

	// ReplicaURL serves count reads that may be stale, optionally as a read-only user. On
	// PostgreSQL it names this region's hot standby; without it, the primary serves counts. On
	// CockroachDB it names the same gateways as URL, and defaults to ReadURL.
	ReplicaURL string

	// SweepURL is the same database, as a user who may delete old rows. Default: URL.
	SweepURL string

	// Schema holds the tables. Default: public.
	Schema ddl.SchemaName

	// ReadOnly accepts a URL whose user cannot write. The caller must only read.
	ReadOnly bool

	// MaxClockOffset is the --max-offset of CockroachDB: the largest difference between the
	// clocks of its nodes. Default 500 ms. Unused on PostgreSQL.
	MaxClockOffset time.Duration

	// Committer configures group commit.
	Committer CommitterConfig

	// ReadConnections bounds the connections for reads. Default 8.
	ReadConnections int

	// Registerer registers the metrics. nil disables them.
	Registerer prometheus.Registerer

	// Log receives messages for operators. nil disables logging.
	Log *zap.Logger
}

func (c Config) withDefaults() Config {
	c.ReadConnections = cmp.Or(c.ReadConnections, 8)
	c.SweepURL = cmp.Or(c.SweepURL, c.URL)
	c.ReadURL = cmp.Or(c.ReadURL, c.URL)
	c.MaxClockOffset = cmp.Or(c.MaxClockOffset, 500*time.Millisecond)
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	c.Committer = c.Committer.withDefaults()
	return c
}

// Validate returns an error that lists every invalid field.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	for _, u := range []struct{ field, url string }{{field: "URL", url: c.URL}, {field: "ReadURL", url: c.ReadURL}, {field: "ReplicaURL", url: c.ReplicaURL}, {field: "SweepURL", url: c.SweepURL}} {
		if err := CheckURL(u.url); err != nil && (u.url != "" || u.field == "URL") {
			errs = append(errs, fmt.Errorf("%s: %w", u.field, err))
		}
	}
	if err := c.Schema.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("schema: %w", err))
	}
	if c.MaxClockOffset < 0 {
		errs = append(errs, fmt.Errorf("MaxClockOffset: want 0 or more, have %s", c.MaxClockOffset))
	}
	if c.ReadConnections < 1 {
		errs = append(errs, fmt.Errorf("ReadConnections: want at least 1, have %d", c.ReadConnections))
	}
	return errors.Join(append(errs, c.Committer.validate())...)
}

// Store reads and writes the database. It is safe for concurrent use. It commits writes only
// while Run is running.
type Store struct {
	sql             *catalog
	writes          *pgxpool.Pool
	reads           *pgxpool.Pool
	admin           *pgxpool.Pool
	sweeps          *pgxpool.Pool
	stale           *pgxpool.Pool    // follower reads; nil where there is no follower
	probes          *pgxpool.Pool    // one connection, whose statements may hang; nil where nothing is probed
	heartbeatPool   *pgxpool.Pool    // one connection, reserved for the heartbeat
	adminLogins     chan struct{}    // semaphore that limits concurrent acquires from admin
	primary         *primary.Tracker // nil on CockroachDB
	sweepPrimary    *primary.Tracker // separate, so that a wrong SweepURL cannot replace the primary
	committer       *committer
	clock           *Clock
	target          target
	pooler          *pooler.Detector // for Config.URL; nil on CockroachDB
	placementLoader *placementLoader // nil unless the database places rows in regions
	heartbeat       *heartbeat
	primaryCounts   countQuery
	follower        *follower // nil without a replica
	log             *zap.Logger
	// loops run concurrently with the committer, until the committer has stopped.
	loops []func(context.Context)
}

const (
	// adminConnections is the number of connections for operator requests and checks.
	adminConnections = 4
	// adminLogins limits how many connections acquireAdmin opens concurrently.
	adminLogins = 4

	// maxConcurrentLogins limits the concurrent logins of a Store.
	maxConcurrentLogins = 4

	connectTimeout = 3 * time.Second
	pingTimeout    = time.Second
	readTimeout    = 4 * time.Second

	// snapshotInterval is the time between samples of the oldest snapshot's age. An old snapshot
	// only does harm after minutes.
	snapshotInterval = 5 * time.Second

	// connLifetime lets connections move to new gateways. It also closes connections before a
	// draining database node terminates them.
	connLifetime = 5 * time.Minute
)

// errURL quotes no part of the URL, because any part of a malformed URL may be the password.
var errURL = errors.New("want postgres://user:password@host:port/database, with / @ : # ? % in a password written as %2F %40 %3A %23 %3F %25")

// Open connects to the database. It returns a ConnectError unless the database answers and
// accepts writes. Open starts no worker; see Run. The caller must close the Store.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	cfg = cfg.withDefaults()
	s := &Store{clock: &Clock{}, log: cfg.Log, adminLogins: make(chan struct{}, adminLogins)}
	if err := s.open(ctx, cfg); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Store) open(ctx context.Context, cfg Config) error {
	parsed, err := parseURL(cfg.URL)
	if err != nil {
		return err
	}
	s.target = target{parsed.ConnConfig}
	d, poolers, err := s.target.detect(ctx, cfg)
	if err != nil {
		return err
	}
	s.pooler = poolers[cfg.URL]
	if s.sql, err = newCatalog(d.in(cfg.Schema)); err != nil {
		return err
	}
	cfg.Committer.Workers = cmp.Or(cfg.Committer.Workers, d.workers)
	logins, followerLogins := make(chan struct{}, maxConcurrentLogins), make(chan struct{}, maxConcurrentLogins)
	lead := &lastPrimary{}
	s.primary, s.sweepPrimary = s.newTracker(), s.newTracker()
	if s.sweepPrimary != nil {
		s.sweepPrimary.Log, s.sweepPrimary.OnChange = zap.NewNop(), func() {}
	}
	for _, p := range []struct {
		pool **pgxpool.Pool
		role role
		url  string
		size int
	}{
		{pool: &s.writes, role: roleWrite, url: cfg.URL, size: cfg.Committer.connections(d.oneSlot)},
		{pool: &s.reads, role: roleRead, url: cfg.ReadURL, size: cfg.ReadConnections},
		{pool: &s.stale, role: roleStale, url: d.followerURL(cfg), size: cfg.ReadConnections},
		{pool: &s.admin, role: roleAdmin, url: cfg.URL, size: adminConnections + d.barrierConns},
		{pool: &s.sweeps, role: roleAdmin, url: cfg.SweepURL, size: 1},
		{pool: &s.heartbeatPool, role: roleHeartbeat, url: cfg.URL, size: 1},
		{pool: &s.probes, role: roleProbe, url: d.probeURL(cfg), size: 1},
	} {
		if p.url == "" {
			continue
		}
		o := poolOptions{
			settings: d.settings(p.role), size: p.size, shuffleHosts: d.gateways,
			writes: p.role == roleWrite || p.role == roleAdmin, pooler: poolers[p.url],
		}
		switch p.role {
		case roleHeartbeat: // no limit: other logins must not delay the heartbeat
		case roleStale, roleProbe: // separate limit: a hanging standby must not delay logins to the primary
			o.logins = followerLogins
		default:
			o.logins = logins
		}
		if p.role != roleStale && s.primary != nil {
			o.tracker, o.accept = lead, s.primary.ValidateConnect
			if p.pool == &s.sweeps {
				o.tracker, o.accept = &lastPrimary{}, s.sweepPrimary.ValidateConnect
			}
		}
		if *p.pool, err = openPool(ctx, p.url, o); err != nil {
			return err
		}
	}
	if err := s.checkWritable(ctx, cfg); err != nil {
		return err
	}
	if cfg.ReadURL != cfg.URL {
		if err := s.checkReader(ctx); err != nil {
			return err
		}
	}
	cfg.Committer.BatchLimit = s.batchLimit(ctx, cfg.Committer.BatchLimit)
	tx := &txnRunner{pool: s.writes, sql: s.sql, cfg: cfg.Committer, detector: newHotDetector(d.lockHold), clock: s.clock, clockOffset: d.clockUncertainty(cfg.MaxClockOffset), primary: s.primary}
	watchHeat(cfg.Registerer, tx.detector)
	s.committer = newCommitter(cfg.Committer, d.oneSlot, tx, newMetrics(cfg.Registerer), cfg.Log)
	s.prepareCounts(cfg)
	if d.name == PostgreSQL {
		s.loops = append(s.loops, oldsnapshot.New(s.reads, snapshotInterval, cfg.Registerer).Run)
	}
	if d.oneSlot {
		s.placementLoader = &placementLoader{sql: s.sql, log: cfg.Log, read: func(ctx context.Context) (int64, SlotRegions, error) {
			return scanPlacement(s.reads.Query(ctx, s.sql.text(readPlacement)))
		}}
		s.loops = append(s.loops, s.placementLoader.run)
	}
	return nil
}

// batchLimit returns the maximum number of writes per transaction on this database.
func (s *Store) batchLimit(ctx context.Context, configured int) int {
	if s.sql.dialect.batchLimit == nil {
		return configured
	}
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout+pingTimeout, errNoAnswer)
	defer cancel()
	limit, advice := s.sql.dialect.batchLimit(ctx, s.admin)
	if advice != "" {
		s.log.Warn("transactions are kept small: the database limits the pipelined writes per statement",
			zap.Int("sets", min(limit, configured)), zap.String("raise_by", advice))
	}
	return min(limit, configured)
}

// Run commits the writes passed to Set until ctx ends. It then rejects new writes, drains
// the accepted writes, and returns nil. It returns an error if finish ends during the drain.
func (s *Store) Run(ctx, finish context.Context) error {
	background, stop := context.WithCancel(context.WithoutCancel(ctx)) // the loops keep running while the committer drains
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()
	for _, loop := range s.loops {
		loops.Go(func() { loop(background) })
	}
	return s.committer.run(ctx, finish)
}

// Dialect says which database this is.
func (s *Store) Dialect() Dialect { return s.sql.dialect.name }

// MaxAge returns the default maximum age of counts on this database.
func (s *Store) MaxAge() time.Duration { return s.sql.dialect.maxAge }

// Clock returns the Store's estimate of the database's time.
func (s *Store) Clock() *Clock { return s.clock }

func parseURL(url string) (*pgxpool.Config, error) {
	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", errURL)
	}
	cfg.ConnConfig.ConnectTimeout = connectTimeout
	dialer := keepAliveDialer()
	cfg.ConnConfig.DialFunc = dialer.DialContext
	return cfg, nil
}

// poolOptions holds the settings that differ between connection pools.
type poolOptions struct {
	settings map[string]string // of each session
	pooler   *pooler.Detector  // applies the settings
	size     int
	// accept, if not nil, may reject a host of the URL. The driver then tries the next host.
	accept pgconn.ValidateConnectFunc
	// tracker, if not nil, names the host to try first.
	tracker *lastPrimary
	// logins, if not nil, is a semaphore that limits concurrent logins.
	logins chan struct{}
	// shuffleHosts makes each connection try the URL's hosts in random order. The hosts must be equivalent.
	shuffleHosts bool
	// writes means that the pool's commits may wait for synchronous standbys.
	writes bool
}

// prepare is a pool's BeforeConnect.
func (o poolOptions) prepare(ctx context.Context, cfg *pgx.ConnConfig) error {
	rememberHost := func(string) {}
	switch {
	case o.tracker != nil:
		o.tracker.tryFirst(cfg)
		rememberHost = o.tracker.remember
	case o.shuffleHosts:
		shuffleHosts(cfg)
	}
	if err := o.pooler.Configure(ctx, cfg, o.settings); err != nil {
		return err
	}
	installDialer(cfg, o, rememberHost)
	return nil
}

func openPool(ctx context.Context, url string, o poolOptions) (*pgxpool.Pool, error) {
	cfg, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	cfg.MaxConns = int32(o.size) //nolint:gosec // bounded by Validate
	cfg.ConnConfig.OnNotice = recordWarning
	if o.accept != nil { // overrides the URL's target_session_attrs, which may contradict the settings
		cfg.ConnConfig.ValidateConnect = o.accept
	}
	cfg.BeforeConnect = o.prepare
	cfg.PingTimeout = pingTimeout
	cfg.MaxConnLifetime, cfg.MaxConnLifetimeJitter = connLifetime, connLifetime/5
	pool, err := pgxpool.NewWithConfig(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	return pool, nil
}

// resetPools closes the connections to the primary, because they may lead to a former primary.
func (s *Store) resetPools() {
	for _, pool := range []*pgxpool.Pool{s.heartbeatPool, s.admin, s.sweeps, s.reads, s.writes} {
		if pool != nil {
			pool.Reset()
		}
	}
}

// Close closes all connections. It waits until connections in use are released.
func (s *Store) Close() {
	for _, pool := range []*pgxpool.Pool{s.heartbeatPool, s.probes, s.admin, s.sweeps, s.stale, s.reads, s.writes} {
		if pool != nil {
			pool.Close()
		}
	}
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
