//go:build faults

package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// R35. Reactions take almost all of the estimated disk space, so their assumed size must match the schema.
func TestReactionSizeMatchesSchema(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "it measures PostgreSQL's files")
	conn := storagetest.Conn(t, storagetest.URL(t))
	storagetest.Exec(t, conn, `INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
SELECT abs(hashint4(i) % 256), left(md5('v' || i), 11), md5('u' || i)::UUID::TEXT, 1, i, 0, now() FROM generate_series(1, 20000) AS i`)
	var row, withIndexes float64
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT pg_relation_size('reactions') / 2e4, pg_total_relation_size('reactions') / 2e4").Scan(&row, &withIndexes))
	require.InEpsilon(t, reactionRowBytes, row, 0.05)
	require.InEpsilon(t, withIndexes, new(Command).postgres().reactionBytes, 0.15)
}
