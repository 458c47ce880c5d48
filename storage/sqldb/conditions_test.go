package sqldb

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

func TestExplainConditionKnowsEveryStatement(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("sql/*/*.sql")
	require.NoError(t, err)
	var conditions []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(`ELSE '([^']+)' END\)::INT`).FindAllSubmatch(text, -1) {
			conditions = append(conditions, string(match[1]))
		}
	}
	require.NotEmpty(t, conditions)
	for _, condition := range conditions {
		for _, format := range []string{"invalid input syntax for type bigint: %q", "could not parse %q as type int"} {
			err := explainCondition(&pgconn.PgError{Code: "22P02", Message: fmt.Sprintf(format, condition)})
			require.NotContains(t, err.Error(), "type")
			require.Equal(t, "22P02", SQLState(err))
		}
	}
}
