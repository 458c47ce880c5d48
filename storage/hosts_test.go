package storage

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestAConnectionTriesFirstWhereThePrimaryWas(t *testing.T) {
	t.Parallel()
	parsed, err := pgx.ParseConfig("postgres://ann@a:1,b:2,c:3/likewise?sslmode=prefer") // each with TLS first, then without
	require.NoError(t, err)
	var l leader
	tried := func() []string {
		cfg := parsed.Copy()
		l.preferred(cfg)
		return ways(cfg)
	}
	before := ways(parsed)
	require.Equal(t, before, tried(), "nothing is known")
	l.met("b:2")
	require.Equal(t, []string{"b:2 true", "b:2 false", "a:1 true", "a:1 false", "c:3 true", "c:3 false"}, tried())
	l.met("elsewhere:4")
	require.Equal(t, before, tried())
	require.Equal(t, before, ways(parsed), "the pool's own configuration stays")
}
