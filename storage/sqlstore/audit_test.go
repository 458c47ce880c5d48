package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// Most tests of this package end with an audit, which compares the change log, the reactions and the counts. Those
// tests rely on the audit to notice tables that disagree.
func TestAuditDetectsCorruption(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]struct {
		sql  string
		want check.Rule
	}{
		"a lost change":   {"DELETE FROM changes WHERE log_offset = 1", check.LogGap},
		"a lost row":      {"DELETE FROM reactions", check.RowsDiffer},
		"a wrong count":   {"UPDATE counter_shards SET likes = likes + 1", check.ShardsDiffer},
		"a head set back": {"UPDATE slots SET next_offset = 1", check.LogGap},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			at := storagetest.URL(t)
			store := storagetest.Open(t, at)
			_, err := store.Set(t.Context(), storage.Set{Slot: 200, Video: "cat", User: "alice", Desired: storage.Like})
			require.NoError(t, err)
			storagetest.Exec(t, storagetest.Conn(t, at), damage.sql)

			violations := check.Log(storagetest.Final(t, at))
			require.NotEmpty(t, violations)
			require.Equal(t, damage.want, violations[0].Rule, check.Report(violations))
		})
	}
}
