//go:build faults

package faults

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R53: during a fault of 20 s, each node logs at most 30 lines. They tell when the fault began, why, and when it ended.
func TestLogsSummarizeAnOutage(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "it stops the server")
	parallelIfShort(t)
	ctx := t.Context()
	server := testcluster.StartPostgres(t, postgres.FromEnvironment())
	require.NoError(t, server.CreateDatabase(ctx, "logs"))
	standby, err := server.Standby(ctx, postgres.StandbyOptions{})
	require.NoError(t, err)
	c := testcluster.StartWithProductDefaults(t, cluster.Config{
		Regions: []string{"eu", "us"}, NodesPerRegion: 1, DatabaseURL: server.URL("logs"),
		FollowerURLOf: func(string) string { return standby.URL("logs") },
	})
	sendLoad(t, c)
	peer := c.Node("us-1")
	faults := []struct {
		name       string
		begin, end func(context.Context) error
		nodes      []*cluster.Node
		began      string // a regular expression
		ended      string
	}{
		{"crashed database", server.Crash, server.Restart, c.Nodes(), "heartbeat to the primary failed.*(connection|EOF)", "calls have stopped failing"},
		{
			"frozen database", signalAll(server, syscall.SIGSTOP), signalAll(server, syscall.SIGCONT), c.Nodes(),
			"heartbeat to the primary failed.*(timeout|timed out|deadline)", "calls have stopped failing",
		},
		{"crashed standby", standby.Crash, standby.Restart, c.Nodes(), "follower state changed", "follower is up"},
		{"killed peer", func(context.Context) error { peer.Kill(); return nil }, peer.Restart, c.Nodes()[:1], "cannot join a seed.*refused", "joined a seed"},
	}
	for _, fault := range shortOr(faults[:1], faults) {
		t.Run(fault.name, func(t *testing.T) {
			before := map[*cluster.Node]string{}
			for _, n := range fault.nodes {
				before[n] = c.Log(t, n)
			}
			require.NoError(t, fault.begin(ctx))
			storage.Sleep(ctx, shortOr(3*time.Second, 20*time.Second))
			require.NoError(t, fault.end(ctx))
			for _, n := range fault.nodes {
				var log string
				wait.Until(t, n.Name()+" logs the recovery", func() bool {
					log = strings.TrimPrefix(c.Log(t, n), before[n])
					return strings.Contains(log, fault.ended) &&
						strings.Contains(log, "heartbeat to the primary failed") == strings.Contains(log, "heartbeat to the primary succeeds again")
				})
				t.Logf("%s logged %d lines:\n%s", n.Name(), strings.Count(log, "\n"), log)
				require.LessOrEqual(t, strings.Count(log, "\n"), 30)
				require.Regexp(t, fault.began, log)
				require.NotRegexp(t, "(erasure|projection|old rows|deleted videos) failed", log, "these jobs have no work")
			}
		})
	}
}

// sendLoad sends each node 50 writes, 50 count reads and 50 invalid calls a second, until the test ends.
func sendLoad(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	ctx, recorder := t.Context(), c.NewRecorder(t)
	var calls sync.WaitGroup
	t.Cleanup(calls.Wait)
	calls.Go(func() {
		for i := 0; storage.Sleep(ctx, time.Second/50); i++ {
			for _, n := range c.Nodes() {
				key := workload.Key{Video: "cat", User: storage.UserID(fmt.Sprint(n.Name(), "-", i))}
				calls.Go(func() { recorder.Do(ctx, n, testcluster.Set(key, storage.Like)) })
				calls.Go(func() {
					_, _ = c.Client(n).GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: fmt.Sprint("video-", i)})
				})
				calls.Go(func() { _, _ = c.Client(n).SetReaction(ctx, &likewisev1.SetReactionRequest{}) })
			}
		}
	})
}

// signalAll returns a function that sends a signal to all processes of a server.
func signalAll(server *postgres.Server, signal syscall.Signal) func(context.Context) error {
	return func(context.Context) error {
		if err := server.Signal(signal); err != nil {
			return err
		}
		children, err := process.ChildrenOf(server.Pid())
		for _, child := range children {
			_ = syscall.Kill(child, signal) // the child may have exited
		}
		return err
	}
}
