//go:build environments

// Package example tests deploy/web, the Lab and the site in deploy/example, with real nodes and headless Chromium.
package example

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

const (
	siteDir = "../../../deploy/example"
	webDir  = "../../../deploy/web"
)

// R3, R14, R15, R61: browser.mjs has the scenarios.
func TestButtonInChromium(t *testing.T) {
	const secret = "the secret of the site and of all nodes"
	site, listed, unlisted := nodetest.FreeAddress(t), nodetest.FreeAddress(t), nodetest.FreeAddress(t)
	cfg := nodeConfig(t)
	cfg.JWTSecret = secret
	start := func(args ...string) *nodetest.Node {
		// Reconcile would repair the count that this test inserts.
		cfg.Args = append([]string{"--cors-origins", "http://" + site + ",http://" + listed, "--reconcile-rate", "0"}, args...)
		return nodetest.Start(t, cfg)
	}
	node := start("--visitors", "--trusted-proxies", "none")
	private := start("--private-counts", "--limit-keys", "1")
	stale := start("--counts-refresh", "5m", "--counts-max-age", "10m", "--counts-max-stale", "10m")
	nodetest.Exec(t, nodetest.Connect(t, cfg.DatabaseURL), `
		INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		VALUES ('huge', 0, 9007199254740993, 0, 1, now())`)
	t.Setenv("LIKEWISE_JWT_SECRET", secret)
	admin := run(t, cfg.Binary, "token", "--user", "admin", "--scope", "likewise:admin")
	for _, state := range []string{"disabled", "deleted"} {
		nodetest.Run(t, cfg.Binary, "video", state+"-video", state, "--addr", node.OpsAddr(), "--token", admin)
	}
	startSite(t, site, node.Addr(), secret)
	t.Log(run(t, "node", "--test-reporter=spec", "browser.mjs", lookPath(t, "chromium"),
		site, listed, unlisted, node.Addr(), private.Addr(), stale.Addr()))
}

// R60: lab.mjs has the scenarios. LIKEWISE_PICTURES names a folder for pictures of the panels.
func TestLabInChromium(t *testing.T) {
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	t.Log(run(t, "node", "--test-reporter=spec", "lab.mjs", lookPath(t, "chromium"), binary))
}

// R61
func TestClientKeepsLastClickAndCountsUserOnce(t *testing.T) {
	t.Parallel()
	require.Equal(t, "1000 schedules passed", run(t, "node", "schedules.mjs"))
}

// R61: the scripted server withdraws a guarantee that the client relies on.
func TestNegativeSchedulesDetectBrokenServer(t *testing.T) {
	t.Parallel()
	require.Contains(t, run(t, "node", "schedules.mjs", "ignore-keys"), "the last click was lost")
	require.Contains(t, run(t, "node", "schedules.mjs", "false-as-of"), "the user is not counted exactly once")
}

// R61
func TestSourcesAndTarballPassTypeCheck(t *testing.T) {
	t.Parallel()
	const tsc = "node_modules/.bin/tsc"
	run(t, tsc, "--project", webDir)
	run(t, tsc, "--project", "../../../cmd/likewise/internal/lab")

	app := t.TempDir()
	require.NoError(t, os.CopyFS(app, os.DirFS("testdata/app")))
	tarball := run(t, "npm", "pack", webDir, "--silent", "--ignore-scripts=false", "--pack-destination", app)
	run(t, "npm", "install", "--offline", "--no-audit", "--prefix", app, filepath.Join(app, tarball))
	run(t, tsc, "--project", app)
	require.Equal(t, "none", run(t, "node", filepath.Join(app, "app.mjs")))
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

func startSite(t *testing.T, addr, nodeAddr, secret string) {
	t.Helper()
	_, port, _ := strings.Cut(addr, ":")
	server, err := process.Start(process.Spec{
		Path: lookPath(t, "node"), Args: []string{"server.mjs"}, Dir: siteDir, Output: os.Stderr,
		Env: []string{"PATH=" + os.Getenv("PATH"), "PORT=" + port, "LIKEWISE_URL=http://" + nodeAddr, "LIKEWISE_JWT_SECRET=" + secret},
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
	ctx, cancel := context.WithTimeout(t.Context(), 7*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, lookPath(t, name), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return strings.TrimSpace(string(out))
}
