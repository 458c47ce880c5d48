package sqldb

import (
	"testing"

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
