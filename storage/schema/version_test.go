package schema

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestSchemaHashChangesWithStatementsOnly(t *testing.T) {
	t.Parallel()

	hash := func(text string) string {
		return hashMigrations(fstest.MapFS{"migrations/t.sql": {Data: []byte(text)}})
	}

	original := hash("CREATE TABLE t (a INT8);")
	require.Equal(t, original, hash("-- A comment.\nCREATE TABLE t\n    (a INT8);\n"))
	require.NotEqual(t, original, hash("CREATE TABLE t (a INT2);"))
}
