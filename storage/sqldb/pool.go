package sqldb

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/pooler"
)

// ParseURL parses a connection string, and sets the connect timeout and TCP keep-alive. Its
// error omits the string, which may hold a password.
func ParseURL(url string, timeouts Timeouts) (*pgxpool.Config, error) {
	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", errURL)
	}
	cfg.ConnConfig.ConnectTimeout = timeouts.Connect
	dialer := keepAliveDialer(timeouts.Ping)
	cfg.ConnConfig.DialFunc = dialer.DialContext
	return cfg, nil
}

// poolOptions holds the settings that differ between connection pools.
type poolOptions struct {
	settings map[string]string // of each session
	pooler   *pooler.Detector  // applies the session settings, with or without a connection pooler
	timeouts Timeouts
	size     int
	tracer   pgx.QueryTracer
	// accept, if not nil, may reject a host of the URL. The driver then tries the next host.
	accept pgconn.ValidateConnectFunc
	// fallback, if not nil, sends new connections to Config.URL while the pool's own URL is wrong.
	fallback *secondURL
	// lastPrimary, if not nil, names the host to try first.
	lastPrimary *lastPrimary
	// logins, if not nil, is a semaphore that limits concurrent logins.
	logins chan struct{}
	// shuffleHosts makes each connection try the URL's hosts in random order. The hosts must be equivalent.
	shuffleHosts bool
	// writes means that the pool's commits may wait for synchronous standbys, so its statements must not be cancelled.
	writes bool
}

// prepare sets the host order, session settings and dialer of a new connection. It is the pool's
// BeforeConnect hook.
func (o poolOptions) prepare(ctx context.Context, cfg *pgx.ConnConfig) error {
	if o.fallback != nil && o.fallback.isWrong(ctx, cfg) {
		*cfg, o.pooler = *o.fallback.db.primaryConfig(), o.fallback.db.pooler
	}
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
	installDialer(cfg, o, rememberHost)
	return nil
}

func openPool(ctx context.Context, url string, o poolOptions) (*pgxpool.Pool, error) {
	cfg, err := ParseURL(url, o.timeouts)
	if err != nil {
		return nil, err
	}
	cfg.MaxConns = int32(o.size) //nolint:gosec // bounded by sqlstore.Config.Validate
	cfg.ConnConfig.OnNotice, cfg.ConnConfig.Tracer = recordWarning, o.tracer
	if o.accept != nil { // overrides the URL's target_session_attrs, which may contradict the settings
		cfg.ConnConfig.ValidateConnect = o.accept
	}
	cfg.BeforeConnect = o.prepare
	cfg.PingTimeout = o.timeouts.Ping
	cfg.MaxConnLifetime, cfg.MaxConnLifetimeJitter = connLifetime, connLifetime/5
	pool, err := pgxpool.NewWithConfig(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	return pool, nil
}
