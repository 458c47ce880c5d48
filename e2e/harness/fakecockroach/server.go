package fakecockroach

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/e2e/harness/pgproxy"
)

// Version is the version string that the server reports.
const Version = "CockroachDB CCL v25.4.0 (x86_64-pc-linux-gnu, emulated by likewise tests)"

const (
	// operationTimeout limits each operation that the emulator itself runs on PostgreSQL.
	operationTimeout = 20 * time.Second
	// defaultTTL is CockroachDB's default for gc.ttlseconds, the time for which old row versions stay readable.
	defaultTTL = 14400 * time.Second
)

// Options configure the emulated cluster. The zero value is valid.
type Options struct {
	// Regions lists the cluster's regions. Default: eu, us, ap.
	Regions []string
	// Staleness is how far follower_read_timestamp() lags behind the current time. The default is 4.2 s, as on
	// CockroachDB.
	Staleness time.Duration
	// Serializable runs write transactions at PostgreSQL's SERIALIZABLE instead of READ COMMITTED. If two concurrent
	// transactions update the same row, the second then fails with a serialization error.
	Serializable bool
}

func (o Options) withDefaults() Options {
	if o.Regions == nil {
		o.Regions = []string{"eu", "us", "ap"}
	}
	o.Staleness = cmp.Or(o.Staleness, 4200*time.Millisecond)
	return o
}

// Server emulates one CockroachDB node that accepts SQL connections, which CockroachDB calls a gateway.
// Several Servers may share one PostgreSQL server. A Server is safe for concurrent use.
type Server struct {
	pgproxy.Listener

	upstream string // the URL of PostgreSQL
	options  Options
	rewrites []rewrite

	hasMetadata sync.Map // databases whose metadata tables exist
	localities  sync.Map // by database: a map from table to locality
	ttls        sync.Map // by database and tables: gc.ttlseconds

	mu       sync.Mutex
	draining bool                     // guarded by mu
	frozen   time.Time                // guarded by mu; the last closed timestamp, or zero if not frozen
	thawed   chan struct{}            // guarded by mu; closed by Thaw
	pools    map[string]*pgxpool.Pool // guarded by mu; admin connections, by database
	rules    []*ActiveRule            // guarded by mu
	replies  []reply                  // guarded by mu
	sent     []string                 // guarded by mu
	trips    [][]string               // guarded by mu
	refusals []string                 // guarded by mu
}

// New starts an emulated CockroachDB node on a free loopback port. The parameter upstream is a superuser's connection
// URL for the PostgreSQL server that stores the data. Only [Server.Close] stops the emulator; cancelling ctx does not.
func New(ctx context.Context, upstream string, o Options) (*Server, error) {
	if _, err := url.Parse(upstream); err != nil {
		return nil, fmt.Errorf("parsing the database's URL: %w", err)
	}

	s := &Server{upstream: upstream, options: o.withDefaults(), pools: map[string]*pgxpool.Pool{}}
	s.rewrites = s.statementRewrites()
	return s, s.Listen(ctx, "127.0.0.1:0", s.serve)
}

// URL returns a connection URL that reaches the database through this emulated CockroachDB node.
func (s *Server) URL(database string) string {
	u, err := url.Parse(s.upstream)
	if err != nil {
		return "" // unreachable: New has validated the URL
	}

	u.Host = s.Addr()
	u.Path = "/" + database
	u.RawQuery = "sslmode=disable"
	return u.String()
}

// Close closes all client and PostgreSQL connections, even during a statement. It returns when
// the server's goroutines have exited.
func (s *Server) Close() error {
	err := s.Listener.Close()
	for _, pool := range s.pools {
		pool.Close()
	}
	return err
}

// Drain emulates a CockroachDB node that shuts down gracefully. The server refuses new connections, and lets open
// transactions finish. Any other statement fails and closes its connection.
func (s *Server) Drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = true
}

func (s *Server) isDraining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

// Freeze simulates a network partition that stops replication to this CockroachDB node. A read with AS OF SYSTEM TIME
// then blocks until [Server.Thaw] if its timestamp is newer than the replicated data.
func (s *Server) Freeze() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.frozen.IsZero() {
		s.frozen = time.Now().Add(-s.options.Staleness)
		s.thawed = make(chan struct{})
	}
}

// Thaw reverses Freeze and releases the blocked reads.
func (s *Server) Thaw() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.frozen.IsZero() {
		s.frozen = time.Time{}
		close(s.thawed)
	}
}

// canServe reports whether this CockroachDB node has the data for a read at the given timestamp. It can return false
// only after [Server.Freeze]. The caller can then wait on the returned channel, which [Server.Thaw] closes.
func (s *Server) canServe(at time.Time) (bool, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frozen.IsZero() || !at.After(s.frozen), s.thawed
}

// Sent lists the clients' statements in order of arrival, without comments and with single
// spaces.
func (s *Server) Sent() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.sent)
}

// RoundTrips lists the statements that each round trip executed, in the form of [Server.Sent]. It omits
// logins, and round trips that only prepare statements.
func (s *Server) RoundTrips() [][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.trips)
}

func (s *Server) recordRoundTrip(statements []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trips = append(s.trips, statements)
}

// Refusals lists the statements that the emulator refused, except for injected faults. Each
// statement would fail on CockroachDB, is not emulated, or breaks a Likewise rule.
func (s *Server) Refusals() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.refusals)
}

func (s *Server) recordRefusal(r *refusal, sent string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusals = append(s.refusals, strings.Join([]string{r.code, r.message, sent}, ": "))
}
