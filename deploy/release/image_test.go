//go:build release

package release

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R48
func TestImageServesALikeAsUnprivilegedUser(t *testing.T) {
	dir := t.TempDir()
	// These settings also work inside a container, and keep the image out of the machine's own store.
	t.Setenv("BUILDAH_ISOLATION", "chroot")
	t.Setenv("CONTAINERS_STORAGE_CONF", filepath.Join(dir, "storage.conf"))
	bash(t, `printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/images"\nrunroot = "%s/run"\n' "$DIR" "$DIR" > "$CONTAINERS_STORAGE_CONF"
		deploy/release/build-image
		buildah from --pull-never --name node likewise
		cmp {"$(buildah mount node)",}/etc/ssl/certs/ca-certificates.crt`, "DIR="+dir)
	require.Regexp(t, `(?s)"amd64".*"arm64"`, bash(t, "buildah manifest inspect likewise"))
	var image struct {
		OCIv1 struct {
			Config struct{ Entrypoint, Cmd []string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(bash(t, "buildah inspect node")), &image))

	addr, err := loopback.FreeAddr(t.Context(), loopback.Host())
	require.NoError(t, err)
	for name, value := range map[string]string{
		"REGION": "eu", "LISTEN": addr, "ADDR": addr, "OPS_LISTEN": "127.0.0.1:0", "JWT_SECRET": testcluster.Secret, "DATABASE_URL": storagetest.EmptyURL(t),
	} {
		bash(t, `buildah config --env "$SETTING" node`, "SETTING=LIKEWISE_"+name+"="+value)
	}
	node, err := process.Start(process.Spec{
		Path: bash(t, "command -v buildah"), Env: os.Environ(), Output: os.Stderr,
		Args: slices.Concat([]string{"run", "node", "--"}, image.OCIv1.Config.Entrypoint, image.OCIv1.Config.Cmd),
	})
	require.NoError(t, err)
	defer node.Kill()
	wait.Until(t, "the node is ready", func() bool {
		require.True(t, node.Running(), "the node has exited: %v", node.Err())
		return exec.CommandContext(t.Context(), "buildah", "run", "node", "--", "likewise", "healthcheck").Run() == nil
	})

	bash(t, "pgrep --uid 65532 --full 'likewise serve$'")
	bash(t, "buildah run node -- likewise set cat LIKE --user alice")
	require.Contains(t, bash(t, "buildah run node -- likewise counts cat --json"), `"likes": "1"`)
	require.Contains(t, bash(t, "buildah run node -- likewise export --format jsonl | buildah run node -- likewise import -"), "1 unchanged",
		"an import needs /tmp")
}
