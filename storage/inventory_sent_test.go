package storage_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

// R45: what a process sends in earnest is what the inventory says it can send.
func TestWhatIsSentIsInTheInventory(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	ctx := t.Context()
	schema := storage.Schema{Homes: storagetest.Regions(), Roles: true}
	require.NoError(t, s.MigrateTo(ctx, schema))
	_, err := s.Topology(ctx)
	require.NoError(t, err)
	_, err = s.NextIncarnation(ctx, "eu-1")
	require.NoError(t, err)
	require.NoError(t, s.CheckRights(ctx))
	for i, desired := range []storage.Reaction{storage.Like, storage.Dislike, storage.Dislike, storage.None, storage.Like} {
		wanted := set("cat", "ann", desired)
		wanted.IdempotencyKey = fmt.Sprint(i)
		_, err := s.Set(ctx, wanted)
		require.NoError(t, err)
		_, err = s.Get(ctx, wanted.Slot, "cat", "ann")
		require.NoError(t, err)
	}
	_, err = s.GetMany(ctx, "ann", []storage.Place{{Slot: slotOf("cat", "ann"), Video: "cat"}})
	require.NoError(t, err)
	for _, side := range []storage.Side{storage.Follower, storage.Writer} {
		_, err = s.CountShards(ctx, side, "cat")
		require.NoError(t, err)
		_, err = s.CountShardsOf(ctx, side, []storage.VideoID{"cat", "dog"})
		require.NoError(t, err)
	}
	_, err = s.SetVideoState(ctx, "cat", storage.VideoDisabled)
	require.NoError(t, err)
	requireExact(t, s, "cat", storage.Tally{Likes: 1})
	_, err = s.Videos(ctx, "", 10)
	require.NoError(t, err)
	_, err = s.Now(ctx)
	require.NoError(t, err)
	_, err = s.Layout(ctx)
	require.NoError(t, err)
	require.NoError(t, projection.SetMode(ctx, s, projection.Async, func(int) {}))
	require.EqualValues(t, 1, jobtest.Write(t, s, "dog", "ann", storage.Like).Counts.Likes)
	jobtest.Exec(t, storagetest.Conn(t, e.direct), "DELETE FROM counter_shards")
	_, err = reconcile.Reconciler{Store: s}.Reconcile(ctx, "cat")
	require.NoError(t, err)
	jobtest.Run(t, projection.New(s, storage.AllSlots, zap.NewNop(), nil).Run)
	require.Zero(t, jobtest.Drift(t, storagetest.Conn(t, e.direct)))

	can := texts(t, schema, e.direct)
	sent := e.Sent()
	require.Greater(t, len(sent), 40)
	for _, sql := range sent {
		if sql = plain(sql); sql != "" && sql != "CONNECT" { // a ping says nothing
			require.True(t, can[sql], "not in the inventory: %s", sql)
		}
	}
}

// texts are those of the inventory for this database.
func texts(t *testing.T, schema storage.Schema, direct string) map[string]bool {
	t.Helper()
	at, err := url.Parse(direct)
	require.NoError(t, err)
	inventory, err := storage.Inventory(storage.CockroachDB, schema, strings.TrimPrefix(at.Path, "/"))
	require.NoError(t, err)
	can := make(map[string]bool, len(inventory))
	for _, text := range inventory {
		can[plain(text.SQL)] = true
	}
	return can
}

// plain is a statement without what differs from one time to the next.
func plain(sql string) string {
	sql = strings.TrimSuffix(strings.Join(strings.Fields(sql), " "), ";")
	return regexp.MustCompile(`'20[0-9-]+ [0-9:.]+\+00:00'`).ReplaceAllString(sql, "'then'")
}
