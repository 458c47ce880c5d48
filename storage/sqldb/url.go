package sqldb

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"regexp"
	"strings"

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

// CheckURL refuses a connection string that is malformed, or that could reach another
// machine in plaintext without saying so. The error holds no part of the string.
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

var errNoSSLMode = errors.New("without sslmode, the connection to another machine may be plaintext: add sslmode=verify-full, or sslmode=disable on a network that you trust")

// namesPrefer reports whether a connection string sets sslmode=prefer. pgx parses that mode and the
// default alike. So namesPrefer makes the word "prefer" invalid, and checks whether parsing then fails.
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
var errURL = errors.New("want postgres://user:password@host:port/database, with / @ : # ? % in a password written as %2F %40 %3A %23 %3F %25")
