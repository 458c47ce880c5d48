//go:build release

package release

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// R48, R58: testdata/debian/check has the assertions, because they run inside a container with a real systemd.
func TestServerGuideWorksUnderSystemd(t *testing.T) {
	t.Parallel()

	for _, kind := range []string{"binary", "package"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()

			log := bash(t, "deploy/release/testdata/debian/boot bin/release/likewise_*_"+runtime.GOARCH+".deb "+kind)
			require.Contains(t, log, "all checks passed")
		})
	}
}
