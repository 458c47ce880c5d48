//go:build environments

package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// gcTTL returns how many seconds a table keeps old row versions.
func (e *emulated) gcTTL(t *testing.T, table string) (seconds string) {
	t.Helper()
	conn := storagetest.Conn(t, e.direct)
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT value FROM emulated.zones WHERE table_name = $1 AND variable = 'gc.ttlseconds'", table).Scan(&seconds))
	return seconds
}

func TestCockroachMigrateKeepsOperatorSettings(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	require.Equal(t, "3600", e.gcTTL(t, "counter_shards"))
	require.Equal(t, "600", e.gcTTL(t, "slots"))
	storagetest.Exec(t, storagetest.Conn(t, e.url), "ALTER TABLE counter_shards CONFIGURE ZONE USING gc.ttlseconds = 14400")

	expiry := e.Inject(fakecockroach.Rule{On: "ALTER TABLE likewise.idempotency SET", Times: fakecockroach.Always, Do: fakecockroach.Fail("XXUUU")})
	require.NoError(t, migrate(t, e.open(t)))
	require.Equal(t, "14400", e.gcTTL(t, "counter_shards"))
	require.Zero(t, expiry.Hits(), "the expiry settings of idempotency records are also kept")
}

// An operator may have configured the database to survive a region failure. Migrate lowers that setting to zone failure
// only if the caller asks for it.
func TestCockroachMigrateKeepsHigherSurvivalGoalByDefault(t *testing.T) {
	t.Parallel()
	all := []string{`SET PRIMARY REGION "eu"`, `ADD REGION IF NOT EXISTS "us"`, `ADD REGION IF NOT EXISTS "ap"`}
	survivesRegion := append(all[:3:3], "SURVIVE REGION FAILURE")
	for name, tt := range map[string]struct {
		made    []string
		regions []string
		asked   schema.Survival
		want    schema.Survival
	}{
		"region survival, two regions": {survivesRegion, []string{"eu", "us"}, "", schema.SurviveRegion},
		"explicit lower goal":          {survivesRegion, []string{"eu", "us"}, schema.SurviveZone, schema.SurviveZone},
		"zone survival, three regions": {all, []string{"eu", "us", "ap"}, "", schema.SurviveRegion},
		"zone survival, two regions":   {all, []string{"eu", "us"}, "", schema.SurviveZone},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := unmigrated(t)
			conn := storagetest.Conn(t, e.url)
			for _, change := range tt.made {
				storagetest.Exec(t, conn, `ALTER DATABASE "`+e.name(t)+`" `+change)
			}
			s := e.open(t)
			require.NoError(t, s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.HomesOf(tt.regions...), Survive: tt.asked}))
			layout := readLayout(t, s)
			require.Equal(t, tt.want, layout.Survive)
		})
	}
}

// R47
func TestCockroachOwnSchemaServesAndMovesRows(t *testing.T) {
	t.Parallel()
	e := unmigrated(t)
	s := storagetest.Open(t, e.url, func(c *sqlstore.Config) { c.Schema = "likes" })
	require.NoError(t, migrate(t, s))
	plan := planFor(t, s, schema.Target{Served: storagetest.HomesOf("eu", "us"), MoveRows: true})
	require.NoError(t, apply(t, s, plan))
	require.NoError(t, migrate(t, s))
	storagetest.Write(t, s, "cat", "ann", storage.Like)
	require.EqualValues(t, 1, count(t, e.direct, "SELECT count(home_region_2) FROM likes.reactions"))
}
