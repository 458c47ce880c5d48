//go:build environments

package environments

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
)

// The README's calls and its example site must work with the demo. The test changes only the ports and the binary's path.
func TestReadmeCommandsWorkWithDemo(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	api := d.printed(t, `serves at http://([^,]+),`)
	sh := &shell{t.TempDir(), []string{"XDG_RUNTIME_DIR=" + string(d.sandbox), "PATH=" + os.Getenv("PATH")}}
	local := strings.NewReplacer("127.0.0.1:8080", api, "./bin/likewise", testcluster.Binary(t))

	output := sh.run(t, local.Replace(readmeBlock(t, "TOKEN=")))
	require.Regexp(t, `(?s)"changed": *true.*\n.*"likes": *"1".* 0 differ`, output)
	requireSiteUserCanLike(t, api)
	d.interrupt(t)
}

// readmeBlock returns the README's shell block that starts with prefix.
func readmeBlock(t *testing.T, prefix string) string {
	t.Helper()
	match := regexp.MustCompile("(?s)```sh\n(" + prefix + ".*?)```").FindStringSubmatch(readFile(t, "../../README.md"))
	require.NotNil(t, match, "no block starts with %q", prefix)
	return match[1]
}

// requireSiteUserCanLike runs the README's command for the example site, until the test ends.
// The node at api must accept a like with a token from that site.
func requireSiteUserCanLike(t *testing.T, api string) {
	t.Helper()
	site := sharedAddr(t)
	_, port, _ := strings.Cut(site, ":")
	server := startDaemon(t, process.Spec{
		Path: lookPath(t, "bash"), Dir: "../..", Env: []string{"PORT=" + port, "PATH=" + os.Getenv("PATH")},
		Args: []string{"-c", "exec " + readmeBlock(t, "node ")},
	})
	server.await(t, "the site serves", func() bool { return exec.CommandContext(t.Context(), "curl", "-sf", site).Run() == nil })

	bearer := run(t, "curl", "-sf", "--cookie", "example_user=bob", site+"/like-token")
	require.Regexp(t, `"changed": *true`, run(t, "curl", "-s", "-X", "PUT", api+"/v1/videos/dog/reaction",
		"-H", "Authorization: Bearer "+bearer, "-H", "Content-Type: application/json", "-d", `{"reaction": "LIKE"}`))
}
