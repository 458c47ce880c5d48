package sqldb

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"likewise/storage/failurelog"
)

// TLSSource returns the current certificate and CAs of a database URL.
type TLSSource interface{ Config() *tls.Config }

// ReloadTLSFunc returns a TLSSource that calls read to reload a URL's files. use is "database" or "database_follower".
type ReloadTLSFunc func(use string, read func() (*tls.Config, error)) (TLSSource, error)

// RereadURLFunc returns the current value of a URL. flag is "database-url" or "follower-url".
type RereadURLFunc func(flag, initial string) (string, error)

// credentials provides the current user, password and certificates of one URL. It is safe for concurrent use.
type credentials struct {
	flag, url string
	rereadURL RereadURLFunc // may be nil
	tlsSource TLSSource     // may be nil
	failures  *failurelog.Log
	current   atomic.Pointer[pgx.ConnConfig] // from the last successful reload
}

// credentialsByURL returns the credentials of each URL of cfg.
func credentialsByURL(cfg Config) (map[string]*credentials, error) {
	byURL := map[string]*credentials{}
	for _, u := range []struct{ flag, use, url string }{
		{"database-url", "database", cfg.URL},
		{"follower-url", "database_follower", cfg.FollowerURL},
	} {
		if u.url == "" || byURL[u.url] != nil {
			continue
		}

		initial, err := pgx.ParseConfig(u.url)
		if err != nil {
			return nil, errURL
		}

		c := &credentials{flag: u.flag, url: u.url, rereadURL: cfg.RereadURL}
		c.failures = failurelog.New(cfg.Log,
			"cannot reload the database's credentials: new connections use the previous ones", "reloaded the database's credentials")
		c.current.Store(initial)
		byURL[u.url] = c

		files := tlsOf(initial)
		if cfg.ReloadTLS != nil && files != nil && (files.RootCAs != nil || files.Certificates != nil) {
			c.tlsSource, err = cfg.ReloadTLS(u.use, c.reload)
			if err != nil {
				return nil, err
			}
		}
	}

	return byURL, nil
}

// apply gives the current credentials to the configuration of one new connection.
func (c *credentials) apply(cfg *pgx.ConnConfig) {
	_, err := c.reload()
	c.failures.Record(err, zap.String("flag", c.flag))

	current := c.current.Load()
	cfg.User = current.User
	cfg.Password = current.Password

	currentTLS := tlsOf(current)
	if c.tlsSource != nil {
		currentTLS = c.tlsSource.Config()
	}

	groups := hosts(cfg)
	for _, attempt := range slices.Concat(groups...) {
		if old := attempt.TLSConfig; old != nil {
			attempt.TLSConfig = currentTLS.Clone()
			attempt.TLSConfig.ServerName = old.ServerName // the only setting that differs between hosts
		}
	}
	setHostOrder(cfg, groups)
}

// reload parses the URL again, which makes pgx read the passfile, sslcert, sslkey and sslrootcert. It returns the new
// TLS configuration. It refuses a URL of other servers, because the old servers must not get that URL's password.
func (c *credentials) reload() (_ *tls.Config, err error) {
	url := c.url
	if c.rereadURL != nil {
		url, err = c.rereadURL(c.flag, url)
		if err != nil {
			return nil, err
		}
	}

	next, err := pgx.ParseConfig(url)
	if err != nil && url != c.url { // the error of a malformed URL may quote the password
		return nil, errors.New("the new URL is malformed, or its TLS files are unusable")
	}
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), errURL) // the outer error quotes the URL
	}

	if !slices.Equal(destination(next), destination(c.current.Load())) {
		return nil, errors.New("the URL has other hosts, another database or another sslmode: this change needs a restart")
	}

	c.current.Store(next)
	return tlsOf(next), nil
}

// destination lists the settings that a reload must not change.
func destination(cfg *pgx.ConnConfig) []any {
	settings := []any{cfg.Database}
	for _, attempt := range slices.Concat(hosts(cfg)...) {
		settings = append(settings, attempt.Host, attempt.Port, attempt.TLSConfig != nil)
	}
	return settings
}

// tlsOf returns nil if cfg does not use TLS.
func tlsOf(cfg *pgx.ConnConfig) *tls.Config {
	for _, attempt := range slices.Concat(hosts(cfg)...) {
		if attempt.TLSConfig != nil {
			return attempt.TLSConfig
		}
	}
	return nil
}
