package sqlstore_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// An operator may configure a database to acknowledge commits before they are on disk. Write
// sessions override that setting, but keep a stricter one.
func TestWriteSessionsForceSynchronousCommit(t *testing.T) {
	t.Parallel()
	for configured, want := range map[string]string{"off": "on", "remote_apply": "remote_apply"} {
		t.Run(configured, func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			conn, err := pgx.Connect(t.Context(), url)
			require.NoError(t, err)
			defer func() { require.NoError(t, conn.Close(context.WithoutCancel(t.Context()))) }()
			_, err = conn.Exec(t.Context(), "ALTER DATABASE "+pgx.Identifier{conn.Config().Database}.Sanitize()+" SET synchronous_commit = "+configured)
			require.NoError(t, err)
			got, err := sqlstore.WriteSetting(t.Context(), open(t, url), "synchronous_commit")
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}
