//go:build environments

package check

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWorkflowsPassActionlint(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../.github/workflows/*.yml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	// The empty flags turn off shellcheck and pyflakes, so the result does not depend on whether they are installed.
	run(t, nil, "actionlint", append([]string{"-shellcheck=", "-pyflakes="}, files...)...)
}

// Compose and Kubernetes must deploy the version of CockroachDB that the workflow tests.
func TestCockroachDBVersionIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	tested := regexp.MustCompile(`VERSION: .*'(v[\d.]+)'`).FindSubmatch(readFile(t, "../../.github/workflows/cockroach.yml"))
	require.NotNil(t, tested)
	image := "cockroachdb/cockroach:" + string(tested[1])
	require.Equal(t, image, renderCompose(t, runPrepare(t))["init"].Image)
	require.Contains(t, string(kustomize(t, "regions/eu")), "image: "+image+"\n")
}
