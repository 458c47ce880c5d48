package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// R53
func TestWriteFailureLastsUntilAProbeSucceeds(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it creates a deferred trigger")
	url := storagetest.URL(t)
	store := storagetest.Open(t, url)
	conn := storagetest.Conn(t, url)
	failing := func() time.Duration {
		lasted, _ := store.WriteFailure()
		return lasted
	}

	// The sequence counts the inserted rows, even after a rollback. The trigger rejects cat, and each row that matches a pattern.
	storagetest.Exec(t, conn, `CREATE SEQUENCE inserts; CREATE TABLE rejected AS SELECT '' AS pattern;
		CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM nextval('inserts');
			IF NEW.video_id = 'cat' THEN RAISE check_violation; END IF;
			IF NEW.video_id LIKE (TABLE rejected) THEN RAISE disk_full; END IF;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER reject AFTER INSERT ON changes INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION reject()`)

	_, _ = store.Set(t.Context(), set("cat", "ann", storage.Like))
	storage.Sleep(t.Context(), 2500*time.Millisecond) // lets the fault last for two probe intervals
	require.Zero(t, failing(), "only one client's write fails")
	require.LessOrEqual(t, storagetest.Number(t, conn, "SELECT last_value FROM inserts"), int64(1+32), "a successful probe is the last")

	storagetest.Exec(t, conn, "UPDATE rejected SET pattern = '%'")
	_, _ = store.Set(t.Context(), set("cat", "ann", storage.Like))
	wait.Until(t, "a probe fails", func() bool { return failing() > 0 })

	storagetest.Write(t, store, "cat", "ann", storage.None)
	_, err := store.WriteFailure()
	require.ErrorContains(t, err, "disk_full", "a commit without changes is no recovery")

	alter := "ALTER DATABASE " + conn.Config().Database
	storagetest.Exec(t, conn, alter+" SET default_transaction_read_only = on")
	store.DB.Writes.Reset()
	wait.Until(t, "a probe gets a read-only session", func() bool {
		_, err := store.WriteFailure()
		return sqldb.SQLState(err) == "25006"
	})

	storagetest.Exec(t, conn, alter+" RESET ALL; DELETE FROM rejected")
	wait.Until(t, "a probe succeeds", func() bool { return failing() == 0 })
	require.Zero(t, storagetest.Number(t, conn, "SELECT count(*) FROM reactions"))

	storagetest.Exec(t, conn, "ALTER TABLE reactions ADD CHECK (video_id = 'dog')")
	_, _ = store.Set(t.Context(), set("cat", "ann", storage.Like))
	storage.Sleep(t.Context(), 2500*time.Millisecond) // lets the fault last for two probe intervals
	require.Zero(t, failing(), "the constraint refuses only some ids")
}
