package sqlstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/creasty/defaults"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/internal/counts"
	"likewise/storage/internal/txn"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
)

// Config configures a Store. Only URL is required. A field with the tag "help" is a flag of "likewise serve".
type Config struct {
	// URL is the address of the primary: postgres://user@host:port/name. On CockroachDB it names
	// database nodes in this process's region.
	URL string `name:"database-url" placeholder:"URL" help:"Connect to this primary database."`

	// FollowerURL serves count reads that may be stale, optionally as a read-only user. On PostgreSQL
	// it names this region's hot standby. If FollowerURL is empty, the primary serves counts.
	// CockroachDB needs no separate server, so there FollowerURL defaults to URL.
	FollowerURL string `name:"follower-url" placeholder:"URL" group:"Database:" help:"Read counts and opted-in own reactions from this region's standby (PostgreSQL) or gateways (CockroachDB). Without it, or if they fail or lag, read the primary."`

	Schema sqldb.SchemaName `placeholder:"NAME" group:"Database:" help:"Use the tables in this SQL schema. Default: likewise."`

	// ReadOnly accepts a URL whose user cannot write. The caller must only read.
	ReadOnly bool `kong:"-"`

	MaxClockOffset time.Duration `default:"500ms" placeholder:"DURATION" group:"Database:" help:"Add this to the age of counts on CockroachDB. Set it to the cluster's --max-offset."`

	// Timeouts bounds the waits for the database. Set all of its fields or none. Default: sqldb.DefaultTimeouts.
	Timeouts sqldb.Timeouts `kong:"-"`

	// Committer configures group commit.
	Committer groupcommit.Config `kong:"embed"`

	MaxConnections int `max:"10000" placeholder:"N" group:"Database:" help:"Open at most this many database connections. Default: 20 on PostgreSQL, 28 with a follower, 215 on CockroachDB; more with more --commit-workers."`

	// Registerer registers the metrics. nil disables them.
	Registerer prometheus.Registerer `kong:"-"`

	// Log receives messages for operators. nil disables logging.
	Log *zap.Logger `kong:"-"`

	// RereadURL, if not nil, is called for each new connection. The connection logs in with the returned URL's credentials.
	RereadURL sqldb.RereadURLFunc `kong:"-"`

	// ReloadTLS, if not nil, checks and reports the certificates that the URLs name. Without it, a new connection uses
	// any readable certificate, even an expired one.
	ReloadTLS sqldb.ReloadTLSFunc `kong:"-"`

	// Tracer observes the statements on all pooled connections. It may be nil.
	Tracer pgx.QueryTracer `kong:"-"`
}

func (c Config) withDefaults() Config {
	defaults.MustSet(&c)
	c.Timeouts = cmp.Or(c.Timeouts, sqldb.DefaultTimeouts())
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	c.Committer = c.Committer.WithDefaults()
	return c
}

// Validate returns an error that lists every invalid field.
func (c Config) Validate() error {
	c = c.withDefaults()

	var errs []error
	for _, u := range []struct{ field, url string }{{"URL", c.URL}, {"FollowerURL", c.FollowerURL}} {
		if err := sqldb.CheckURL(u.url); err != nil && (u.url != "" || u.field == "URL") {
			errs = append(errs, fmt.Errorf("%s: %w", u.field, err))
		}
	}
	if err := c.Schema.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("schema: %w", err))
	}

	return errors.Join(append(errs, c.Timeouts.Validate())...)
}

// Store serves reactions and counts. It is safe for concurrent use, and commits writes only while Run runs.
type Store struct {
	// DB holds the connections. Jobs run their own statements on it.
	DB *sqldb.DB
	// Schema migrates the tables, and reads and changes the topology.
	Schema schema.Manager

	counts      *counts.Reader
	runner      *txn.Runner
	committer   *groupcommit.Committer
	workers     int
	adminLogins chan struct{} // semaphore that limits the connections that SetVideoState opens at once

	sharedReads int // the most concurrent statements of one readQueue
	queuesMu    sync.Mutex
	queues      map[regionSet]*readQueue // guarded by queuesMu

	followerReactions             *readQueue
	primaryCounts, followerCounts *readQueue // read a video's counts together with a user's reaction
}

// adminLogins limits how many connections acquireAdmin opens concurrently.
const adminLogins = 4

// Open connects to the database. It returns a ConnectError unless the database answers and
// accepts writes. Open starts no worker; see Run. The caller must close the Store.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	cfg = cfg.withDefaults()

	db, err := sqldb.Open(ctx, sqldb.Config{
		URL:            cfg.URL,
		FollowerURL:    cfg.FollowerURL,
		Schema:         cfg.Schema,
		ReadOnly:       cfg.ReadOnly,
		MaxClockOffset: cfg.MaxClockOffset,
		MaxConnections: cfg.MaxConnections,
		Timeouts:       cfg.Timeouts,
		Registerer:     cfg.Registerer,
		Log:            cfg.Log,
		Tracer:         cfg.Tracer,
		ReloadTLS:      cfg.ReloadTLS,
		RereadURL:      cfg.RereadURL,
		WriteConnections: func(d *sqldb.Traits) int {
			cfg.Committer.Workers = cmp.Or(cfg.Committer.Workers, d.Workers)
			return cfg.Committer.Connections(d.OneSlot)
		},
	})
	if err != nil {
		return nil, err
	}

	cfg.Committer.BatchLimit = db.BatchLimit(ctx, cfg.Committer.BatchLimit)
	runner := txn.NewRunner(db, cfg.Committer.KeyLifetime, cfg.Committer.ColdSlot, cfg.Registerer)
	s := &Store{
		DB:          db,
		Schema:      schema.Manager{DB: db},
		counts:      counts.NewReader(db, cfg.Registerer),
		runner:      runner,
		committer:   groupcommit.New(cfg.Committer, db, runner, cfg.Registerer),
		workers:     cfg.Committer.Workers,
		adminLogins: make(chan struct{}, adminLogins),
		// Reads of reactions may use half of the read pool, so that the other half stays free for reads of counts.
		sharedReads: max(1, int(db.Reads.Stat().MaxConns())/2),
		queues:      map[regionSet]*readQueue{},
	}

	s.followerReactions = newReadQueue(s.sharedReads, s.queryFollowerReactions)

	// These two queues read only videos that have just changed, so they get fewer connections.
	countReads := max(1, s.sharedReads/2)
	s.primaryCounts = newReadQueue(countReads, s.queryPrimaryCounts)
	s.followerCounts = newReadQueue(countReads, s.queryFollowerCounts)

	return s, nil
}

// Close closes all connections. It waits until connections in use are released.
func (s *Store) Close() { s.DB.Close() }

// Now reads the database's clock.
func (s *Store) Now(ctx context.Context) (time.Time, error) { return s.DB.Now(ctx) }

// Identity returns a value that changes whenever the database may have lost writes, as in a restore.
func (s *Store) Identity() string { return s.DB.Identity() }

// WriteFailure returns how long the primary has been down or has rejected writes, and the last error.
// It returns 0 and nil while writes work.
func (s *Store) WriteFailure() (time.Duration, error) {
	rejecting, rejection := s.runner.Failing()
	if downtime, err := s.DB.Heartbeat.Outage(); downtime > rejecting {
		return downtime, err
	}
	return rejecting, rejection
}

// Run commits the writes passed to Set until ctx ends. It then rejects new writes, commits the queued writes, and
// returns nil. The second context, finish, limits that shutdown: if finish ends first, Run returns an error.
func (s *Store) Run(ctx, finish context.Context) error {
	// Background loops such as the heartbeat outlive ctx, because queued writes are still committed after ctx ends.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()

	for _, loop := range s.DB.Loops {
		loops.Go(func() { loop(background) })
	}
	loops.Go(func() { s.runner.RunProbes(background) })

	return s.committer.Run(ctx, finish)
}

// Set brings one (video, user) to the desired reaction, in a transaction that other writes may share.
// After ErrOutcomeUnknown, the write may have been applied. After any other error, it was not applied.
func (s *Store) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	s.DB.Heartbeat.Wake()

	result, err := s.committer.Set(ctx, set)
	if err != nil {
		return storage.Result{}, fmt.Errorf("set reaction to %q: %w", set.Video, err)
	}
	return result, nil
}

// SetAll is Set for many writes, with one reply for each write. It costs less than a goroutine per write.
func (s *Store) SetAll(ctx context.Context, sets ...storage.Set) []txn.Reply {
	s.DB.Heartbeat.Wake()
	return s.committer.SetAll(ctx, sets...)
}
