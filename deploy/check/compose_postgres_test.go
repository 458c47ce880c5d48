//go:build environments

package check

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// loadDefaultCompose runs prepare beside a copy of the default Compose file, adds settings to .env, and returns the project.
func loadDefaultCompose(t *testing.T, settings string) composeProject {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("../compose")))
	prepare, env := filepath.Join(dir, "prepare"), filepath.Join(dir, ".env")
	require.NoError(t, os.RemoveAll(env)) // a developer's own file
	run(t, nil, prepare)
	require.Equal(t, "600\n", string(run(t, nil, "stat", "--format=%a", env)))
	require.NoError(t, os.WriteFile(env, append(readFile(t, env), settings...), 0o600))
	run(t, nil, prepare) // must keep the settings
	return decode[composeProject](t, run(t, nil, "docker-compose", "--project-directory", dir, "config"))[0]
}

// startComposePostgres starts a server, and returns its address.
// Like the postgres image, it sets the superuser's password and then runs the project's SQL.
func startComposePostgres(t *testing.T, project composeProject) string {
	t.Helper()
	server := testcluster.StartPostgres(t, postgres.Options{BinDir: os.Getenv("LIKEWISE_POSTGRES_18_BIN"), Durability: postgres.Volatile})

	script := "ALTER ROLE CURRENT_USER PASSWORD '" + project.Services["postgres"].Environment["POSTGRES_PASSWORD"] + "';" +
		project.Configs["init"].Content + "SELECT rolname FROM pg_authid WHERE rolpassword IS NOT NULL"
	withPassword := run(t, []byte(script), os.Getenv("LIKEWISE_POSTGRES_18_BIN")+"/psql", "-XqAt", server.URL("postgres"))
	require.Equal(t, "likewise_owner\n", string(withPassword), "the node's password must not admit the superuser")

	u, err := url.Parse(server.URL("postgres"))
	require.NoError(t, err)
	return u.Host
}

// R48: the default file's node runs as a process, with the test's addresses in place of the containers' addresses.
func TestComposeNodeServesLikeOnPostgreSQL(t *testing.T) {
	t.Parallel()
	project := loadDefaultCompose(t, "SUBNET=127.0.0.0/8\nLIKEWISE_VISITORS=true\nLIKEWISE_LIMIT_VISITORS=1\n")
	node := project.Services["likewise"]
	database := project.Services["postgres"]
	require.Equal(t, "127.0.0.1", node.Ports[0].HostIP)
	require.Empty(t, database.Ports)
	require.Equal(t, "volume", database.Volumes[0].Type)

	addr := testcluster.FreeAddr(t)
	ops := testcluster.FreeAddr(t)
	addresses := strings.NewReplacer("postgres:5432", startComposePostgres(t, project), "0.0.0.0:8080", addr, "127.0.0.1:8080", addr)
	env := []string{"PATH=" + filepath.Dir(testcluster.Binary(t)) + ":" + os.Getenv("PATH"), "LIKEWISE_ADDR=" + ops, "LIKEWISE_OPS_LISTEN=" + ops}
	for name, value := range node.Environment {
		env = append(env, name+"="+addresses.Replace(value))
	}
	shell := func(script string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", addresses.Replace(script))
		cmd.Env = env
		output, err := cmd.CombinedOutput()
		return string(output), err
	}

	requireRunning := start(t, "env", slices.Concat(env, []string{testcluster.Binary(t)}, node.Command)...)
	wait.Until(t, "the health check passes", func() bool {
		requireRunning()
		_, err := shell(strings.Join(node.Healthcheck.Test[1:], " "))
		return err == nil
	})

	guide := regexp.MustCompile("(?s)```sh\n(TOKEN=.*?)```").FindSubmatch(readFile(t, "../docs/containers.md"))[1]
	output, err := shell(strings.ReplaceAll(string(guide), "docker compose exec -T likewise ", ""))
	require.NoError(t, err, output)
	require.Regexp(t, `"likes": ?"1"`, output)

	output, err = shell(`for client in 192.0.2.1 198.51.100.1 192.0.2.1; do
		curl -s -o /dev/null -w '%{http_code} ' -X POST -H "X-Forwarded-For: $client" http://127.0.0.1:8080/v1/visitors; done`)
	require.NoError(t, err, output)
	require.Equal(t, "200 200 429 ", output, "each client behind the proxy has its own limit")

	// The restore refuses a role that can run programs.
	output, err = shell("cd " + t.TempDir() + "; PATH=" + os.Getenv("LIKEWISE_POSTGRES_18_BIN") + `:$PATH
		pg_dump --format=custom "$LIKEWISE_DATABASE_URL" >backup.dump
		likewise restore backup.dump --yes
		likewise migrate`)
	require.NoError(t, err, output)
}
