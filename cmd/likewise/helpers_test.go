package main

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
)

// invoke runs one command line in the test's process. A test of a command that looks for a demo calls noDemo first.
func invoke(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out bytes.Buffer
	var err logBuffer // memberlist may still log when a node has ended
	status = run(t.Context(), args, cli.Streams{Out: &out, Err: &err})
	return status, out.String(), err.String()
}

// noDemo hides a demo that the developer is running.
func noDemo(t *testing.T) {
	t.Helper()
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
}

// requireOneLine requires stderr to hold one line with an error.
func requireOneLine(t *testing.T, stderr string) {
	t.Helper()
	require.Regexp(t, `^likewise: [^\n]*\n$`, stderr)
}

// logBuffer is a log that a test can read while a command writes it.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer // guarded by mu
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// running is a node in the test's process.
type running struct {
	addr, ops string
	log       *logBuffer
	stop      func() (status int)
}

// startNode runs a serve command until stop is called or the test ends. It returns when the node serves.
func startNode(t testing.TB, args []string) *running {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	n, ended := &running{log: &logBuffer{}}, make(chan int, 1)
	go func() { ended <- run(ctx, args, cli.Streams{Out: n.log, Err: n.log}) }()
	n.stop = sync.OnceValue(func() int {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { n.stop() })
	wait.Until(t, "the node serves", func() bool { return n.readAddresses() || len(ended) > 0 })
	require.NotEmpty(t, n.addr, "the node did not start: %s", n.log)
	return n
}

// readAddresses takes the node's addresses from its log line "serving". It reports whether the log has that line.
func (n *running) readAddresses() bool {
	for line := range strings.Lines(n.log.String()) {
		var entry struct {
			Msg  string `json:"msg"`
			Addr string `json:"listen"`
			Ops  string `json:"ops_listen"`
		}
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "serving" {
			n.addr = entry.Addr
			n.ops = entry.Ops
			return true
		}
	}
	return false
}
