//go:build environments

package environments

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
)

// The README's calls and its example site must work with the demo. The test changes only the ports.
func TestReadmeCommandsWorkWithDemo(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	api := d.printed(t, `serves at http://([^,]+),`)
	sh := newCheckout(t, "XDG_RUNTIME_DIR="+string(d.sandbox))

	output := sh.run(t, strings.ReplaceAll(readmeBlock(t, "TOKEN="), "127.0.0.1:8080", api))
	require.Regexp(t, `(?s)"changed": *true.*\n.*"likes": *"1".* 0 differ`, output)
	requireSiteUserCanLike(t, newCheckout(t), readmeBlock(t, "node "), api)
	d.interrupt(t)
}

// readmeBlock returns the README's shell block that starts with prefix.
func readmeBlock(t *testing.T, prefix string) string {
	t.Helper()
	match := regexp.MustCompile("(?s)```sh\n(" + prefix + ".*?)```").FindStringSubmatch(readFile(t, "../../README.md"))
	require.NotNil(t, match, "no block starts with %q", prefix)
	return match[1]
}

// newCheckout returns a shell in a folder that has bin/likewise and deploy, like a checkout after "make build".
func newCheckout(t *testing.T, env ...string) *shell {
	t.Helper()
	dir := t.TempDir()
	deploy, err := filepath.Abs("../../deploy")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(deploy, filepath.Join(dir, "deploy")))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o750))
	require.NoError(t, os.Symlink(testcluster.Binary(t), filepath.Join(dir, "bin/likewise")))
	return &shell{dir, append(env, "PATH="+os.Getenv("PATH"))}
}

// requireSiteUserCanLike runs a script whose last line starts the example site, until the test ends.
// The node at api must accept a like with a token from that site.
func requireSiteUserCanLike(t *testing.T, sh *shell, script, api string) {
	t.Helper()
	site := sharedAddr(t)
	_, port, _ := strings.Cut(site, ":")
	script = regexp.MustCompile(` +#.*\n$`).ReplaceAllString(script, "")
	programs := startDaemon(t, process.Spec{
		Path: lookPath(t, "bash"), Dir: sh.dir, Env: append([]string{"PORT=" + port}, sh.env...),
		Args: []string{"-ec", "trap 'kill $(jobs -p); wait' EXIT\n" + script + " & wait"},
	})
	programs.await(t, "the site and the node serve", func() bool {
		return exec.CommandContext(t.Context(), "curl", "-sf", "--fail-early", site, api+"/healthz").Run() == nil
	})
	bearer := run(t, "curl", "-sf", "--cookie", "example_user=bob", site+"/like-token")
	require.Regexp(t, `"changed": *true`, run(t, "curl", "-s", "-X", "PUT", api+"/v1/videos/dog/reaction",
		"-H", "Authorization: Bearer "+bearer, "-H", "Content-Type: application/json", "-d", `{"reaction": "LIKE"}`))
}
