package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeCockroach is a program that notes its arguments, and answers once it was
// told to make a cluster. It shows nothing about CockroachDB.
const fakeCockroach = `#!/bin/bash
cd "$(dirname "$0")"
printf '%s\n' "$*" >>calls
case $1 in
init) touch founded ;;
sql)
  [[ -e founded ]] || exit 1
  case "$*" in *REGIONS*) printf 'count\n3\n' ;; esac
  ;;
esac
`

// Compose and Kubernetes run one script, with arguments of their own.
func TestTheScriptMakesAClusterAndADatabase(t *testing.T) {
	t.Parallel()
	args := project(t).Services["init"].Entrypoint[2:]
	require.Equal(t, []string{"--insecure", "--host=roach-eu-1"}, []string(args))
	for _, job := range build(t, "prepare").jobs {
		if job.Name == "cockroachdb-init" {
			args = append(args, job.Spec.Template.Spec.Containers[0].Args...)
		}
	}
	require.Contains(t, args, "--host=cockroachdb-0.cockroachdb")

	dir := t.TempDir()
	fake := filepath.Join(dir, "cockroach")
	require.NoError(t, os.WriteFile(fake, []byte(fakeCockroach), 0o700))
	cmd := exec.CommandContext(t.Context(), "../k8s/prepare/cockroach-init.sh", "--insecure", "--host=here")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "COCKROACH_BINARY=" + fake}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	calls, err := os.ReadFile(filepath.Join(dir, "calls"))
	require.NoError(t, err)
	const sql = "sql --insecure --host=here --format=csv --execute "
	require.Equal(t, []string{
		sql + "SELECT 1",
		"init --insecure --host=here",
		sql + "SELECT 1",
		sql + "SELECT count(*) FROM [SHOW REGIONS FROM CLUSTER]",
		sql + "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048",
		sql + "CREATE DATABASE IF NOT EXISTS likewise",
	}, strings.Split(strings.TrimSpace(string(calls)), "\n"))
}
