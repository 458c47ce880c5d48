package sqldb

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Address is the host, user and database that a connection string selects.
type Address struct {
	HostPort string // of the first host, if the string lists several
	User     string
	Database string // empty if neither the string nor PGDATABASE names a database
}

// ParseAddress parses a URL or a key=value connection string as pgx does, so variables
// such as PGDATABASE supply missing parts. The error holds no part of the string.
func ParseAddress(text string) (Address, error) {
	cfg, err := pgconn.ParseConfig(text)
	if err != nil {
		return Address{}, errURL
	}
	return Address{HostPort: joinHostPort(cfg.Host, cfg.Port), User: cfg.User, Database: cfg.Database}, nil
}

// CheckURL refuses a malformed connection string. It also refuses a remote host without an explicit sslmode, because
// the default mode silently falls back to plaintext. The error never quotes the string, which may hold a password.
func CheckURL(text string) error {
	cfg, err := pgxpool.ParseConfig(text)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("cannot read the file of %s: %w", fileParameter(text, file.Path), file.Err)
	}
	if err != nil || text == "" || malformedURL(text) {
		return errURL
	}

	for _, attempts := range hosts(cfg.ConnConfig) {
		// The default, sslmode=prefer, tries TLS and then plaintext.
		prefers := attempts[0].TLSConfig != nil && attempts[len(attempts)-1].TLSConfig == nil
		if prefers && !isLoopback(attempts[0].Host) && !namesPrefer(text) {
			return errNoSSLMode
		}
	}

	return nil
}

// fileParameter returns the parameter of a connection string that has path as its value.
func fileParameter(text, path string) string {
	decoded, _ := url.PathUnescape(text) // empty if text is not URL-encoded
	for _, match := range fileParameters.FindAllStringSubmatch(text+" "+decoded, -1) {
		if strings.Trim(match[2], "'") == path {
			return match[1]
		}
	}
	return "sslrootcert, sslcert, sslkey or servicefile" // the path may come from the environment
}

var fileParameters = regexp.MustCompile(`(sslrootcert|sslcert|sslkey)\s*=\s*('[^']*'|[^&\s]*)`)

var errNoSSLMode = errors.New("without sslmode, the connection to another machine may be plaintext: " +
	"add sslmode=verify-full, or sslmode=disable on a network that you trust")

// namesPrefer reports whether a connection string sets sslmode=prefer explicitly. The parsed config cannot tell,
// because prefer is also the default. So namesPrefer replaces "prefer" by an invalid value: if parsing then fails,
// the mode was explicit.
func namesPrefer(text string) bool {
	_, err := pgconn.ParseConfig(preferMode.ReplaceAllString(text, "${0}-invalid"))
	return err != nil
}

var preferMode = regexp.MustCompile(`sslmode\s*=\s*'?prefer`)

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// malformedURL reports whether a URL's database name contains a slash or an at sign. If a
// password has these characters unescaped, its remainder becomes part of the database
// name, which error messages show.
func malformedURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") {
		return false // not a URL: key=value, or refused elsewhere
	}
	return strings.ContainsAny(strings.TrimPrefix(u.EscapedPath(), "/"), "/@")
}

// errURL quotes no part of the URL, because any part of a malformed URL may be the password.
var errURL = errors.New("want postgres://user:password@host:port/database, " +
	"with / @ : # ? % in a password written as %2F %40 %3A %23 %3F %25")

// hosts returns a URL's connection attempts, grouped by host. A host may have one attempt
// with TLS and one without.
func hosts(cfg *pgx.ConnConfig) [][]*pgconn.FallbackConfig {
	endpoints := append([]*pgconn.FallbackConfig{{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}}, cfg.Fallbacks...)

	var groups [][]*pgconn.FallbackConfig
	for i, endpoint := range endpoints {
		if i == 0 || endpoint.Host != endpoints[i-1].Host || endpoint.Port != endpoints[i-1].Port {
			groups = append(groups, nil)
		}
		last := &groups[len(groups)-1]
		*last = append(*last, endpoint)
	}

	return groups
}

// setHostOrder makes cfg try the hosts in the given order.
func setHostOrder(cfg *pgx.ConnConfig, groups [][]*pgconn.FallbackConfig) {
	endpoints := slices.Concat(groups...)

	cfg.Host = endpoints[0].Host
	cfg.Port = endpoints[0].Port
	cfg.TLSConfig = endpoints[0].TLSConfig
	cfg.Fallbacks = endpoints[1:]
}

// shuffleHosts randomizes the order of a URL's hosts to balance connections across them.
// If a host is down, the driver still tries the next one.
func shuffleHosts(cfg *pgx.ConnConfig) {
	groups := hosts(cfg)
	rand.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] }) //nolint:gosec // not a secret
	setHostOrder(cfg, groups)
}

// lastPrimary remembers which host of a URL was most recently the primary. It is safe for
// concurrent use.
type lastPrimary struct{ host atomic.Pointer[string] }

// tryFirst moves the last known primary to the front of cfg's hosts. Other hosts may be
// down, and each would cost a timeout.
func (l *lastPrimary) tryFirst(cfg *pgx.ConnConfig) {
	last := l.host.Load()
	if last == nil || len(cfg.Fallbacks) == 0 {
		return
	}

	groups := hosts(cfg)
	isLast := func(g []*pgconn.FallbackConfig) bool { return joinHostPort(g[0].Host, g[0].Port) == *last }
	if i := slices.IndexFunc(groups, isLast); i > 0 {
		setHostOrder(cfg, slices.Concat(groups[i:i+1], groups[:i], groups[i+1:]))
	}
}

// remember records the host of a successful connection.
func (l *lastPrimary) remember(host string) { l.host.Store(&host) }
