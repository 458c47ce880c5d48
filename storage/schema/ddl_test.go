package schema_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// deployments returns the region lists that have golden files, keyed by number of regions.
func deployments() map[int][]string {
	return map[int][]string{
		1: {"us-east1"},
		3: {"us-east1", "europe-west1", "asia-northeast1"},
		5: {"us-east1", "us-west1", "europe-west1", "europe-west4", "asia-northeast1"},
	}
}

func TestSchemaMatchesGoldenFiles(t *testing.T) {
	t.Parallel()
	for n, regions := range deployments() {
		spec := schema.Spec{Homes: storagetest.HomesOf(regions...), Roles: true}
		text, err := spec.Script(sqldb.CockroachDB, "likewise")
		require.NoError(t, err)
		storagetest.RequireGolden(t, fmt.Sprintf("schema/cockroach.%d.sql", n), text)
	}
	text, err := schema.Spec{Homes: storagetest.HomesOf(deployments()[3]...), Roles: true}.Script(sqldb.PostgreSQL, "likewise")
	require.NoError(t, err)
	storagetest.RequireGolden(t, "schema/postgres.3.sql", text)
}

func TestSchemaStepsAreSingleIdempotentStatements(t *testing.T) {
	t.Parallel()
	repeatable := regexp.MustCompile(`(?s)^(CREATE (DATABASE|SCHEMA|TABLE|ROLE) IF NOT EXISTS|ALTER DATABASE \S+ (SET PRIMARY REGION|ADD REGION IF NOT EXISTS|SURVIVE)|ALTER TABLE \S+ (CONFIGURE ZONE|SET \()|` +
		`CREATE INDEX IF NOT EXISTS|CREATE OR REPLACE VIEW|ALTER ROLE \S+ SET|GRANT|SET database|SELECT set_config|DO \$\$ BEGIN (IF NOT EXISTS|INSERT .* DO NOTHING; END)|INSERT .* ON CONFLICT \([a-z, ]+\) DO NOTHING$)`)
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		for _, regions := range deployments() {
			steps, err := schema.Spec{Homes: storagetest.HomesOf(regions...), Roles: true}.Statements(dialect, "likewise")
			require.NoError(t, err)
			for _, step := range steps {
				require.NotEmpty(t, step.Purpose, step.SQL)
				require.Regexp(t, repeatable, step.SQL)
				if !strings.HasPrefix(step.SQL, "DO ") {
					require.NotContains(t, step.SQL, ";")
				}
			}
		}
	}
}

// The list of tables whose rows a region change moves must equal the tables that the schema creates as REGIONAL BY
// ROW.
func TestPlansCoverAllRegionalByRowTables(t *testing.T) {
	t.Parallel()
	byRow := regexp.MustCompile(`(?s)CREATE TABLE IF NOT EXISTS likewise\.(\w+).*home_region public\.crdb_internal_region NOT NULL AS \(\s*CASE WHEN (\w+) <= .*LOCALITY REGIONAL BY ROW AS home_region$`)
	spec := schema.Spec{Homes: storagetest.HomesOf(deployments()[3]...)}
	steps, err := spec.Statements(sqldb.CockroachDB, "likewise")
	require.NoError(t, err)
	placed := map[string]string{}
	for _, step := range steps {
		if found := byRow.FindStringSubmatch(step.SQL); found != nil {
			placed[found[1]] = found[2]
		}
	}
	require.Equal(t, schema.SlotColumns(), placed)
}

func TestInvalidSchemaIsRejected(t *testing.T) {
	t.Parallel()
	three := storagetest.HomesOf("a", "b", "c")
	for name, tt := range map[string]struct {
		spec    schema.Spec
		wantErr string
	}{
		"a slot without a region": {schema.Spec{}, "every slot needs a region"},
		"region survival with two regions": {
			schema.Spec{Homes: storagetest.HomesOf("a", "b"), Survive: schema.SurviveRegion},
			"with 3 regions or more, and this one has 2",
		},
		"unknown survival goal": {schema.Spec{Homes: three, Survive: "planet"}, `want zone or region, have "planet"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := tt.spec.Statements(sqldb.CockroachDB, "likewise")
			require.ErrorContains(t, err, tt.wantErr)
		})
	}
	require.NoError(t, schema.Spec{Homes: three, Survive: schema.SurviveZone}.Validate())
}
