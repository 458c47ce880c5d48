//go:build environments

package environments

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/storage/storagetest"
)

// shell runs a guide's commands in one folder. A later entry of env replaces an earlier one.
type shell struct {
	dir string
	env []string
}

// newShell returns a shell with likewise and the client programs of a PostgreSQL server on its PATH.
func newShell(t *testing.T, serverURL string, env ...string) *shell {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.Symlink(testcluster.Binary(t), filepath.Join(dir, "likewise")))
	return &shell{dir, append(env, "PATH="+dir+":"+queryValue[string](t, serverURL, "SELECT setting FROM pg_config WHERE name = 'BINDIR'"))}
}

func (s *shell) try(t *testing.T, script string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.WaitDelay, cmd.Env = s.dir, time.Second, s.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *shell) run(t *testing.T, script string) string {
	t.Helper()
	out, err := s.try(t, script)
	require.NoError(t, err, "%s%s", script, out)
	return out
}

// guideBlocks returns the shell blocks of a page in deploy/docs.
func guideBlocks(t *testing.T, page string) (blocks []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(readFile(t, "../../deploy/docs/"+page), -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// R58: the commands of backup.md restore a database with least rights, whose schema also holds a site's table.
func TestBackupGuideRestoresOnSameAndNewServer(t *testing.T) {
	t.Parallel()
	majors := []string{"12", "15", "18"}
	if testing.Short() {
		majors = majors[2:]
	}
	for _, major := range majors {
		t.Run(major, func(t *testing.T) {
			t.Parallel()
			runBackupGuide(t, postgresBin(t, major))
		})
	}
}

func runBackupGuide(t *testing.T, binDir string) {
	t.Helper()
	blocks := guideBlocks(t, "backup.md")
	backUp, onSameServer, onNewServer, finish := blocks[0], blocks[1], blocks[2], blocks[3]
	server := startPostgres(t, binDir)
	sh := newShell(t, server.URL(databaseName), "OWNER_PASSWORD=likewise_owner", "SERVER_URL="+server.URL(databaseName))
	serve := func(admin string) node {
		storagetest.Exec(t, storagetest.Conn(t, admin), "ALTER ROLE likewise_write PASSWORD 'likewise_write'")
		writer := withUser(t, admin, "likewise_write")
		n := startNode(t, cluster.Config{DatabaseURL: admin, DatabaseURLOf: func(string) string { return writer }})
		sh.env = append(sh.env, "ADMIN_URL="+admin, "LIKEWISE_DATABASE_URL="+writer, "LIKEWISE_ADDR="+n.Addr())
		require.NotRegexp(t, "REVOKE|could not check", n.log(t), "the guide's roles are not foreign")
		return n
	}
	requireRestored := func(n node, admin string) {
		require.Contains(t, sh.run(t, finish), "2 videos checked, 0 differ")
		require.Equal(t, 2, queryValue[int](t, admin, "SELECT sum(likes) FROM likewise.counter_shards"))
		require.True(t, queryValue[bool](t, admin, "SELECT updated_at > now() - INTERVAL '1 day' FROM likewise.videos WHERE state = 3"), "the clean-up must wait")
		require.NoError(t, n.set(t.Context(), dislike))
	}

	superuser := server.URL("likewise")
	admin := withUser(t, superuser, "old_owner")
	sh.run(t, `psql "$SERVER_URL" -c "CREATE USER old_owner CREATEROLE PASSWORD 'old_owner'" -c "CREATE DATABASE likewise OWNER old_owner"
		psql "$SERVER_URL" -c "ALTER ROLE old_owner SET search_path = likewise"
		likewise migrate --regions eu --roles --database-url "`+admin+`"`)
	n, conn := serve(admin), storagetest.Conn(t, admin)
	require.NoError(t, n.set(t.Context(), like))
	sh.run(t, `printf 'user_id,video_id\nbob,dog\nzoe,dog\n' | likewise import -`)
	n.setVideoState(t, "dog", "delete")
	storagetest.Exec(t, conn, `UPDATE videos SET updated_at = now() - INTERVAL '6 days';
		CREATE USER app; CREATE TABLE posts AS SELECT 'cat' AS id; CREATE TABLE "videos old" (id TEXT PRIMARY KEY)`)
	sh.run(t, backUp+"likewise user erase zoe >nodes.log")
	n.setVideoState(t, "dog", "enable")
	require.NoError(t, n.set(t.Context(), dislike))
	requireUnsafeRolesRefused(t, sh, superuser)
	requireRestoreRefusals(t, sh, admin)

	// After the backup, the site changes its data and rights, an operator drops a table, and a newer release migrates.
	storagetest.Exec(t, conn, `INSERT INTO posts VALUES ('dog'); GRANT SELECT ON video_counts TO app;
		ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app; DROP TABLE topology;
		CREATE TABLE newer (); CREATE INDEX newer_index ON changes (user_id); INSERT INTO likewise_versions VALUES (999, 1, '')`)
	onSameServer = strings.ReplaceAll(onSameServer, "likewise_owner", "old_owner")
	require.Regexp(t, "(?s)does not know.*likewise.newer_index.*a newer release had migrated.*user merge", sh.run(t, onSameServer))
	requireRestored(n, admin)
	sh.run(t, `psql "$SERVER_URL" -c "ALTER ROLE old_owner NOCREATEROLE; CREATE USER deputy PASSWORD 'deputy' IN ROLE old_owner"
		likewise restore likewise.dump --yes --database-url "`+withUser(t, admin, "deputy")+`"`)
	require.Equal(t, 2, queryValue[int](t, admin, "SELECT count(*) FROM posts"))
	require.Equal(t, "old_owner", queryValue[string](t, admin, "SELECT tableowner FROM pg_tables WHERE tablename = 'reactions'"))
	require.True(t, queryValue[bool](t, admin, "SELECT has_table_privilege('app', 'video_counts', 'SELECT')"))
	require.False(t, queryValue[bool](t, admin, "SELECT has_table_privilege('app', 'reactions', 'SELECT')"))

	server = startPostgres(t, binDir)
	admin = withUser(t, server.URL("likewise"), "likewise_owner")
	storagetest.Exec(t, storagetest.Conn(t, server.URL(databaseName)), "CREATE USER manager CREATEROLE CREATEDB PASSWORD 'manager'")
	sh.env = append(sh.env, "SERVER_URL="+withUser(t, server.URL(databaseName), "manager"), "ADMIN_URL="+admin)
	sh.run(t, onNewServer)
	requireRestored(serve(admin), admin)

	storagetest.Exec(t, storagetest.Conn(t, admin), "BEGIN; LOCK likewise.reactions, likewise.audits IN ROW EXCLUSIVE MODE") // migrate must not wait for a writer
	sh.run(t, `likewise migrate --regions eu --database-url "$ADMIN_URL"`)
	require.Contains(t, sh.run(t, `psql "$SERVER_URL" -c "CREATE DATABASE likewise_owner OWNER likewise_owner"
		likewise migrate --regions eu --roles --database-url "${ADMIN_URL%/*}"`), "likewise_likewise_owner_write", "a URL without a database")
	sh.run(t, `likewise migrate --regions eu --roles --schema second --database-url "$ADMIN_URL"`)
	require.False(t, queryValue[bool](t, admin, "SELECT has_table_privilege('likewise_write', 'second.reactions', 'INSERT')"))
}

// requireUnsafeRolesRefused requires that the restore refuses each role that could run programs. Every session starts
// in the owner's role, from which RESET ROLE or SET ROLE leads to the unsafe role. The owner loses CREATEROLE.
func requireUnsafeRolesRefused(t *testing.T, sh *shell, superuser string) {
	t.Helper()
	conn := storagetest.Conn(t, superuser)
	storagetest.Exec(t, conn, `ALTER ROLE old_owner NOCREATEROLE; CREATE ROLE creator CREATEROLE;
		CREATE ROLE exporter; GRANT EXECUTE ON FUNCTION lo_export TO exporter`)

	unsafe := []string{
		"SUPERUSER", "NOINHERIT IN ROLE likewise", "IN ROLE exporter",
		"NOINHERIT IN ROLE pg_execute_server_program", "IN ROLE pg_write_server_files", "IN ROLE pg_read_server_files",
	}
	if queryValue[bool](t, superuser, "SELECT current_setting('server_version_num')::INT < 160000") {
		unsafe = append(unsafe, "CREATEROLE", "IN ROLE creator")
	}

	for _, rights := range unsafe {
		storagetest.Exec(t, conn, "CREATE USER unsafe PASSWORD 'unsafe' "+rights+
			"; GRANT old_owner TO unsafe; ALTER ROLE unsafe SET role = old_owner")
		out := sh.run(t, `! likewise restore likewise.dump --yes --database-url "`+withUser(t, superuser, "unsafe")+`"`)
		require.Contains(t, out, "could let a backup run programs", rights)
		storagetest.Exec(t, conn, "DROP USER unsafe")
	}
}

// requireRestoreRefusals requires that each impossible restore names its cause, and leaves the tables as they are.
func requireRestoreRefusals(t *testing.T, sh *shell, admin string) {
	t.Helper()
	const (
		restore = `likewise restore --database-url "$ADMIN_URL" `
		dump    = `pg_dump --format custom --file bad.dump "$ADMIN_URL" `
		tableID = "SELECT 'reactions'::REGCLASS::INT8"
	)
	backup := readFile(t, filepath.Join(sh.dir, "likewise.dump"))
	writeFile(t, sh.dir, "short.dump", backup[:len(backup)-100])

	// edited writes a backup with an attack in place of a statement, and returns the command that restores this backup.
	// The archive stores the statement's length, so spaces fill the rest.
	edited := func(file, attack string) string {
		statement := regexp.MustCompile(`CREATE TABLE likewise.reactions [^;]+`).FindString(backup)
		writeFile(t, sh.dir, file, strings.Replace(backup, statement, fmt.Sprintf("%-*s", len(statement), attack), 1))
		return restore + "--yes " + file
	}

	conn, before := storagetest.Conn(t, admin), queryValue[int](t, admin, tableID)
	for _, c := range []struct{ prepare, script, want, undo string }{
		{script: restore + "likewise.dump", want: "add --yes"},
		{script: edited("shell.dump", `\! echo >attacked`), want: "echo.*unexpected statement"},
		{script: edited("inline.dump", `SET jit = off \! echo >attacked`), want: "syntax error"},
		{script: edited("role.dump", "RESET ROLE"), want: "RESET ROLE.*unexpected statement"},
		{script: edited("program.dump", "COPY likewise.posts (id) FROM PROGRAM 'id'"), want: "PROGRAM.*unexpected statement"},
		{script: edited("commit.dump", "SET jit = off; COMMIT"), want: "multiple commands"},
		{script: restore + "--yes short.dump", want: "read the backup: .*end of file"},
		{script: restore + "--yes likewise.dump --schema other", want: "lacks the table other.reactions"},
		{script: dump + "--exclude-table-data changes; " + restore + "--yes bad.dump", want: "lacks the table likewise.changes or its rows"},
		{script: dump + "--exclude-table erasure_key; " + restore + "--yes bad.dump", want: "lacks erasure_key"},
		{script: dump + "--section pre-data --section data; " + restore + "--yes bad.dump", want: "lacks the primary key"},
		{
			prepare: "DROP INDEX audits_by_time; CREATE TABLE audits_by_time ()", undo: "DROP TABLE audits_by_time",
			script: restore + "--yes likewise.dump", want: `"audits_by_time" already exists`,
		},
		{
			prepare: "INSERT INTO likewise_versions VALUES (999, 1, '')", undo: "DELETE FROM likewise_versions WHERE version = 999",
			script: dump + "; " + restore + "--yes bad.dump", want: "does not have schema version",
		},
		{
			prepare: "UPDATE likewise_versions SET schema_hash = reverse(schema_hash)",
			undo:    "UPDATE likewise_versions SET schema_hash = reverse(schema_hash)",
			script:  dump + "; " + restore + "--yes bad.dump", want: "other table definitions",
		},
		{
			prepare: "ALTER TABLE audits RENAME cause TO other", undo: "ALTER TABLE audits RENAME other TO cause",
			script: restore + "--yes likewise.dump", want: `"audits" does not belong to Likewise`,
		},
		{
			prepare: `CREATE SCHEMA site; CREATE VIEW site.top AS TABLE video_counts; CREATE MATERIALIZED VIEW site.most AS TABLE video_counts;
				CREATE TABLE site.notes (id TEXT REFERENCES videos); CREATE INDEX by_state ON videos (state);
				CREATE TRIGGER skip BEFORE UPDATE ON audits FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
			undo:   "DROP SCHEMA site CASCADE; DROP INDEX by_state; DROP TRIGGER skip ON audits",
			script: restore + "--yes likewise.dump",
			want:   "Likewise: constraint notes_id_fkey on table site.notes, index likewise.by_state, materialized view site.most, trigger skip on table likewise.audits, view site.top;",
		},
	} {
		storagetest.Exec(t, conn, c.prepare)
		out, err := sh.try(t, c.script)
		require.Error(t, err, c.script)
		require.Regexp(t, c.want, out)
		require.Equal(t, before, queryValue[int](t, admin, tableID), c.script)
		storagetest.Exec(t, conn, c.undo)
	}
	require.NoFileExists(t, filepath.Join(sh.dir, "attacked"))
}
