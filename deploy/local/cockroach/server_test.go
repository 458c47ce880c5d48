//go:build environments

package cockroach

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
)

func startServer(t *testing.T, o Options) *Server {
	t.Helper()
	s, err := Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, s.Close(context.WithoutCancel(t.Context())))
		for _, c := range s.children {
			require.False(t, c.Running())
		}
	})
	return s
}

func countHosts(url string) int { return strings.Count(url, ",") + 1 }

func TestCockroachClusterRunsOneProcessPerNode(t *testing.T) {
	t.Parallel()
	f := newFakeBinary(t)
	s := startServer(t, Options{Binary: f.path(), Regions: []string{"eu", "us", "ap"}, NodesPerRegion: 1})
	require.Equal(t, "CockroachDB v0.0.0-fake, 3 nodes in eu, us, ap, started here", s.Describe())
	require.Equal(t, 2, strings.Count(f.recorded("init"), "\n"), "Start retries after the first init fails")
	require.Contains(t, f.recorded("start"), "--locality=region=us,zone=us-1 --listen-addr="+s.gateways[1].addr)
	require.Equal(t, "postgres://root@"+s.gateways[1].addr+"/x?sslmode=disable", s.URLOf("us", "x"))
	require.Equal(t, 3, countHosts(s.URL("x")))

	require.NoError(t, s.CreateDatabase(t.Context(), "x"))
	require.NoError(t, s.DropDatabase(t.Context(), "x"))
	require.Equal(t, "CREATE DATABASE IF NOT EXISTS \"x\"\nDROP DATABASE IF EXISTS \"x\" CASCADE\n", f.recorded("statements"))

	t.Run("an external cluster reports its gateways' regions", func(t *testing.T) {
		require.Equal(t, s.URLOf("us", "x"), startServer(t, Options{URL: s.URL("defaultdb")}).URLOf("us", "x"))
	})
	t.Run("an external server must be CockroachDB", func(t *testing.T) {
		f.record("version-prefix", "PostgreSQL")
		_, err := Start(t.Context(), Options{URL: s.URL("defaultdb")})
		require.ErrorContains(t, err, "not CockroachDB")
	})
}

func TestGlobalDemoClusterReportsRegionOfEachNode(t *testing.T) {
	t.Parallel()
	f := newFakeBinary(t)
	s := startServer(t, Options{Binary: f.path(), Global: true})
	require.Contains(t, f.recorded("demo"), "demo --global --nodes=9 --no-example-database --insecure ")
	require.Equal(t, 9, countHosts(s.URL("x")))
	require.Equal(t, 3, countHosts(s.URLOf("us-west1", "x")))
	require.Equal(t, s.URL("x"), s.URLOf("unknown", "x"))
}

func TestFailedStartReturnsErrorWithOutputOfCockroachProcess(t *testing.T) {
	t.Parallel()
	startFailing := func(command string) error {
		f := newFakeBinary(t)
		f.record("fail", command)
		_, err := Start(t.Context(), Options{Binary: f.path(), Regions: []string{"eu"}, NodesPerRegion: 1})
		require.ErrorContains(t, err, "fake failure of "+command)
		return err
	}
	require.ErrorAs(t, startFailing("version"), new(*MissingError))
	require.ErrorIs(t, startFailing("start"), process.ErrExited)
}

func TestCockroachProcessInheritsNoFlagsOrSecrets(t *testing.T) {
	t.Setenv("COCKROACH_LISTEN_ADDR", "0.0.0.0:1")
	t.Setenv("LIKEWISE_JWT_SECRET", "secret")
	env := new(Server).environment()
	require.NotContains(t, env, "COCKROACH_LISTEN_ADDR=0.0.0.0:1")
	require.NotContains(t, env, "LIKEWISE_JWT_SECRET=secret")
	require.Contains(t, env, "COCKROACH_SKIP_ENABLING_DIAGNOSTIC_REPORTING=true")
}
