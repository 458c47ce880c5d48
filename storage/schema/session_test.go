package schema

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
)

func TestCockroachConcurrentDDLStates(t *testing.T) {
	t.Parallel()
	d := schemaDB{sql: &sqldb.Catalog{Traits: sqldb.CockroachDB.Traits()}}
	for state, want := range map[string]bool{
		"40001": true, "40003": true, "42P07": true, "42710": true, "23505": true,
		"42501": false, "42601": false, "XX000": false,
	} {
		require.Equal(t, want, d.isConcurrentDDL(state), state)
	}
}
