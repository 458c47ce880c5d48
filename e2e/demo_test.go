package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

// sandbox is where one demo runs. Whatever the demo and its children leave
// behind is in its folders, and every process of theirs names one of them.
type sandbox struct {
	dir string // of temporary files
	run string // of the file by which other commands find the demo
	cwd string
}

func newSandbox(t *testing.T) sandbox {
	t.Helper()
	root := t.TempDir()
	// PostgreSQL may run as another account, which must get in.
	require.NoError(t, os.Chmod(filepath.Dir(root), 0o755))
	s := sandbox{dir: filepath.Join(root, "tmp"), run: filepath.Join(root, "run"), cwd: filepath.Join(root, "cwd")}
	for _, dir := range []string{s.dir, s.run, s.cwd} {
		require.NoError(t, os.Mkdir(dir, 0o755))
	}
	return s
}

// command prepares a command of the shipped binary in the sandbox.
func (s sandbox) command(ctx context.Context, t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	if dir := os.Getenv("LIKEWISE_POSTGRES_BIN"); dir != "" && args[0] == "demo" && !slices.Contains(args, "--postgres-url") {
		args = append(args, "--postgres-bin", dir)
	}
	cmd := exec.CommandContext(ctx, binary(t), args...)
	cmd.Dir = s.cwd
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "LIKEWISE_") || strings.HasPrefix(v, "LIKEWISE_POSTGRES_URL=") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.Env = append(cmd.Env, "TMPDIR="+s.dir, "XDG_RUNTIME_DIR="+s.run)
	return cmd
}

// likewise runs a command to its end, and returns what it printed and its exit
// status.
func (s sandbox) likewise(t *testing.T, args ...string) (string, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := s.command(ctx, t, args...).CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(out), exit.ExitCode()
	}
	require.NoError(t, err)
	return string(out), 0
}

// requireEmpty fails the test if a file or a process is left.
func (s sandbox) requireEmpty(t *testing.T) {
	t.Helper()
	var files []string
	for _, dir := range []string{s.dir, s.run, s.cwd} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if path != dir {
				files = append(files, path)
			}
			return err
		}))
	}
	require.Empty(t, files, "files were left behind")
	require.Empty(t, processesNaming(t, filepath.Dir(s.dir)), "processes were left behind")
}

func TestHeadlessDemo(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it is the demo on PostgreSQL")
	s := newSandbox(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := s.command(ctx, t, "demo", "--headless", "--duration", "5s", "--json", "-")
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, err := cmd.Output()
	require.NoError(t, err, progress.String())

	var result struct {
		Database                  string `json:"database"`
		Regions, Nodes            int
		Acknowledged, Unchanged   int
		Repairs                   int
		Forwarded, Drift, Lost    int
		BlindCounterOffBy         int `json:"blind_counter_off_by"`
		ReadThenWriteCounterOffBy int `json:"read_then_write_off_by"`
		VideosChecked             int `json:"videos_checked"`
		Freshness                 map[string]struct {
			SameRegion   float64 `json:"same_region"`
			OtherRegions float64 `json:"other_regions"`
		} `json:"freshness_p99_ms"`
		Sources map[string]struct{ Follower, Writer int } `json:"counts_sources"`
	}
	require.NoError(t, json.Unmarshal(out, &result), string(out))
	t.Logf("%s", out)
	require.Contains(t, result.Database, "PostgreSQL")
	require.Equal(t, 3, result.Regions)
	require.Equal(t, 6, result.Nodes)
	require.Zero(t, result.Drift)
	require.Zero(t, result.Repairs)
	require.Zero(t, result.Lost)
	require.Positive(t, result.Acknowledged)
	require.Positive(t, result.Unchanged)
	require.Positive(t, result.Forwarded)
	require.Positive(t, result.VideosChecked)
	require.Positive(t, result.BlindCounterOffBy)
	require.Positive(t, result.ReadThenWriteCounterOffBy)
	require.Len(t, result.Freshness, 3)
	for region, fresh := range result.Freshness { // how fresh is up to what else the machine does
		require.Positive(t, fresh.SameRegion, region)
		require.Positive(t, fresh.OtherRegions, region)
	}
	require.Zero(t, result.Sources["eu"].Follower, "it has the primary")
	require.Positive(t, result.Sources["us"].Follower, "it has a standby")
	require.Positive(t, result.Sources["ap"].Follower, "it has a standby")
	s.requireEmpty(t)
}

// A person starts the demo, looks around with the other commands, and ends it
// with Ctrl-C. In between somebody tampers with a count, which verify must see.
func TestDemoForPeople(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it is the demo on PostgreSQL")
	s := newSandbox(t)
	demo := s.startDemo(t, "--rate", "20")
	url := s.demoDatabase(t)

	out, status := s.likewise(t, "set", "cat", "LIKE", "--as", "alice", "--region", "us")
	require.Zero(t, status, out)
	out, status = s.likewise(t, "get", "cat", "--as", "alice", "--region", "ap")
	require.Zero(t, status, out)
	require.Contains(t, out, "LIKE")
	out, status = s.likewise(t, "counts", "cat")
	require.Zero(t, status, out)
	require.Contains(t, out, "1 like, 0 dislikes")
	out, status = s.likewise(t, "verify", "cat")
	require.Zero(t, status, out)
	require.Contains(t, out, "equal")
	out, status = s.likewise(t, "verify", "--all")
	require.Zero(t, status, out)
	require.Contains(t, out, " 0 differ")

	conn := storagetest.Conn(t, url)
	jobtest.Exec(t, conn, `ALTER TABLE audits ADD CHECK (actor LIKE 'administrator %'); -- or a node could repair it first
		UPDATE counter_shards SET likes = likes + 1, rev = rev + 1 WHERE video_id = 'cat'`)
	out, status = s.likewise(t, "verify", "--all")
	require.Equal(t, 1, status, out)
	require.Contains(t, out, "cat in eu-1")
	require.Contains(t, out, "DIFFERS")
	out, status = s.likewise(t, "reconcile", "--slots", "0-255", "--dry-run")
	require.Equal(t, 1, status, out)
	require.Contains(t, out, `"cat": wrong, likes 2 → 1`)
	out, status = s.likewise(t, "reconcile", "--all")
	require.Zero(t, status, out)
	out, _ = s.likewise(t, "audits", "cat")
	require.Regexp(t, "cat .* 2 → 1 .* administrator", out)
	out, status = s.likewise(t, "verify", "--all")
	require.Zero(t, status, out)

	require.NoError(t, conn.Close(t.Context()))
	demo.stop(t)
	s.requireEmpty(t)
	_, err := pgx.Connect(t.Context(), url)
	require.Error(t, err, "the demo's database is still there")
}

func TestDemoRestartsKilledNodeUnderTraffic(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	demo := s.startDemo(t, "--rate", "20", "--regions", "eu")
	for i, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		demo.signalNode(t, signal)
		eventually(t, "the node serves again", func() bool { return strings.Count(demo.output.String(), "serves again") > i })
		out, status := s.likewise(t, "counts", "cat")
		require.Zero(t, status, out)
	}
	demo.signalNode(t, syscall.SIGKILL)
	eventually(t, "the third restart begins", func() bool { return strings.Count(demo.output.String(), "eu-1 was stopped; restarting") == 3 })
	demo.stop(t)
	s.requireEmpty(t)
}

func TestDemoEndsWhenNodeFailsByItself(t *testing.T) {
	t.Parallel()
	demo := newSandbox(t).startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	demo.signalNode(t, syscall.SIGQUIT) // Go exits with status 2, as after a panic
	require.Error(t, demo.wait())
	require.Contains(t, demo.output.String(), "node eu-1 failed")
}

// runningDemo is a process of "likewise demo".
type runningDemo struct {
	process *os.Process
	output  *transcript
	wait    func() error
}

// startDemo starts a demo on the tests' database server, and waits for its welcome text.
func (s sandbox) startDemo(t *testing.T, flags ...string) runningDemo {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	cmd := s.command(ctx, t, append([]string{"demo", "--port", "0", "--postgres-url", server(t).URL("postgres")}, flags...)...)
	output := &transcript{}
	cmd.Stdout, cmd.Stderr = output, output
	require.NoError(t, cmd.Start())
	demo := runningDemo{cmd.Process, output, sync.OnceValue(cmd.Wait)}
	t.Cleanup(func() {
		if err := demo.wait(); t.Failed() {
			t.Log(err, output)
		}
	})
	eventually(t, "the demo prints its welcome", func() bool { return strings.Contains(output.String(), "Ctrl-C stops everything") })
	return demo
}

// printed returns the first group of the pattern's last match in the demo's output.
func (d runningDemo) printed(t *testing.T, pattern string) string {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(d.output.String(), -1)
	require.NotEmpty(t, matches, pattern)
	return matches[len(matches)-1][1]
}

// signalNode sends a signal to the node eu-1.
func (d runningDemo) signalNode(t *testing.T, signal syscall.Signal) {
	t.Helper()
	pid, err := strconv.Atoi(d.printed(t, `eu-1 \(pid (\d+)\)`))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, signal))
}

// stop sends Ctrl-C and requires that the final check passes.
func (d runningDemo) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, d.process.Signal(os.Interrupt))
	require.NoError(t, d.wait())
	require.Contains(t, d.output.String(), "What happened")
	require.NotContains(t, d.output.String(), "WRONG")
}

// demoDatabase returns the address of the running demo's database.
func (s sandbox) demoDatabase(t *testing.T) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(s.run, "likewise-demo.json"))
	require.NoError(t, err)
	var state struct {
		DatabaseURL string `json:"database_url"`
	}
	require.NoError(t, json.Unmarshal(raw, &state))
	return state.DatabaseURL
}

// transcript is what a process has printed so far.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}
