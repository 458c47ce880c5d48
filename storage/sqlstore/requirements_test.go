package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R47
func TestOpenRefusesPostgreSQLOlderThan12(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it replaces version()")
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	_, err := conn.Exec(t.Context(), `CREATE FUNCTION version() RETURNS TEXT LANGUAGE sql AS $$ SELECT 'PostgreSQL 11.22 on x86_64'::TEXT $$;
		ALTER DATABASE `+conn.Config().Database+` SET search_path = public, pg_catalog`)
	require.NoError(t, err)
	_, err = sqlstore.Open(t.Context(), sqlstore.Config{URL: url})
	require.ErrorContains(t, err, "PostgreSQL 11 is too old: upgrade to 12 or newer")
}

func TestCheckURLNamesMissingCertificateFile(t *testing.T) {
	t.Parallel()
	for url, parameter := range map[string]string{
		"postgres://u:secret@db/d?sslmode=verify-full&sslrootcert=/missing/ca.pem":   "sslrootcert",
		"postgres://u:secret@db/d?sslmode=verify-full&sslrootcert=%2Fmissing%2Fca":   "sslrootcert",
		"host=db password=secret sslmode=verify-full sslrootcert = '/missing/a b'":   "sslrootcert",
		"postgres://u:secret@db/d?sslmode=require&sslcert=/missing/c&sslkey=/none/k": "sslkey",
	} {
		require.EqualError(t, sqldb.CheckURL(url), "cannot read the file of "+parameter+": no such file or directory")
	}
}
