//go:build faults

package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R58
func TestImportOverwriteCorrectsWrongImportBesideLiveWrites(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, snapshots lag behind the writes of this test")
	lines, url := storagetest.Size(5_000, 100_000), storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	likewise := func(args ...string) string {
		status, stdout, stderr := invoke(t, append(args, "--database-url", url)...)
		require.Equal(t, statusOK, status, stderr)
		return stdout + stderr
	}
	writeFile := func(reaction string) string {
		text, path := []byte("user_id,video_id,reaction,created_at\n"), filepath.Join(t.TempDir(), "likes.csv")
		for i := range lines {
			text = fmt.Appendf(text, "user-%d,video-%d,%s,2020-01-01\n", i, i%20, reaction)
		}
		require.NoError(t, os.WriteFile(path, text, 0o600))
		return path
	}
	wrong, right := writeFile("DISLIKE"), writeFile("LIKE")
	require.Contains(t, likewise("import", wrong, "--dry-run"), fmt.Sprintf("read: 0 LIKE, %d DISLIKE", lines))
	require.Zero(t, storagetest.Number(t, conn, "SELECT count(*) FROM reactions"))
	likewise("import", wrong)
	require.Contains(t, likewise("import", right), fmt.Sprintf("%d lines lost", lines))

	// Users of the file undo their reactions, each user once.
	var clicks atomic.Int64
	stop := storagetest.Load(t, storagetest.Open(t, url), 4, 10*time.Millisecond, func() storage.Set {
		i := clicks.Add(1)
		video, user := fmt.Sprint("video-", i%20), fmt.Sprint("user-", i)
		return storage.Set{Slot: storage.Slot(routing.SlotOf(video, user)), Video: storage.VideoID(video), User: storage.UserID(user)}
	})
	likewise("import", right, "--overwrite")
	stop()

	const undosAfterStart = "FROM changes AS c WHERE cause IS NULL AND changed_at >= (SELECT max(started_at) FROM likewise_imports)"
	undos := storagetest.Number(t, conn, "SELECT count(*) "+undosAfterStart)
	require.Positive(t, undos)
	require.Equal(t, undos, storagetest.Number(t, conn, "SELECT count(*) FROM reactions WHERE reaction = 0 AND user_id IN (SELECT user_id "+undosAfterStart+")"))
	require.Equal(t, int64(lines)-undos, storagetest.Number(t, conn, "SELECT count(*) FROM reactions WHERE reaction = 1"))
	require.Contains(t, likewise("verify", "--all"), "20 videos checked, 0 differ")
}
