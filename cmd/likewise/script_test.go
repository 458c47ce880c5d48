package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/rogpeppe/go-internal/testscript"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// TestScript runs the scripts in testdata. Besides testscript's own commands, a script can use:
//
//	database [-empty] [VARIABLE]  create a database for eu, us and ap, or an empty one; set LIKEWISE_DATABASE_URL or VARIABLE
//	node [FLAG...]                start a single node of eu, which needs an empty database or one for eu alone; set LIKEWISE_ADDR, PUBLIC_ADDR and OPS_ADDR
//	stop-node                     stop the last node; its log becomes stderr
//	sql STATEMENTS                run SQL; the rows become stdout, with "|" between columns
//	status N PROGRAM [ARG...]     like exec, but require exit status N
//	await REGEXP PROGRAM [ARG...] repeat the program until its stdout matches
func TestScript(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:   "testdata",
		Setup: setUpScript,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"database": scriptDatabase, "node": scriptNode, "stop-node": scriptStopNode,
			"sql": scriptSQL, "status": scriptStatus, "await": scriptAwait,
		},
		Condition: func(name string) (bool, error) {
			if name != "cockroach" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return storagetest.OnCockroachDB(), nil
		},
	})
}

// scriptState is what the commands of one script share.
type scriptState struct {
	t    testing.TB
	node *running
}

func stateOf(ts *testscript.TestScript) *scriptState {
	state, _ := ts.Value(scriptState{}).(*scriptState)
	return state
}

// setUpScript puts the test binary on the script's PATH as likewise.
func setUpScript(env *testscript.Env) error {
	t, _ := env.T().(testing.TB)
	env.Values[scriptState{}] = &scriptState{t: t}
	bin := t.TempDir()
	env.Setenv("PATH", bin+string(os.PathListSeparator)+env.Getenv("PATH"))
	env.Setenv(runMainVariable, "1")
	env.Setenv("XDG_RUNTIME_DIR", env.WorkDir) // hides a demo that the developer is running
	self, err := os.Executable()
	return errors.Join(err, os.Symlink(self, filepath.Join(bin, "likewise")))
}

func scriptDatabase(ts *testscript.TestScript, _ bool, args []string) {
	create := storagetest.URL
	if len(args) > 0 && args[0] == "-empty" {
		create, args = storagetest.EmptyURL, args[1:]
	}
	ts.Setenv(cmp.Or(strings.Join(args, ""), "LIKEWISE_DATABASE_URL"), create(stateOf(ts).t))
}

// scriptNode runs the node in the test's process. Of the script's variables, the node gets only the database, the
// schema and the secret. Without LIKEWISE_JWT_SECRET, it uses the development secret.
func scriptNode(ts *testscript.TestScript, _ bool, flags []string) {
	args := []string{
		"serve", "--region", "eu", "--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0",
		"--database-url", ts.Getenv("LIKEWISE_DATABASE_URL"), "--schema", cmp.Or(ts.Getenv("LIKEWISE_SCHEMA"), "likewise"), "--dev-secret",
	}
	if secret := ts.Getenv("LIKEWISE_JWT_SECRET"); secret != "" {
		args[len(args)-1] = "--jwt-secret=" + secret
	}
	state := stateOf(ts)
	state.node = startNode(state.t, slices.Concat(args, flags))
	ts.Setenv("PUBLIC_ADDR", state.node.addr)
	ts.Setenv("OPS_ADDR", state.node.ops)
	ts.Setenv("LIKEWISE_ADDR", state.node.ops) // the operators' port serves all calls
}

func scriptStopNode(ts *testscript.TestScript, _ bool, _ []string) {
	node := stateOf(ts).node
	status := node.stop()
	fmt.Fprint(ts.Stderr(), node.log)
	if status != cli.StatusOK {
		ts.Fatalf("the node ended with exit status %d", status)
	}
}

func scriptSQL(ts *testscript.TestScript, _ bool, args []string) {
	ctx, out := stateOf(ts).t.Context(), ts.Stdout()
	conn, err := pgx.Connect(ctx, ts.Getenv("LIKEWISE_DATABASE_URL"))
	ts.Check(err)
	defer func() { _ = conn.Close(ctx) }()
	results, err := conn.PgConn().Exec(ctx, strings.Join(args, " ")).ReadAll()
	ts.Check(err)
	for _, result := range results {
		for _, row := range result.Rows {
			columns := make([]string, len(row))
			for i, column := range row {
				columns[i] = string(column)
			}
			fmt.Fprintln(out, strings.Join(columns, "|"))
		}
	}
}

func scriptStatus(ts *testscript.TestScript, _ bool, args []string) {
	err, status := ts.Exec(args[1], args[2:]...), 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err, status = nil, exit.ExitCode()
	}
	ts.Check(err)
	if strconv.Itoa(status) != args[0] {
		ts.Fatalf("exit status %d, want %s", status, args[0])
	}
}

func scriptAwait(ts *testscript.TestScript, _ bool, args []string) {
	pattern, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	wait.Until(stateOf(ts).t, strings.Join(args, " "), func() bool {
		_ = ts.Exec(args[1], args[2:]...) // only the output matters
		return pattern.MatchString(ts.ReadFile("stdout"))
	})
}
