//go:build environments

// Package example tests the Lab, a web page of "likewise demo", in Chromium. The Lab runs load tests that need both
// cores of a small machine. So the test has its own package, which the Makefile runs after the other packages.
package example

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// R60: the browser tests in lab.mjs must pass.
// If LIKEWISE_PICTURES names a folder, the test saves screenshots there.
func TestLabInChromium(t *testing.T) {
	chromium, err := exec.LookPath("chromium")
	require.NoError(t, err, "install chromium, or run make test-environments")
	selected := "."
	if testing.Short() { // uses every panel once
		selected = "^(Three regions|Repair|The button|On a phone|Every panel .* 375 px|Ctrl-C after .Isolate)"
	}
	output, err := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", "--test-name-pattern", selected,
		"lab.mjs", chromium, testcluster.Binary(t)).CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
	require.Contains(t, string(output), "✔ Every panel")
}
