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

// Config configures a Store. The zero value of each field but URL is good.
type Config struct {
	// URL says where the writer's database is: postgres://user@host:port/name. On
	// CockroachDB it names gateways of this process's own region.
	URL string

	// ReadURL is where strong reads go: the same database, perhaps as a user who
	// may only read. Default: URL.
	ReadURL string

	// ReplicaURL is where counts are read that need not be of this instant: this
	// region's hot standby on PostgreSQL, the same gateways on CockroachDB, perhaps
	// as a user who may only read. Default: none on PostgreSQL, so that counts are
	// read from the primary; ReadURL on CockroachDB.
	ReplicaURL string

	// SweepURL is the same database, as a user who may delete old rows. Default: URL.
	SweepURL string

	// Schema holds the tables. Default: public.
	Schema ddl.SchemaName

	// ReadOnly accepts a URL whose user cannot write. The caller must only read.
	ReadOnly bool

	// MaxClockOffset is by how much the clocks of CockroachDB's nodes may differ,
	// their --max-offset. Default 500 ms. Unused on PostgreSQL.
	MaxClockOffset time.Duration

	// Committer configures group commit.
	Committer CommitterConfig

	// ReadConnections bounds the connections for reads. Default 8.
	ReadConnections int

	// Registerer takes the metrics. nil: none.
	Registerer prometheus.Registerer

	// Log takes what an operator should know. nil: nothing.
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

// Validate names every field that cannot work.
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

// Store is the database. It is safe for concurrent use. Sets are committed only
// while Run runs.
type Store struct {
	sql          *catalog
	writes       *pgxpool.Pool
	reads        *pgxpool.Pool
	admin        *pgxpool.Pool
	sweeps       *pgxpool.Pool
	stale        *pgxpool.Pool    // follower reads; nil where there is no follower
	probes       *pgxpool.Pool    // one connection, whose statements may hang; nil where nothing is probed
	pulse        *pgxpool.Pool    // one connection, which nothing else may take
	turns        chan struct{}    // holds one for each that waits for a connection of admin's
	primary      *primary.Tracker // nil on CockroachDB
	sweepPrimary *primary.Tracker // separate, so that a wrong SweepURL cannot replace the primary
	committer    *committer
	clock        *Clock
	target       target
	pooler       *pooler.Detector // of the writer's URL; nil on CockroachDB
	placer       *placer          // nil where rows lie is no matter of the database
	heart        *pulse
	writer       writerCounts
	follower     *follower // nil where there is none
	log          *zap.Logger
	// loops run beside the committer, until it has ended.
	loops []func(context.Context)
}

const (
	// adminConnections are for what operators ask for, and checks.
	adminConnections = 4
	// adminLogins is how many of those, and of a barrier's, are begun at once.
	adminLogins = 4

	// loginsAtOnce is how many log-ins of a Store are under way at once.
	loginsAtOnce = 4

	connectTimeout = 3 * time.Second
	pingTimeout    = time.Second
	readTimeout    = 4 * time.Second

	// snapshotInterval is the time between samples of the oldest snapshot, which harms after minutes.
	snapshotInterval = 5 * time.Second

	// connLifetime lets connections move to gateways that were added, and end
	// before a node that drains ends them.
	connLifetime = 5 * time.Minute
)

// errURL holds no part of the URL: a password may stand anywhere in one that
// cannot be parsed.
var errURL = errors.New("want postgres://user:password@host:port/database, with / @ : # ? % in a password written as %2F %40 %3A %23 %3F %25")

// Open connects to the database and checks that it answers and takes writes. If
// not, the error is a ConnectError. It starts no worker; see Run. The caller
// closes the Store.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	cfg = cfg.withDefaults()
	s := &Store{clock: &Clock{}, log: cfg.Log, turns: make(chan struct{}, adminLogins)}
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
	logins, aside := make(chan struct{}, loginsAtOnce), make(chan struct{}, loginsAtOnce)
	lead := &leader{}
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
		{pool: &s.pulse, role: rolePulse, url: cfg.URL, size: 1},
		{pool: &s.probes, role: roleProbe, url: d.probeURL(cfg), size: 1},
	} {
		if p.url == "" {
			continue
		}
		o := poolOptions{
			settings: d.settings(p.role), size: p.size, spread: d.gateways,
			writes: p.role == roleWrite || p.role == roleAdmin, pooler: poolers[p.url],
		}
		switch p.role {
		case rolePulse: // nothing else may hold that up
		case roleStale, roleProbe: // nor may a standby that hangs hold up the primary's
			o.turns = aside
		default:
			o.turns = logins
		}
		if p.role != roleStale && s.primary != nil {
			o.leader, o.accept = lead, s.primary.ValidateConnect
			if p.pool == &s.sweeps {
				o.leader, o.accept = &leader{}, s.sweepPrimary.ValidateConnect
			}
		}
		if *p.pool, err = openPool(ctx, p.url, o); err != nil {
			return err
		}
	}
	if err := s.checkWriter(ctx, cfg); err != nil {
		return err
	}
	if cfg.ReadURL != cfg.URL {
		if err := s.checkReader(ctx); err != nil {
			return err
		}
	}
	cfg.Committer.BatchLimit = s.batchLimit(ctx, cfg.Committer.BatchLimit)
	tx := &attempter{pool: s.writes, sql: s.sql, cfg: cfg.Committer, heat: newHeat(d.lockHold), clock: s.clock, clockOffset: d.doubt(cfg.MaxClockOffset), primary: s.primary}
	watchHeat(cfg.Registerer, tx.heat)
	s.committer = newCommitter(cfg.Committer, d.oneSlot, tx, newMetrics(cfg.Registerer), cfg.Log)
	s.prepareCounts(cfg)
	if d.name == PostgreSQL {
		s.loops = append(s.loops, oldsnapshot.New(s.reads, snapshotInterval, cfg.Registerer).Run)
	}
	if d.oneSlot {
		s.placer = &placer{sql: s.sql, log: cfg.Log, read: func(ctx context.Context) (int64, [Slots]string, error) {
			return placementOf(s.reads.Query(ctx, s.sql.text(readPlacement)))
		}}
		s.loops = append(s.loops, s.placer.run)
	}
	return nil
}

// batchLimit is how many sets a transaction may hold on this database.
func (s *Store) batchLimit(ctx context.Context, wanted int) int {
	if s.sql.dialect.batchLimit == nil {
		return wanted
	}
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout+pingTimeout, errNoAnswer)
	defer cancel()
	limit, advice := s.sql.dialect.batchLimit(ctx, s.admin)
	if advice != "" {
		s.log.Warn("transactions are kept small: the database pipelines no more writes of one statement",
			zap.Int("sets", min(limit, wanted)), zap.String("raise_by", advice))
	}
	return min(limit, wanted)
}

// Run commits what Set brings, until ctx ends. Then it refuses new sets,
// finishes those that it has accepted, and returns nil; or an error, where finish
// ended before that.
func (s *Store) Run(ctx, finish context.Context) error {
	aside, stop := context.WithCancel(context.WithoutCancel(ctx)) // while the committer drains, too
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()
	for _, loop := range s.loops {
		loops.Go(func() { loop(aside) })
	}
	return s.committer.run(ctx, finish)
}

// Dialect says which database this is.
func (s *Store) Dialect() Dialect { return s.sql.dialect.name }

// MaxAge is how old counts may be on this database, to callers who do not say.
func (s *Store) MaxAge() time.Duration { return s.sql.dialect.maxAge }

// Clock is the time of the database, as far as this Store has seen it.
func (s *Store) Clock() *Clock { return s.clock }

func parseURL(url string) (*pgxpool.Config, error) {
	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", errURL)
	}
	cfg.ConnConfig.ConnectTimeout = connectTimeout
	dialer := patientDialer()
	cfg.ConnConfig.DialFunc = dialer.DialContext
	return cfg, nil
}

// poolOptions are what pools differ in.
type poolOptions struct {
	settings map[string]string // of each session
	pooler   *pooler.Detector  // applies the settings
	size     int
	// accept, if not nil, refuses hosts of the URL; the next one is tried.
	accept pgconn.ValidateConnectFunc
	// leader, if not nil, names the host to try first.
	leader *leader
	// turns, if not nil, holds one for each log-in under way.
	turns chan struct{}
	// spread has each connection choose among the URL's hosts, which are alike.
	spread bool
	// writes says that its transactions may wait for standbys to have them.
	writes bool
}

// prepare is a pool's BeforeConnect.
func (o poolOptions) prepare(ctx context.Context, cfg *pgx.ConnConfig) error {
	met := func(string) {}
	switch {
	case o.leader != nil:
		o.leader.preferred(cfg)
		met = o.leader.met
	case o.spread:
		spread(cfg)
	}
	if err := o.pooler.Configure(ctx, cfg, o.settings); err != nil {
		return err
	}
	wire(cfg, o, met)
	return nil
}

func openPool(ctx context.Context, url string, o poolOptions) (*pgxpool.Pool, error) {
	cfg, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	cfg.MaxConns = int32(o.size) //nolint:gosec // bounded by Validate
	cfg.ConnConfig.OnNotice = noteWarning
	if o.accept != nil { // in place of the URL's own wish, which may contradict the settings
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
	for _, pool := range []*pgxpool.Pool{s.pulse, s.admin, s.sweeps, s.reads, s.writes} {
		if pool != nil {
			pool.Reset()
		}
	}
}

// Close ends all connections. It waits for those in use.
func (s *Store) Close() {
	for _, pool := range []*pgxpool.Pool{s.pulse, s.probes, s.admin, s.sweeps, s.stale, s.reads, s.writes} {
		if pool != nil {
			pool.Close()
		}
	}
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
