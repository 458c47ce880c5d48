//go:build environments

package environments

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/regions"
	"likewise/storage/storagetest"
)

// sandbox is the path of a folder that serves as one demo's working directory and TMPDIR. Tests use the path to find
// the files and processes that the demo left behind.
type sandbox string

func (s sandbox) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), args...)
	cmd.Dir = string(s)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LIKEWISE_") })
	cmd.Env = append(cmd.Env, "TMPDIR="+cmd.Dir, "XDG_RUNTIME_DIR="+cmd.Dir)
	return cmd
}

// likewise runs a command that must succeed, and returns the command's output.
func (s sandbox) likewise(t *testing.T, args ...string) string {
	t.Helper()
	cmd := s.command(t, args...)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}

// requireEmpty fails the test if the demo has left a file or a process behind.
func (s sandbox) requireEmpty(t *testing.T) {
	t.Helper()
	files, err := os.ReadDir(string(s))
	require.NoError(t, err)
	require.Empty(t, files, "the demo left files behind")
	pids, err := process.All()
	require.NoError(t, err)
	require.Contains(t, pids, os.Getpid(), "this test needs /proc")
	for _, pid := range pids {
		// Ignore errors: these files are unreadable if the process has ended or belongs to another account.
		args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if strings.Contains(string(args)+string(env), string(s)) {
			t.Errorf("the demo left a process behind: %q", args)
		}
	}
}

// demo is a running "likewise demo".
type demo struct {
	daemon
	sandbox
}

func launchDemo(t *testing.T, flags ...string) demo {
	t.Helper()
	s := sandbox(publicTempDir(t))
	cmd := s.command(t, append([]string{"demo", "--port", "0"}, flags...)...)
	return demo{startDaemon(t, process.Spec{Path: cmd.Path, Args: cmd.Args[1:], Env: cmd.Env, Dir: cmd.Dir}), s}
}

// startDemo starts a demo on the tests' database server, and waits for its welcome text.
func startDemo(t *testing.T, flags ...string) demo {
	t.Helper()
	d := launchDemo(t, append(flags, "--postgres-url", storagetest.EmptyURL(t))...)
	d.awaitOutput(t, "Ctrl-C stops everything", 1)
	return d
}

// databaseURL waits until the demo has written its state file, and returns the database URL from that file. Other
// likewise commands read the same file to find the demo.
func (d demo) databaseURL(t *testing.T) string {
	t.Helper()
	var state struct {
		DatabaseURL string `json:"database_url"`
	}
	d.await(t, "the demo writes its state file", func() bool {
		text, err := os.ReadFile(filepath.Join(string(d.sandbox), "likewise-demo.json"))
		return err == nil && json.Unmarshal(text, &state) == nil
	})
	return state.DatabaseURL
}

func (d demo) awaitOutput(t *testing.T, text string, times int) {
	t.Helper()
	d.await(t, "the demo prints "+text, func() bool { return strings.Count(d.output(t), text) >= times })
}

// printed finds the last match of a regular expression in the demo's output, and returns its first capture group.
func (d demo) printed(t *testing.T, pattern string) string {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(d.output(t), -1)
	require.NotEmpty(t, matches, pattern)
	return matches[len(matches)-1][1]
}

// signalNode sends a signal to the node eu-1.
func (d demo) signalNode(t *testing.T, signal syscall.Signal) {
	t.Helper()
	pid, err := strconv.Atoi(d.printed(t, `eu-1 \(pid (\d+)\)`))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, signal))
}

// interrupt sends Ctrl-C to the demo and waits for it to exit. The demo must report no wrong count, and must leave no
// file or process behind.
func (d demo) interrupt(t *testing.T) {
	t.Helper()
	require.NoError(t, d.Signal(os.Interrupt))
	<-d.Done()
	require.NoError(t, d.Err())
	require.Regexp(t, `Results of|"drift": 0`, d.output(t))
	require.NotContains(t, d.output(t), "WRONG")
	d.requireEmpty(t)
}

// "likewise demo --headless", running its own PostgreSQL primary and standbys, must report no lost write and no wrong
// count. The test stops the demo once there has been enough traffic to compute every statistic in the report.
func TestDemoHeadlessReportsCorrectCounts(t *testing.T) {
	flags := []string{"--headless", "--duration", "1h", "--clients", "16", "--json"}
	if dir := os.Getenv("LIKEWISE_POSTGRES_BIN"); dir != "" {
		flags = append(flags, "--postgres-bin", dir)
	}
	d := launchDemo(t, flags...)
	conn := storagetest.Conn(t, d.databaseURL(t))
	d.await(t, "the clients have made 1,000 changes, and each region's freshness probe four", func() bool {
		return column[bool](t, conn, `SELECT (SELECT count(*) FROM changes) >= 1000 AND count(*) = 3
			FROM (SELECT FROM changes WHERE video_id LIKE 'fresh-%' GROUP BY video_id HAVING count(*) >= 4) AS probes`)[0]
	})
	d.interrupt(t)
	output := []byte(d.printed(t, `(?ms)^(\{$.*^\})$`))
	t.Logf("%s", output)

	var report map[string]any
	require.NoError(t, json.Unmarshal(output, &report))
	require.Contains(t, report["database"], "PostgreSQL")
	require.Subset(t, report, map[string]any{"regions": 3.0, "nodes": 6.0, "drift": 0.0, "repairs": 0.0, "lost": 0.0})
	for _, field := range []string{"acknowledged", "unchanged", "forwarded", "videos_checked", "blind_counter_off_by", "read_then_write_off_by"} {
		require.Positive(t, report[field], field)
	}
	var byRegion struct {
		Freshness map[string]map[string]float64 `json:"freshness_p99_ms"`
		Sources   map[string]map[string]int     `json:"counts_sources"`
	}
	require.NoError(t, json.Unmarshal(output, &byRegion))
	for region, hasStandby := range map[string]bool{"eu": false, "us": true, "ap": true} {
		require.Positive(t, byRegion.Freshness[region]["same_region"], region)
		require.Positive(t, byRegion.Freshness[region]["other_regions"], region)
		require.Equal(t, hasStandby, byRegion.Sources[region]["follower"] > 0, "%s reads from a standby", region)
	}
}

func TestDemoStopsAfterDurationAndPrintsOnlyJSON(t *testing.T) {
	t.Parallel()
	s := sandbox(publicTempDir(t))
	output, err := s.command(t, "demo", "--headless", "--duration", "1s", "--rate", "20", "--json",
		"--port", "0", "--regions", "eu", "--nodes", "1", "--postgres-url", storagetest.EmptyURL(t)).Output()
	require.NoError(t, err)
	require.True(t, json.Valid(output), "%s", output)
	s.requireEmpty(t)
}

// R61
func TestDemoGivesVisitorTokensOnlyToLoopbackOrigins(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "20", "--regions", "eu", "--nodes", "1")
	url := d.printed(t, `serves at (http://[^,]+),`) + "/v1/visitors"
	require.Contains(t, run(t, "curl", "-s", "-X", "POST", "-H", "Origin: http://localhost:5173", url), `{"token":`)
	require.Contains(t, run(t, "curl", "-s", "-X", "POST", "-H", "Origin: https://evil.example", url), "not in --cors-origins")
	d.interrupt(t)
}

// Client and admin commands must find a running demo without connection flags.
func TestDemoWorksWithClientAndAdminCommands(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "20")
	d.likewise(t, "set", "cat", "LIKE", "--user", "alice", "--region", "us")
	require.Contains(t, d.likewise(t, "get", "cat", "--user", "alice", "--region", "ap"), "LIKE")
	require.Contains(t, d.likewise(t, "counts", "cat"), "1 like, 0 dislikes")
	require.Contains(t, d.likewise(t, "verify", "cat"), "equal")
	require.Contains(t, d.likewise(t, "verify", "--all"), " 0 differ")

	databaseURL := d.databaseURL(t)
	d.interrupt(t)
	_, err := pgx.Connect(t.Context(), databaseURL)
	require.Error(t, err, "the demo did not drop its database")
}

func TestDemoRestartsKilledNodeUnderTraffic(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "20", "--regions", "eu")
	for i, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		d.signalNode(t, signal)
		d.awaitOutput(t, "serves again", i+1)
		d.likewise(t, "counts", "cat")
	}
	d.signalNode(t, syscall.SIGKILL)
	d.awaitOutput(t, "eu-1 was stopped; restarting", 3)
	d.interrupt(t) // during the restart
}

func TestDemoExitsWhenNodeCrashes(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	d.signalNode(t, syscall.SIGQUIT) // Go exits with status 2, as after a panic
	<-d.Done()
	require.Error(t, d.Err())
	require.Contains(t, d.output(t), "node eu-1 failed")
}

func TestDemoPrintsWorkingExamplesAndServesPageWithValidToken(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	replies := run(t, "sh", "-ec", d.printed(t, `(TOKEN=.*\n(?:curl .*\n)+)`))
	require.Regexp(t, `"changed": *true.*\n+.*"reaction": *"LIKE".*\n+.*"likes": *"1"`, replies)

	url := d.printed(t, `Open (\S+) in a browser`)
	resp, page := send(t, http.MethodGet, url, "")
	require.Contains(t, resp.Header.Get("Content-Type"), "text/html")
	match := regexp.MustCompile(` token="(.+?)"`).FindStringSubmatch(page)
	require.NotNil(t, match, page)
	d.likewise(t, "set", "cat", "LIKE", "--addr", url, "--token", match[1])
	d.likewise(t, "video", "list", "--addr", d.printed(t, `(\S+)/console/`), "--token", d.printed(t, `#token=(\S+)`))
	d.interrupt(t)
}

// Only "likewise demo" may enable the demo page and the response header regions.HopHeader.
// "likewise serve" must keep both off, even with --dev-secret.
func TestDevSecretAloneEnablesNoDemoFeatures(t *testing.T) {
	t.Parallel()
	n := startNode(t, cluster.Config{Args: []string{"--dev-secret"}, Env: []string{"LIKEWISE_JWT_SECRET="}})
	resp, _ := send(t, http.MethodGet, "http://"+n.Addr(), "")
	require.Equal(t, http.StatusNotFound, resp.StatusCode)

	bearer := n.cluster.Command(t, "token", "--dev-secret", "--user", "ann")
	resp, body := send(t, http.MethodDelete, "http://"+n.Addr()+"/v1/videos/cat/reaction", bearer)
	require.Equal(t, http.StatusOK, resp.StatusCode, body)
	require.Empty(t, resp.Header.Values(regions.HopHeader))
}

// send sends an HTTP request without a body, and returns the response and its body.
func send(t *testing.T, method, url, bearer string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	require.NoError(t, err)
	if bearer != "" {
		req.Header.Set("Authorization", "Bearer "+bearer)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp, string(body)
}
