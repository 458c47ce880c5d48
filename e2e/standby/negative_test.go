//go:build unguarded

package standby

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/check"
	"likewise/e2e/program"
	"likewise/storage/storagetest"
)

// The as-of is the time of the last transaction that the standby has replayed,
// which is no part of the snapshot that the counts are of. While it catches up,
// that is far ahead.
func TestNegativeHeartbeat(t *testing.T) {
	unguarded, err := program.Unguarded(t.Context(), t.TempDir())
	require.NoError(t, err)
	d := deploy(t, func(cfg *cluster.Config) {
		cfg.Binary = unguarded
		cfg.Env = append(cfg.Env, "LIKEWISE_UNGUARDED=heartbeat")
		cfg.Args[slices.Index(cfg.Args, "--counts-refresh")+1] = "1ms" // each look is a look at the standby
	})
	p := d.populate(t, 5*time.Millisecond, 5*time.Millisecond)
	for try := range 10 {
		d.catchUpSlowly(t)
		if found := p.found(); len(found) > 0 {
			t.Logf("try %d: %d of %d answers, the first of them: %s", try+1, len(found), p.checks.Load(), found[0])
			require.Equal(t, check.MissingWrite, found[0].Rule)
			return
		}
	}
	require.Fail(t, "the guard is off, and nothing was noticed")
}

// catchUpSlowly has the standby of us replay two seconds of likes with much other
// work between them.
func (d *deployment) catchUpSlowly(t *testing.T) {
	t.Helper()
	us := d.standbys["us"]
	require.NoError(t, us.PauseReplay(t.Context()))
	conn := storagetest.Conn(t, d.url)
	_, err := conn.Exec(t.Context(), "CREATE TABLE IF NOT EXISTS burden (n INT8, filler TEXT)")
	require.NoError(t, err)
	for began := time.Now(); time.Since(began) < 2*time.Second; {
		_, err := conn.Exec(t.Context(), "INSERT INTO burden SELECT n, repeat('x', 100) FROM generate_series(1, 2000) AS n")
		require.NoError(t, err)
	}
	require.NoError(t, us.ResumeReplay(t.Context()))
	wait(t.Context(), 2*time.Second)
}
