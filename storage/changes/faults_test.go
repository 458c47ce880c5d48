//go:build faults

package changes

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/storagetest"
)

func TestCursorAfterPgRestoreAndRestart(t *testing.T) { // R27, R46
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it restores and restarts the server")
	options := postgres.FromEnvironment()
	options.URL, options.Durability = "", postgres.Volatile
	server, err := postgres.Start(t.Context(), options)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close(context.WithoutCancel(t.Context()))) })
	db := openDatabase(t, server.URL("postgres"))
	require.NoError(t, db.Store.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
	checkRestores(t, db, func() func() {
		archive, err := server.Dump(t.Context(), "postgres")
		require.NoError(t, err)
		return func() { require.NoError(t, server.Restore(t.Context(), "postgres", archive)) }
	})

	page := db.page(from(Oldest))
	offset := db.changeBob(1)
	require.NoError(t, server.Restart(t.Context()))
	var next Page
	wait.Until(t, "the reader has a new connection", func() bool {
		next, err = db.List(t.Context(), after(page))
		_, unavailable := errors.AsType[*storage.UnavailableError](err)
		return !unavailable
	})
	require.NoError(t, err)
	require.Equal(t, []int64{offset}, offsets(next.Changes)["cat"])
}
