package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/demo"
)

// running is a node in this process.
type running struct {
	log  *logBuffer
	addr string
	ops  string
	stop func() (status int)
}

// startNode runs a node until the test has ended, or stop is called.
func startNode(t testing.TB, args []string) *running {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	n := &running{log: &logBuffer{}}
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, args, streams{out: io.Discard, err: n.log}) }()
	n.stop = sync.OnceValue(func() int {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { n.stop() })
	require.Eventually(t, func() bool { return n.log.serving().Front != "" }, 2*time.Minute, 20*time.Millisecond, "%s", n.log)
	n.addr = n.log.serving().Front
	n.ops = n.log.serving().Ops
	return n
}

func TestTopologyFindsTheRunningDemo(t *testing.T) {
	noDemo(t)
	status, _, stderr := invoke(t, "topology", "plan")
	require.Equal(t, statusUsage, status)
	require.Contains(t, stderr, "--database-url")
	require.Contains(t, stderr, "no demo is running")
	requireOneLine(t, stderr)

	database := newBench(t).database(t, "eu,us")
	state, err := json.Marshal(demo.State{PID: os.Getpid(), DatabaseURL: database})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "likewise-demo.json"), state, 0o600))
	status, stdout, stderr := invoke(t, "topology", "plan", "--serve", "us=0-9")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, "-- postgres, topology epoch 1: eu serves 128 slots, us serves 128 slots")
	require.Contains(t, stdout, "INSERT INTO public.topology")
}
