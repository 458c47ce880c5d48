//go:build faults

package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/testcluster"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// pauseTrigger makes an operation wait for the advisory lock 1 from its 400th change on.
const pauseTrigger = `CREATE SEQUENCE likewise.progress;
	CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END';
	CREATE TRIGGER pause AFTER INSERT ON changes FOR EACH ROW
		WHEN (NEW.cause IS NOT NULL AND nextval('likewise.progress') >= 400) EXECUTE FUNCTION pause()`

// R55, R62: the node is killed in the middle of each operation, while other users keep writing.
func TestModerationCompletesAfterNodeIsKilled(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it pauses the node with a trigger")

	url := migratedURL(t, "eu")
	conn := storagetest.Conn(t, url)
	store := storagetest.Open(t, url)
	requireLikes := func(want int64, condition string) {
		t.Helper()
		const query = "SELECT count(*) FROM reactions WHERE reaction = 1 AND user_id NOT LIKE 'user-%' AND " // without the load
		require.Equal(t, want, storagetest.Number(t, conn, query+condition), condition)
	}

	storagetest.WriteMany(t, store, 700, func(i int) storage.Set { return storagetest.Set(fmt.Sprint("video-", i), "old", storage.Like) })
	storagetest.WriteMany(t, store, 700, func(i int) storage.Set { return storagetest.Set("junk", fmt.Sprint("bot-", i), storage.Like) })
	totals := filepath.Join(t.TempDir(), "totals.csv")
	require.NoError(t, os.WriteFile(totals, []byte("video_id,likes,dislikes\njunk,70,0\nvideo-1,30,0\n"), 0o600))
	requireOutput(t, statusOK, "", "import", "--totals", totals, "--database-url", url)
	storagetest.Exec(t, conn, pauseTrigger)

	ops := testcluster.FreeAddr(t)
	serve := strings.Fields("serve --region eu --dev-secret --listen 127.0.0.1:0 --video-ids video-.* --reconcile-rate 0")
	serve = append(serve, "--ops-listen", ops, "--database-url", url)
	node := startNode(t, serve)
	stopLoad := storagetest.Load(t, store, 4, 10*time.Millisecond, storagetest.RandomSets(20, 50))

	// A clear must continue with its token, so that one undo restores all its reactions. Any other command is
	// interrupted too, and starts again from the beginning.
	runWithKill := func(line string) (output string) {
		args := append(strings.Fields(line), "--addr", ops)

		storagetest.Exec(t, conn, "SELECT setval('progress', 1), pg_advisory_lock(1)")
		child := startCommand(t, args...)
		storagetest.UntilBlocking(t, conn)
		node.Kill()
		storagetest.Exec(t, conn, "SELECT pg_advisory_unlock(1)")

		if args[1] == "merge" || args[1] == "undo" {
			require.Equal(t, statusFailed, child.stop())
		}

		node = startNode(t, serve)
		if !child.Running() {
			child = startCommand(t, args...)
		}

		<-child.Done()
		require.NoError(t, child.Err())
		return child.log.String()
	}

	for line, remaining := range map[string]int64{
		"user clear old":        800,
		"clear unmatched --yes": 730,
		"clear prefix bot- --from 2020-01-01T00:00:00Z --until 2100-01-01T00:00:00Z --yes": 800,
	} {
		output := runWithKill(line)
		requireLikes(remaining, "true")

		runWithKill(regexp.MustCompile(`clear undo \w+`).FindString(output))
		requireLikes(1500, "true")
	}

	runWithKill("user merge old new")
	requireLikes(700, "user_id = 'new'")

	runWithKill("video merge junk video-1")
	requireLikes(700+70+30+1, "video_id = 'video-1'")
	requireLikes(1500, "true")

	stopLoad()
	require.Zero(t, storagetest.Number(t, conn, "SELECT count(*) FROM changes WHERE cause IS NOT NULL AND user_id LIKE 'user-%'"))
	require.Zero(t, storagetest.Drift(t, conn))
}
