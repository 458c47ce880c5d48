package sqldb

import (
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestParseAddress(t *testing.T) {
	for _, name := range []string{"PGHOST", "PGPORT", "PGUSER", "PGSERVICE"} {
		t.Setenv(name, "")
	}
	t.Setenv("PGDATABASE", "fallback")
	for text, database := range map[string]string{
		"postgresql://me:p%2Fw@x:5432,y:2/likes?a=b/c":         "likes",
		"user = 'me' host=x password='a b/c' dbname = 'likes'": "likes",
		"postgres://me@x/my%20likes":                           "my likes",
		"host=x user=me":                                       "fallback",
	} {
		got, err := ParseAddress(text)
		require.NoError(t, err, text)
		require.Equal(t, Address{HostPort: "x:5432", User: "me", Database: database}, got, text)
	}

	_, err := ParseAddress("postgres://me:secret@x:port/likes")
	require.Error(t, err)
	require.NotContains(t, err.Error(), "secret")
}

func TestConnectionTriesLastPrimaryFirst(t *testing.T) {
	t.Parallel()
	parsed, err := pgx.ParseConfig("postgres://ann@a:1,b:2,c:3/likewise?sslmode=prefer") // pgx tries each host with TLS first, then without
	require.NoError(t, err)
	var l lastPrimary
	tried := func() []string {
		cfg := parsed.Copy()
		l.tryFirst(cfg)
		return dialOrder(cfg)
	}
	before := dialOrder(parsed)
	require.Equal(t, before, tried(), "no primary is known yet")
	l.remember("b:2")
	require.Equal(t, []string{"b:2 true", "b:2 false", "a:1 true", "a:1 false", "c:3 true", "c:3 false"}, tried())
	l.remember("elsewhere:4")
	require.Equal(t, before, tried())
	require.Equal(t, before, dialOrder(parsed), "the pool's configuration is unchanged")
}

// dialOrder lists the host, port and TLS choice of each connection attempt, in order.
func dialOrder(cfg *pgx.ConnConfig) (all []string) {
	add := func(host string, port uint16, secured bool) {
		all = append(all, fmt.Sprintf("%s:%d %t", host, port, secured))
	}
	add(cfg.Host, cfg.Port, cfg.TLSConfig != nil)
	for _, f := range cfg.Fallbacks {
		add(f.Host, f.Port, f.TLSConfig != nil)
	}
	return all
}

func TestConnectionsSpreadOverGateways(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"postgres://ann@a:1,b:2,c:3/likewise?sslmode=disable",
		"postgres://ann@a:1,a:2,c:3/likewise?sslmode=prefer", // pgx tries each host with TLS first, then without
		"postgres://ann@a:1/likewise?sslmode=prefer",
		"postgres://ann@a:1/likewise?sslmode=disable",
	} {
		t.Run(url, func(t *testing.T) {
			t.Parallel()
			parsed, err := pgx.ParseConfig(url)
			require.NoError(t, err)
			before := dialOrder(parsed)
			firsts := map[string]bool{}
			for range 200 {
				cfg := parsed.Copy()
				shuffleHosts(cfg)
				tried := dialOrder(cfg)
				require.ElementsMatch(t, before, tried)
				firsts[tried[0]] = true
				for i, entry := range before[:len(before)-1] { // the attempts for one host stay adjacent
					if next := before[i+1]; entry[:3] == next[:3] {
						require.Equal(t, slices.Index(tried, entry)+1, slices.Index(tried, next))
					}
				}
			}
			hosts := map[string]bool{}
			for _, entry := range before {
				hosts[entry[:3]] = true
			}
			require.Len(t, firsts, len(hosts), "every host is sometimes first")
			require.Equal(t, before, dialOrder(parsed), "the pool's configuration is unchanged")
		})
	}
}

// R57
func TestCheckURLRequiresSSLModeForRemoteHosts(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	for _, text := range []string{
		"postgres://db/x", "postgres://10.0.0.1/x", "postgres://localhost,db/x", "postgres://localhost/x?host=db",
		"postgres://u:a&sslmode=prefer@db/x",
		"postgres://db/x?sslmode=", "postgres://db/x?application_name=sslmode", "host=db", "postgres://localhost.example.com/x",
	} {
		require.ErrorContains(t, CheckURL(text), "add sslmode=verify-full", text)
	}
	for _, text := range []string{
		"postgres://localhost/x", "postgres://127.0.0.2/x", "postgres://[::1]/x", "postgres:///x?host=/run/postgresql",
		"postgres://db/x?sslmode=verify-full", "postgres://db/x?sslmode=disable", "postgres://db/x?sslmode=prefer", "host=db sslmode = 'prefer'",
	} {
		require.NoError(t, CheckURL(text), text)
	}
	t.Setenv("PGSSLMODE", "require")
	require.NoError(t, CheckURL("postgres://db/x"))
}

func TestCheckURLNamesMissingCertificateFile(t *testing.T) {
	t.Parallel()
	for text, parameter := range map[string]string{
		"postgres://u:secret@db/d?sslmode=verify-full&sslrootcert=/missing/ca.pem":   "sslrootcert",
		"postgres://u:secret@db/d?sslmode=verify-full&sslrootcert=%2Fmissing%2Fca":   "sslrootcert",
		"host=db password=secret sslmode=verify-full sslrootcert = '/missing/a b'":   "sslrootcert",
		"postgres://u:secret@db/d?sslmode=require&sslcert=/missing/c&sslkey=/none/k": "sslkey",
	} {
		require.EqualError(t, CheckURL(text), "cannot read the file of "+parameter+": no such file or directory")
	}
}
