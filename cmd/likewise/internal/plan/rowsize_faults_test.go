//go:build faults

package plan

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// R35: the bytes that a plan counts with are those of the real schema.
func TestRowSizes(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "bytes of its pages")

	for _, lengths := range []struct{ video, user, key int }{{11, 36, 36}, {12, 10, 16}, {40, 64, 64}} {
		in := Defaults()
		in.Database, in.VideoID, in.UserID, in.Key = Postgres, lengths.video, lengths.user, lengths.key
		want := sizesOf(in)
		t.Run(fmt.Sprintf("ids of %d, %d and %d bytes", lengths.video, lengths.user, lengths.key), func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			for table, row := range map[string]struct {
				insert string
				size   float64
			}{
				"reactions":      {writeReactions, want.reaction},
				"changes":        {writeChanges, want.change},
				"idempotency":    {writeKeys, want.key},
				"counter_shards": {writeShards, want.shard},
			} {
				require.InEpsilon(t, bytesPerRow(t, url, table, row.insert, in), row.size, 0.15, table)
			}
		})
	}
}

// bytesPerRow writes rows, and divides what the table has grown by.
func bytesPerRow(t *testing.T, url, table, insert string, in Inputs) float64 {
	t.Helper()
	const batches, batch = 40, 1024
	conn := storagetest.Conn(t, url)
	for i := range batches {
		_, err := conn.Exec(t.Context(), fmt.Sprintf(insert, in.VideoID, in.UserID, in.Key, i*batch+1, (i+1)*batch))
		require.NoError(t, err, table)
	}
	var rows, size int64
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT count(*), pg_relation_size('"+table+"') + pg_indexes_size('"+table+"') FROM "+table).Scan(&rows, &size))
	require.EqualValues(t, batches*batch, rows, table)
	t.Logf("%s: %.1f bytes a row", table, float64(size)/float64(rows))
	return float64(size) / float64(rows)
}
