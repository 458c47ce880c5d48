//go:build environments

package main

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// One after the other, so that the second finds its own database.
func TestBenchOnADatabase(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "benchmarks start or use one")
	server := storagetest.EmptyURL(t)

	t.Run("writes JSON and a plot", func(t *testing.T) {
		plot := filepath.Join(t.TempDir(), "commit.svg")
		status, stdout, stderr := invoke(t, "bench", "commit", "--postgres-url", server,
			"--warm-up", "100ms", "--duration", "500ms", "--clients", "16", "--json", "-", "--plot", plot)
		require.Equal(t, statusOK, status, stderr)
		var result map[string]any
		require.NoError(t, json.Unmarshal([]byte(stdout), &result))
		require.Equal(t, "commit", result["benchmark"])
		require.InDelta(t, 0, result["drift"], 0)
		drawn, err := os.ReadFile(plot)
		require.NoError(t, err)
		require.Contains(t, string(drawn), "<svg")
	})

	t.Run("ends with status 1 when counts were tampered with", func(t *testing.T) {
		var status int
		var stderr string
		var running sync.WaitGroup
		running.Go(func() {
			status, _, stderr = invoke(t, "bench", "commit", "--postgres-url", server, "--warm-up", "100ms", "--duration", "5s", "--clients", "4")
		})
		defer running.Wait()
		tamper(t, server)
		running.Wait()
		require.Equal(t, statusNo, status, stderr)
		require.Contains(t, stderr, "drift is 1000")
	})
}

// tamper adds to a count of the benchmark that uses the server, once there is one.
func tamper(t *testing.T, server string) {
	t.Helper()
	conn := storagetest.Conn(t, server)
	at, err := url.Parse(server)
	require.NoError(t, err)
	until(t, func() bool {
		var name string
		require.NoError(t, conn.QueryRow(t.Context(), `SELECT coalesce(max(datname), '') FROM pg_database WHERE datname LIKE 'likewise\_bench\_main%'`).Scan(&name))
		at.Path = "/" + name
		return name != ""
	})
	theirs := storagetest.Conn(t, at.String())
	until(t, func() bool {
		var there bool
		require.NoError(t, theirs.QueryRow(t.Context(), "SELECT to_regclass('counter_shards') IS NOT NULL").Scan(&there))
		return there
	})
	until(t, func() bool {
		tag, err := theirs.Exec(t.Context(), "UPDATE counter_shards SET likes = likes + 1000 WHERE (video_id, counter_slot) = (SELECT video_id, counter_slot FROM counter_shards LIMIT 1)")
		require.NoError(t, err)
		return tag.RowsAffected() > 0
	})
	require.NoError(t, theirs.Close(t.Context())) // or its database could not be dropped
}

// until asks again and again.
func until(t *testing.T, done func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-t.Context().Done():
			require.NoError(t, t.Context().Err())
		case <-tick.C:
		}
	}
}
