//go:build faults

package commands

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
)

// R30
func TestDataKeepsAcknowledgedLikesAfterKills(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "likewise data") //nolint:usetesting // PostgreSQL's account cannot enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o711))
	serve := []string{"serve", "--data", dir, "--dev-secret", "--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0"}

	n := startCommand(t, serve...)
	wait.Until(t, "initdb runs", func() bool {
		_, err := os.Stat(dir + "/postgres.incomplete/global/pg_control")
		return err == nil
	})
	n.Kill()
	n = startNode(t, serve)
	requirePrivateDatabase(t, dir)

	rounds := 20
	if testing.Short() {
		rounds = 3
	}

	var acknowledged sync.Map
	for round := range rounds {
		children, err := process.ChildrenOf(n.Pid())
		require.NoError(t, err)
		require.Len(t, children, 1)
		victims := [][]int{children, {n.Pid()}, {children[0], n.Pid()}}[round%3]

		stopWrites := startWrites(t, n, strconv.Itoa(round), &acknowledged)
		for _, pid := range victims {
			require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		}
		stopWrites()

		if round%3 != 0 {
			<-n.Done()
			n = startNode(t, serve)
		}
		wait.Until(t, "PostgreSQL runs again", func() bool {
			status, _, _ := invoke(t, "repairs", "--data", dir)
			return status == statusOK
		})
	}
	require.Equal(t, statusOK, n.stop())

	// A crash during PostgreSQL's start can leave empty lock files.
	require.NoError(t, os.WriteFile(dir+"/postgres/postmaster.pid", nil, 0o600))
	require.NoError(t, os.WriteFile(dir+"/socket/.s.PGSQL.5432.lock", nil, 0o600))

	// The commands now start PostgreSQL themselves.
	requireOutput(t, statusOK, "database only", "verify", "--all", "--data", dir)
	_, exported, _ := invoke(t, "export", "--data", dir)
	for user := range acknowledged.Range {
		require.Contains(t, exported, fmt.Sprintf("\n%s,", user))
	}

	links, _ := filepath.Glob("/proc/*/cwd")
	for _, link := range links {
		target, _ := os.Readlink(link)
		require.NotContains(t, target, dir, "a process of PostgreSQL is left")
	}

	require.NoError(t, os.WriteFile(dir+"/postgres/PG_VERSION", []byte("11"), 0o600))
	requireOutput(t, statusFailed, "made by PostgreSQL 11.*install", serve...)

	require.NoError(t, os.RemoveAll(dir+"/postgres"))
	requireOutput(t, statusFailed, "the database is missing", serve...)
}

func requirePrivateDatabase(t *testing.T, dir string) {
	url := postgres.PrivateURL(dir)
	_, err := pgx.Connect(t.Context(), url+"&user=likewise")
	require.ErrorContains(t, err, "password authentication failed", "the superuser")

	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()

	var settings string
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT string_agg(current_setting(name), '|')
		FROM unnest('{is_superuser,fsync,listen_addresses,unix_socket_permissions}'::TEXT[]) AS name`).Scan(&settings))
	require.Equal(t, "off|on||0700", settings)
}

// startWrites likes a video as new users, and records each user whose like was acknowledged. It returns after 100 likes.
func startWrites(t *testing.T, n *running, video string, acknowledged *sync.Map) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	client := apiclient.REST(t)

	var writers sync.WaitGroup
	var users, likes atomic.Int64
	for range 8 {
		writers.Go(func() {
			for ctx.Err() == nil {
				user := fmt.Sprint(video, "-", users.Add(1))
				like := &likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE}

				_, err := client.Send(ctx, apiclient.At(n.addr), apiclient.NewRequest(devToken(user), like))
				if err == nil {
					acknowledged.Store(user, true)
					likes.Add(1)
				}
			}
		})
	}

	wait.Until(t, "the node acknowledges likes", func() bool { return likes.Load() >= 100 })
	return func() {
		cancel()
		writers.Wait()
	}
}
