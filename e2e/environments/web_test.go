//go:build environments

package environments

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/storage/storagetest"
)

// These paths are relative to the folder "example", in which [run] starts programs.
const (
	siteDir = "../../../deploy/example"
	webDir  = "../../../deploy/web"
)

// R3, R14, R15, R61: the like button must pass the browser tests in the folder "example". Each file is a subtest.
// To run only some scenarios, set LIKEWISE_SCENARIOS to a regular expression for their names.
func TestButtonInChromium(t *testing.T) {
	site, listedOrigin, unlistedOrigin := sharedAddr(t), sharedAddr(t), sharedAddr(t)
	databaseURL := storagetest.EmptyURL(t)
	start := func(args ...string) node {
		// The test inserts a count for the video "huge" without any reactions. Turn off the reconcile job, which would
		// reset that count.
		args = append(args, "--cors-origins", "http://"+site+",http://"+listedOrigin, "--reconcile-rate", "0")
		return startNode(t, cluster.Config{DatabaseURL: databaseURL, Args: args})
	}
	public := start("--visitors")
	private := start("--private-counts")

	standby := storagetest.Standby(t)
	require.NoError(t, standby.PauseReplay(t.Context()))
	stale := start("--follower-url", storagetest.StandbyURL(t, standby, databaseURL), "--counts-max-age", "10m", "--counts-max-stale", "10m")

	hidden, off := start("--visitors", "--dislikes", "hidden"), start("--visitors", "--dislikes", "off")
	claim := start("--jwt-user-claim", "oid")
	storagetest.Exec(t, storagetest.Conn(t, databaseURL), `
		INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		VALUES ('huge', 0, 9007199254740993, 0, 1, now())`)
	for _, subcommand := range []string{"disable", "delete"} {
		public.setVideoState(t, subcommand+"d-video", subcommand)
	}
	startExampleSite(t, site, public.Addr())
	for _, file := range []string{"browser", "writes", "button"} {
		t.Run(file, func(t *testing.T) { // not in parallel: each file listens on the same two origins
			runScenarios(t, file+".mjs", lookPath(t, "chromium"), site, listedOrigin, unlistedOrigin,
				public.Addr(), private.Addr(), stale.Addr(), hidden.Addr(), off.Addr(), claim.Addr())
		})
	}
}

// R61: the like button must pass the browser tests in example/firefox.mjs.
func TestButtonInFirefox(t *testing.T) {
	t.Parallel()
	site := sharedAddr(t)
	n := startNode(t, cluster.Config{Args: []string{"--visitors", "--cors-origins", "loopback"}})
	firefox, err := exec.LookPath("firefox-esr")
	if err != nil {
		firefox = lookPath(t, "firefox")
	}
	runScenarios(t, "firefox.mjs", firefox, site, n.Addr())
}

// R62: the console must pass the browser tests in example/console.mjs.
func TestConsoleInChromium(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	runScenarios(t, "console.mjs", lookPath(t, "chromium"), testcluster.Binary(t), postgresBin(t, "15")+"/psql", data, storagetest.EmptyURL(t))
}

// runScenarios runs a file of browser tests. args holds the file's name and then its arguments.
func runScenarios(t *testing.T, args ...string) {
	t.Helper()
	pattern := cmp.Or(os.Getenv("LIKEWISE_SCENARIOS"), ".")
	t.Log(run(t, "node", append([]string{"--test-reporter=spec", "--test-name-pattern=" + pattern}, args...)...))
}

func startExampleSite(t *testing.T, addr, nodeAddr string, env ...string) {
	t.Helper()
	_, port, _ := strings.Cut(addr, ":")
	site := startDaemon(t, process.Spec{
		Path: lookPath(t, "node"), Args: []string{"server.mjs"}, Dir: filepath.Join("example", siteDir),
		Env: append(env, "PATH="+os.Getenv("PATH"), "PORT="+port, "LIKEWISE_URL=http://"+nodeAddr, "LIKEWISE_JWT_SECRET="+testcluster.Secret),
	})
	site.await(t, "the site listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
}

// R61
func TestWebClientKeepsLastClickAndCountsUserOnce(t *testing.T) {
	t.Parallel()
	require.Equal(t, "1000 schedules passed", run(t, "node", "schedules.mjs"))
}

// R61
func TestWebClientRenewsVisitorToken(t *testing.T) {
	t.Parallel()
	require.Equal(t, "passed", run(t, "node", "renewal.mjs"))
}

// R61: schedules.mjs tests the web client against a fake server. The script must report a failure if that server
// ignores idempotency keys, or returns counts with a wrong as-of time.
func TestWebClientTestDetectsBrokenServer(t *testing.T) {
	t.Parallel()
	require.Contains(t, run(t, "node", "schedules.mjs", "ignore-keys"), "the last click was lost")
	require.Contains(t, run(t, "node", "schedules.mjs", "false-as-of"), "the user is not counted exactly once")
}

// R61
func TestWebSourcesAndTarballPassTypeCheck(t *testing.T) {
	t.Parallel()
	tsc, err := filepath.Abs("example/node_modules/.bin/tsc")
	require.NoError(t, err)
	run(t, tsc, "--project", webDir)
	run(t, tsc, "--project", "../../../cmd/likewise/internal/lab")
	run(t, tsc, "--project", "../../../regions/console")

	// The console is checked with the types of the pinned Preact, but bundled with a copy.
	run(t, "cmp", "node_modules/preact/dist/preact.mjs", "../../../regions/console/preact/preact.mjs")
	run(t, "cmp", "node_modules/preact/hooks/dist/hooks.mjs", "../../../regions/console/preact/hooks.mjs")

	app := t.TempDir()
	require.NoError(t, os.CopyFS(app, os.DirFS("example/testdata/app")))
	tarball := run(t, "npm", "pack", webDir, "--silent", "--ignore-scripts=false", "--pack-destination", app)
	run(t, "npm", "install", "--offline", "--no-audit", "--prefix", app, filepath.Join(app, tarball))
	run(t, tsc, "--project", app)
	require.Equal(t, "none", run(t, "node", filepath.Join(app, "app.mjs")))
}

// R2, R61: the Node.js, Python and Go examples each create a token for one user name. The service must treat each token
// as the same user as the token that "likewise token" creates for that name.
func TestExampleTokensInEachLanguageIdentifySameUser(t *testing.T) {
	t.Parallel()
	const user = `Zoë "?>~" 7`
	n := startNode(t, cluster.Config{})
	reference := run(t, testcluster.Binary(t), "token", "--user", user)
	script := `import("` + siteDir + `/mint.mjs").then((m) => console.log(m.mintToken(process.argv[1], process.env.LIKEWISE_JWT_SECRET)))`
	for language, minted := range map[string]string{
		"node":   run(t, "node", "--eval", script, user),
		"python": run(t, "python3", siteDir+"/mint.py", user),
		"go":     run(t, "go", "run", siteDir+"/mint.go", user),
	} {
		n.cluster.Command(t, "set", language, "LIKE", "--addr", n.Addr(), "--token", minted)
		require.Contains(t, n.cluster.Command(t, "get", language, "--addr", n.Addr(), "--token", reference), "LIKE", language)
	}
}
