package sqlstore_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

const copiesNeedPostgreSQL = "only PostgreSQL's databases have an identity"

// R4. All test databases are copies of one template.
func TestReadURLOfCopyIsRefusedAtStart(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, copiesNeedPostgreSQL)
	refused := openError(t, storagetest.URL(t), func(c *sqlstore.Config) { c.ReadURL = storagetest.URL(t) })
	require.Equal(t, sqldb.ReasonWrongDatabase, refused.Reason)
}

// R4
func TestSecondURLIsNotUsedWhileItLeadsToCopy(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, copiesNeedPostgreSQL)
	original := storagetest.URL(t)
	second, leadTo := redirectableURL(t, original)
	core, logs := observer.New(zap.InfoLevel)
	s := storagetest.Open(t, original, func(c *sqlstore.Config) { c.ReadURL, c.SweepURL, c.Log = second, second, zap.New(core) })
	identity := s.Identity()
	requireSetAll(t, s, set("cat", "ann", storage.Like))
	redirectAndRead := func(to string) {
		leadTo(to)
		s.Reads.Reset()
		s.Sweeps.Reset()
		state, err := s.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
		require.NoError(t, err)
		require.Equal(t, storage.Like, state.Reaction)
		counts, err := s.CountShards(t.Context(), storage.Primary, "cat")
		require.NoError(t, err)
		require.Equal(t, storage.Tally{Likes: 1}, sum(counts))
		require.Equal(t, identity, counts.Identity)
	}

	redirectAndRead(storagetest.URL(t))
	require.ErrorIs(t, s.CheckSweep(t.Context()), pgsession.ErrOtherDatabase)
	require.Equal(t, 1, logs.FilterMessageSnippet("--read-url does not lead").Len())

	redirectAndRead(original)
	require.NoError(t, s.CheckSweep(t.Context()))
	require.Equal(t, 1, logs.FilterMessageSnippet("--read-url leads to the primary again").Len())
	require.Zero(t, logs.FilterMessageSnippet("reloading counts").Len(), "the identity never changed")
}

// R46: a migration and a restore change the identity. The store runs no heartbeat, so the read is the first to notice.
func TestSecondURLFollowsNewIdentityOfPrimary(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, copiesNeedPostgreSQL)
	at := storagetest.EmptyURL(t)
	second, _ := redirectableURL(t, at)
	core, logs := observer.New(zap.WarnLevel)
	s, err := sqlstore.Open(t.Context(), storagetest.Config(at, func(c *sqlstore.Config) { c.ReadURL, c.SweepURL, c.Log = second, second, zap.New(core) }))
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
	_, err = s.Topology(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.CheckSweep(t.Context()))

	before, conn := s.Identity(), storagetest.Conn(t, at)
	storagetest.Exec(t, conn, "TRUNCATE counter_shards")
	err = s.Sweep(t.Context(), func(context.Context, *sqldb.Tx) error {
		t.Error("the sweep ran before its server was checked")
		return nil
	})
	require.ErrorIs(t, err, pgsession.ErrOtherDatabase)
	counts, err := s.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err)
	require.NotEqual(t, before, counts.Identity)
	require.Equal(t, s.Identity(), counts.Identity)
	require.NoError(t, s.CheckSweep(t.Context()))
	require.Zero(t, logs.FilterMessageSnippet("--read-url").Len())
}

// redirectableURL returns a second URL of a database. After leadTo, new connections reach another database of the same server.
func redirectableURL(t *testing.T, first string) (second string, leadTo func(string)) {
	t.Helper()
	var target atomic.Pointer[url.URL]
	leadTo = func(text string) {
		u, err := url.Parse(text)
		require.NoError(t, err)
		target.Store(u)
	}
	leadTo(first)
	u := *target.Load()
	u.RawQuery, u.Host = "sslmode=disable", serveTCP(t, func(client net.Conn) {
		message, _ := pgproto3.NewBackend(client, client).ReceiveStartupMessage() // nil after an error
		startup, ok := message.(*pgproto3.StartupMessage)
		if !ok {
			return
		}
		to := target.Load()
		server, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", to.Host)
		if err != nil {
			return
		}
		startup.Parameters["database"] = strings.TrimPrefix(to.Path, "/")
		encoded, _ := startup.Encode(nil) // the message was valid when it was decoded
		go func() {
			defer server.Close()
			_, _ = io.Copy(server, io.MultiReader(bytes.NewReader(encoded), client))
		}()
		_, _ = io.Copy(client, server)
	})
	return u.String(), leadTo
}
