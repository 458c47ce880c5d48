//go:build environments

// Package example tests the site in deploy/example with real nodes and headless Chromium.
package example

import (
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

const siteDir = "../../../deploy/example"

// R3, R61: the visitor logs in, likes, switches and undoes, and reloads through the other node after each click.
func TestPageCountsAlwaysIncludeOwnReaction(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string][]string{
		"none":       {"0/0", "1/0 You like this", "0/1 You dislike this", "0/0"},
		"lost-reply": {"0/0", "1/0 You like this", "0/1 You dislike this", "0/0"},
		"no-counts":  {"0/0", "–/– You like this", "1/0 You like this", "–/– You dislike this", "0/1 You dislike this", "0/0"},
	} {
		t.Run(fault, func(t *testing.T) {
			require.Equal(t, want, visit(t, fault))
		})
	}
}

// R61
func TestNegativePageWithoutConsistencyTokenShowsOwnLikeWithZeroLikes(t *testing.T) {
	t.Parallel()
	require.Contains(t, visit(t, "no-consistency-token"), "0/0 You like this")
}

// R2, R61
func TestTokensFromNodePythonAndGoNameTheUser(t *testing.T) {
	const secret, user = "the site's own secret of 32 bytes or more", `Zoë "?>~" 7`
	cfg := nodeConfig(t)
	cfg.JWTSecret = secret
	addr := nodetest.Start(t, cfg).Addr()
	t.Setenv("LIKEWISE_JWT_SECRET", secret)
	reference := run(t, cfg.Binary, "token", "--user", user)
	script := `import("` + siteDir + `/mint.mjs").then((m) => console.log(m.mintToken(process.argv[1], process.env.LIKEWISE_JWT_SECRET)))`
	for language, token := range map[string]string{
		"node":   run(t, "node", "--eval", script, user),
		"python": run(t, "python3", siteDir+"/mint.py", user),
		"go":     run(t, "go", "run", siteDir+"/mint.go", user),
	} {
		nodetest.Run(t, cfg.Binary, "set", language, "LIKE", "--addr", addr, "--token", token)
		require.Contains(t, nodetest.Run(t, cfg.Binary, "get", language, "--addr", addr, "--token", reference), "LIKE", language)
	}
}

func nodeConfig(t *testing.T) cluster.Config {
	t.Helper()
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	return cluster.Config{Binary: binary, DatabaseURL: nodetest.StartPostgres(t, "").URL(nodetest.Database)}
}

// visit runs visit.mjs against two nodes. It returns each state that the page showed, as "likes/dislikes text".
func visit(t *testing.T, fault string) []string {
	t.Helper()
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	site := reserved.Addr().String()
	// The nodes share only the database, and cache counts for longer than a visit.
	// So the other node's cache is always stale after a write, however slow the machine is.
	cfg := nodeConfig(t)
	cfg.Args = []string{"--cors-origins", "http://" + site, "--counts-refresh", "5m", "--counts-max-age", "10m", "--counts-max-stale", "10m"}
	first, second := nodetest.Start(t, cfg), nodetest.Start(t, cfg)
	require.NoError(t, reserved.Close())
	startSite(t, site, first.Addr())
	states := run(t, "node", "visit.mjs", lookPath(t, "chromium"), "http://"+site, second.Addr(), fault)
	return slices.Compact(strings.Split(states, "\n"))
}

func startSite(t *testing.T, addr, nodeAddr string) {
	t.Helper()
	_, port, _ := strings.Cut(addr, ":")
	server, err := process.Start(process.Spec{
		Path: lookPath(t, "node"), Args: []string{"server.mjs"}, Dir: siteDir, Output: os.Stderr,
		Env: []string{"PATH=" + os.Getenv("PATH"), "PORT=" + port, "LIKEWISE_URL=http://" + nodeAddr},
	})
	require.NoError(t, err)
	t.Cleanup(server.Kill)
	nodetest.Until(t, "the site listens", func() bool {
		require.NoError(t, server.Err())
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
}

func lookPath(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	require.NoError(t, err, "install %s, or run make test-environments", name)
	return path
}

// run is nodetest.Run with the test's environment variables, which Go and Chromium need.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, lookPath(t, name), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return strings.TrimSpace(string(out))
}
