package sqldb

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/tlsreload"
)

// tlsSources returns a source for each URL of cfg that names a certificate or a CA.
func tlsSources(cfg Config) (map[string]*tlsreload.Source, error) {
	sources := map[string]*tlsreload.Source{}
	for _, u := range []struct{ use, url string }{
		{"database", cfg.URL}, {"database_read", cfg.ReadURL}, {"database_follower", cfg.FollowerURL}, {"database_sweep", cfg.SweepURL},
	} {
		if u.url == "" || sources[u.url] != nil {
			continue
		}
		read := func() (*tls.Config, error) { return readTLS(u.url) }
		if first, err := read(); err != nil || (first.RootCAs == nil && first.Certificates == nil) {
			continue // opening the URL's pool reports the error
		}
		var err error
		if sources[u.url], err = tlsreload.New(u.use, read, cfg.Log, cfg.Registerer); err != nil {
			return nil, err
		}
	}
	return sources, nil
}

// readTLS parses a URL again, which makes pgx read sslcert, sslkey and sslrootcert.
func readTLS(url string) (*tls.Config, error) {
	cfg, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), errURL) // the outer error quotes the URL
	}
	for _, attempt := range slices.Concat(hosts(cfg)...) {
		if attempt.TLSConfig != nil {
			return attempt.TLSConfig, nil
		}
	}
	return nil, errors.New("the URL does not use TLS")
}

// refreshTLS gives the configuration of one new connection the current certificate and CAs. A nil source changes nothing.
func refreshTLS(cfg *pgx.ConnConfig, source *tlsreload.Source) {
	if source == nil {
		return
	}
	groups := hosts(cfg)
	for _, attempt := range slices.Concat(groups...) {
		if old := attempt.TLSConfig; old != nil {
			attempt.TLSConfig = source.Config().Clone()
			attempt.TLSConfig.ServerName = old.ServerName // the only setting that differs between hosts
		}
	}
	setHostOrder(cfg, groups)
}
