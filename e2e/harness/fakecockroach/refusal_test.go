//go:build environments

package fakecockroach_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// The emulator must refuse each invalid statement and list it in Refusals.
// Otherwise the store's tests, which assert that Refusals is empty, could never fail.
func TestEmulatorRefusesAndRecordsInvalidStatements(t *testing.T) {
	t.Parallel()
	direct := storagetest.CockroachTablesURL(t)
	s, err := fakecockroach.New(t.Context(), direct, fakecockroach.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	url := s.URL(storagetest.Conn(t, direct).Config().Database)

	const (
		asOf   = "SELECT slot FROM slots AS OF SYSTEM TIME "
		update = "UPDATE slots SET next_offset = 2 WHERE slot = 1 RETURNING 1"
		lock   = "SELECT slot FROM slots WHERE slot < 2 FOR UPDATE"
	)
	for name, test := range map[string]struct {
		code       string
		statements []string
	}{
		"placeholder as a timestamp":        {"42601", []string{asOf + "$1"}},
		"bounded staleness":                 {"0A000", []string{asOf + "with_max_staleness('5s')"}},
		"AS OF SYSTEM TIME in a subquery":   {"42601", []string{"SELECT 1 FROM (" + asOf + "follower_read_timestamp()) AS x"}},
		"lock in a follower read":           {"25006", []string{asOf + "follower_read_timestamp() FOR UPDATE"}},
		"write in a follower read":          {"25006", []string{"WITH x AS (" + update + ") " + asOf + "follower_read_timestamp()"}},
		"two writes to a table in one WITH": {"0A000", []string{"WITH a AS (" + update + "), b AS (" + update + ") SELECT 1"}},
		"schema change in a transaction":    {"XXLIK", []string{"BEGIN", "CREATE TABLE more (a INT8)"}},
		"BEGIN in a transaction":            {"25001", []string{"BEGIN", "BEGIN"}},
		"BEGIN in an implicit transaction":  {"25001", []string{"SELECT 1", "BEGIN"}},
		"locks on two slots":                {"XXLIK", []string{"BEGIN", lock}},
		"GLOBAL and regional writes":        {"XXLIK", []string{"BEGIN", "INSERT INTO videos VALUES ('cat', 1, 1, now())", update}},
		"advisory lock":                     {"0A000", []string{"SELECT pg_advisory_lock(1)"}},
		"collation":                         {"0A000", []string{`SELECT 'a' COLLATE "C"`}},
		"PostgreSQL-only variable":          {"42704", []string{"SET enable_seqscan = off"}},
		"DO block":                          {"0A000", []string{"DO 'BEGIN END'"}},
		"unknown storage parameter":         {"22023", []string{"ALTER TABLE slots SET (fillfactor = 50)"}},
		"commit timestamp without a commit": {"25000", []string{"SHOW COMMIT TIMESTAMP"}},
	} {
		t.Run(name, func(t *testing.T) {
			batch := &pgx.Batch{}
			for _, sql := range test.statements {
				batch.Queue(sql)
			}
			conn := storagetest.Conn(t, url)
			before := len(s.Refusals())

			err := conn.SendBatch(t.Context(), batch).Close()
			require.Equal(t, test.code, sqldb.SQLState(err), err)
			require.Len(t, s.Refusals(), before+1)

			storagetest.Exec(t, conn, "ROLLBACK")
			storagetest.Exec(t, conn, "SELECT 1")
		})
	}
	t.Run("PostgreSQL-only variable at login", func(t *testing.T) {
		_, err := pgx.Connect(t.Context(), url+"&tcp_user_timeout=3000")
		require.Equal(t, "42704", sqldb.SQLState(err), err)
	})
}
