//go:build environments

package sqlstore_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/moderation"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/statements"
	"likewise/storage/storagetest"
)

// R45: statements.List lists every statement that a running process sends.
func TestCockroachListStatementsCoversSentStatements(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	ctx := t.Context()
	spec := schema.Spec{Homes: storagetest.Regions(), Roles: true}
	require.NoError(t, s.Schema.Migrate(ctx, spec))
	readTopology(t, s)
	_, err := s.NextIncarnation(ctx, "eu-1")
	require.NoError(t, err)
	require.NoError(t, s.DB.CheckRights(ctx))
	for i, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.Dislike, storage.None, storage.Like} {
		write := set("cat", "ann", desired)
		write.IdempotencyKey = fmt.Sprint(i)
		_, err := s.Set(ctx, write)
		require.NoError(t, err)
		_, err = s.Get(ctx, write.Slot, "cat", "ann")
		require.NoError(t, err)
	}
	_, err = s.GetMany(ctx, "ann", []storage.Key{{Slot: slotOf("cat", "ann"), Video: "cat"}})
	require.NoError(t, err)
	for _, source := range []storage.Source{storage.Follower, storage.Primary} {
		readCounts(t, s, source, "cat")
		_, err = s.CountShardsOf(ctx, source, []storage.VideoID{"cat", "dog"})
		require.NoError(t, err)
	}
	setState(t, s, "cat", storage.VideoDisabled)
	requireExact(t, s, "cat", storage.Tally{Likes: 1})
	_, err = s.Videos(ctx, "a", 10)
	require.NoError(t, err)
	_, err = moderation.NewRanker(s).Top(ctx, moderation.TopRequest{})
	require.NoError(t, err)
	_, err = s.DB.Now(ctx)
	require.NoError(t, err)
	readLayout(t, s)
	require.NoError(t, projection.SetMode(ctx, s.DB, projection.Async, func(int) {}))
	require.EqualValues(t, 1, storagetest.Write(t, s, "dog", "ann", storage.Like).Counts.Likes)
	storagetest.Exec(t, storagetest.Conn(t, e.direct), "DELETE FROM counter_shards")
	_, err = reconcile.Reconciler{Store: s.DB}.Reconcile(ctx, "cat")
	require.NoError(t, err)
	storagetest.RunJob(t, projection.New(s.DB, storage.AllSlots, zap.NewNop(), nil).Run)
	require.Zero(t, storagetest.Drift(t, storagetest.Conn(t, e.direct)))

	listed := listedSQL(t, spec, e.name(t))
	sent := e.Sent()
	require.Greater(t, len(sent), 40)
	for _, sql := range sent {
		if sql = normalizeSQL(sql); sql != "" && sql != "CONNECT" { // a ping has no SQL text
			require.True(t, listed[sql], "missing from statements.List: %s", sql)
		}
	}
}

// listedSQL returns the normalized SQL of every statement that statements.List lists for the database.
func listedSQL(t *testing.T, spec schema.Spec, database string) map[string]bool {
	t.Helper()
	inventory, err := statements.List(sqldb.CockroachDB, spec, database)
	require.NoError(t, err)
	listed := make(map[string]bool, len(inventory))
	for _, text := range inventory {
		listed[normalizeSQL(text.SQL)] = true
	}
	return listed
}

// normalizeSQL collapses white space, drops the final semicolon and masks timestamps.
func normalizeSQL(sql string) string {
	sql = strings.TrimSuffix(strings.Join(strings.Fields(sql), " "), ";")
	return regexp.MustCompile(`'20[0-9-]+ [0-9:.]+\+00:00'`).ReplaceAllString(sql, "'then'")
}
