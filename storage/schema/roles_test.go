package schema_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
)

func TestRolePrefixIsValidAndDiffersForEachInstallation(t *testing.T) {
	t.Parallel()
	require.Equal(t, "likewise_", schema.RolePrefix("likewise", ""))
	require.Equal(t, "likewise_shop__likes_", schema.RolePrefix("shop", "likes"))
	long, seen := strings.Repeat("x", 40), map[string]bool{}
	for _, database := range []string{"likewise", "likewise_a", "a", "A", "_a", "a_", "a_b", "a__b", "a-b", `a"; --`, long, long + "1", long + "2"} {
		for _, name := range []sqldb.SchemaName{"likewise", "public", "a", "b", "_b", "a_b"} {
			role := schema.RolePrefix(database, name) + sqldb.WriteRole
			require.Regexp(t, `^[a-z0-9_]{1,63}$`, role)
			require.NotContains(t, seen, role, "database %s, schema %s", database, name)
			seen[role] = true
		}
	}
}
