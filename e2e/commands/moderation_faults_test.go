//go:build faults

package commands

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R55. The command is killed while its undo of one reaction waits for a row lock. Other users keep writing.
func TestUserClearAndMergeContinueAfterKill(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_locks")
	const videos = 300
	backup := filepath.Join(t.TempDir(), "old.jsonl")
	routed := func(set storage.Set) storage.Set {
		set.Slot = storage.Slot(routing.SlotOf(string(set.Video), string(set.User)))
		return set
	}
	for owner, args := range map[string][]string{"old": {"user", "clear", "old", "--backup", backup}, "new": {"user", "merge", "old", "new"}} {
		t.Run(args[1], func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			store, conn := storagetest.Open(t, url), storagetest.Conn(t, url)
			number := func(sql string, args ...any) int { return int(storagetest.Number(t, conn, sql, args...)) }
			succeed := func(args ...string) {
				requireOutput(t, statusOK, "", append(args, "--database-url", url)...)
			}
			storagetest.WriteMany(t, store, 2*videos, func(i int) storage.Set {
				return routed(storagetest.Set(fmt.Sprint("video-", i/2), []string{"old", "bystander"}[i%2], storage.Like))
			})
			random := storagetest.RandomSets(videos, 50)
			stop := storagetest.Load(t, store, 4, 10*time.Millisecond, func() storage.Set { return routed(random()) })

			storagetest.Exec(t, conn, `BEGIN; SELECT FROM reactions WHERE user_id = 'old' AND video_id =
				(SELECT video_id FROM reactions WHERE user_id = 'old' ORDER BY updated_at, video_id OFFSET 150 LIMIT 1) FOR UPDATE`)
			child := startCommand(t, append(args, "--database-url", url)...)
			storagetest.UntilBlocking(t, conn)
			child.Kill()
			storagetest.Exec(t, conn, "ROLLBACK")
			const likesOf = "SELECT count(*) FROM reactions WHERE user_id = $1 AND reaction = 1"
			require.NotContains(t, []int{0, videos}, number(likesOf, "old"), "the kill must come half-way")

			succeed(args...)
			require.Zero(t, number(likesOf, "old"))
			if owner == "old" {
				succeed("import", "--overwrite", backup)
			}
			stop()
			require.Equal(t, videos, number(likesOf, owner))
			require.Zero(t, number("SELECT count(*) FROM changes WHERE cause IS NOT NULL AND user_id NOT IN ('old', 'new')"))
			require.Equal(t, videos, number(likesOf, "bystander"))
			require.Zero(t, storagetest.Drift(t, conn))
		})
	}
}
