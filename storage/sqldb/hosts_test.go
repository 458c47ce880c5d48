package sqldb

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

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
