//go:build release

package release

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// R48: testdata/debian/check has the assertions, because they run inside a container with a real systemd.
func TestDebianPackageFollowsServerGuide(t *testing.T) {
	t.Parallel()
	log := bash(t, "deploy/release/testdata/debian/boot bin/release/likewise_*_"+runtime.GOARCH+".deb deploy/docs/server.md")
	require.Contains(t, log, "all checks passed")
}
