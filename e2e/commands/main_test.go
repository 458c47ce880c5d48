package commands

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/regions/auth"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// The exit statuses that "likewise --help" documents.
const (
	statusOK = iota
	statusRefused
	statusUsage
	statusFailed
)

// devSecret is the secret that --dev-secret selects.
const devSecret = "likewise-development-secret-known-to-everybody"

// devToken returns a user's token for a node with --dev-secret.
func devToken(user string) string {
	token, _ := auth.IssueToken([]byte(devSecret), auth.Claims{Subject: user}, time.Hour) // without a token, the test's call fails
	return token
}

// command prepares a likewise process. Its environment hides a demo that the developer is running.
func command(t testing.TB, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), args...)
	cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+t.TempDir())
	return cmd
}

// invoke runs a command until it exits.
func invoke(t *testing.T, args ...string) (status int, stdout, stderr string) {
	var errorOutput strings.Builder
	cmd := command(t, args...)
	cmd.Stderr = &errorOutput

	output, _ := cmd.Output() // the exit status reports a failure
	return cmd.ProcessState.ExitCode(), string(output), errorOutput.String()
}

// requireOutput runs a command and checks its exit status and its output.
func requireOutput(t *testing.T, wantStatus int, pattern string, args ...string) {
	t.Helper()
	status, stdout, stderr := invoke(t, args...)
	require.Equal(t, wantStatus, status, stderr)
	require.Regexp(t, pattern, stdout+stderr)
}

// requireOneLine requires stderr to hold one line with an error.
func requireOneLine(t *testing.T, stderr string) {
	t.Helper()
	require.Regexp(t, `^likewise: [^\n]*\n$`, stderr)
}

// logFile is a log that a test can read while another goroutine or process writes it.
type logFile struct{ *os.File }

func newLogFile(t testing.TB) logFile {
	file, err := os.CreateTemp(t.TempDir(), "log")
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	return logFile{file}
}

func (l logFile) String() string {
	text, _ := os.ReadFile(l.Name()) // the file exists until the test ends
	return string(text)
}

func awaitText(t *testing.T, output logFile, text string) {
	t.Helper()
	wait.Until(t, "the output has "+text, func() bool { return strings.Contains(output.String(), text) })
}

// running is a command in the background.
type running struct {
	*process.Process
	log               logFile
	addr, ops, gossip string // set only for a node
}

// startCommand starts a command, and kills it when the test ends.
func startCommand(t testing.TB, args ...string) *running {
	t.Helper()
	cmd := command(t)
	log := newLogFile(t)

	child, err := process.Start(process.Spec{Path: cmd.Path, Args: args, Env: cmd.Env, Output: log.File})
	require.NoError(t, err)
	t.Cleanup(func() {
		child.Kill()
		if t.Failed() {
			t.Logf("likewise %s:\n%s", args[0], log)
		}
	})
	return &running{Process: child, log: log}
}

// stop sends SIGTERM and returns the exit status.
func (n *running) stop() int {
	_ = n.Signal(syscall.SIGTERM) // fails if the process has exited
	<-n.Done()

	if exit, ok := errors.AsType[*exec.ExitError](n.Err()); ok {
		return exit.ExitCode()
	}
	return statusOK
}

// startNode starts a serve command, and returns when the node serves.
func startNode(t testing.TB, args []string) *running {
	t.Helper()
	n := startCommand(t, args...)

	serving := regexp.MustCompile(`.*"msg":"serving".*\n`)
	wait.Until(t, "the node serves", func() bool { return serving.MatchString(n.log.String()) || !n.Running() })

	var entry map[string]any
	require.NoError(t, json.Unmarshal([]byte(serving.FindString(n.log.String())), &entry), "the node did not start")
	n.addr, _ = entry["listen"].(string)
	n.ops, _ = entry["ops_listen"].(string)
	n.gossip, _ = entry["gossip_listen"].(string)
	return n
}

// requireLike likes a video as a user who has no reaction to that video yet.
func requireLike(t *testing.T, n *running, video, user string) {
	t.Helper()
	requireOutput(t, statusOK, "was NONE", "set", video, "LIKE", "--addr", n.addr, "--user", user)
}

// metricsAt returns the metrics that the listener at a base URL serves.
func metricsAt(t *testing.T, client *http.Client, base string) string {
	t.Helper()
	resp, err := client.Get(base + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}
