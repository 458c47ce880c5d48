package testcluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// binaryDir holds the binaries that this process has built. Main creates and removes it.
var binaryDir string //nolint:gochecknoglobals // TestMain cannot pass a value to tests

// Main is the TestMain of every package that uses testcluster. It runs the tests as
// [storagetest.Main] does, and then removes the binaries that the tests built.
func Main(m *testing.M) { os.Exit(Run(m)) }

// Run is like [Main], but returns the exit status.
func Run(m *testing.M) int {
	var err error
	if binaryDir, err = os.MkdirTemp("", "likewise-binaries-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(binaryDir)

	return storagetest.Run(m)
}

// Binary returns the path of the likewise binary. The first call builds the binary,
// unless LIKEWISE_BINARY holds the absolute path of one.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("LIKEWISE_BINARY"); path != "" {
		require.True(t, filepath.IsAbs(path), "LIKEWISE_BINARY must be an absolute path")
		return path
	}
	return Build(t, "likewise")
}

// UnguardedBinary returns the path of a likewise binary that can turn off safeguards, such as locks. The environment
// variable LIKEWISE_UNGUARDED names the safeguards to turn off. Tests use the binary to cause a bug on purpose, and to
// prove that the checkers detect that bug.
func UnguardedBinary(t testing.TB) string {
	t.Helper()
	return Build(t, "likewise-unguarded", "-tags", "unguarded")
}

var builds sync.Map //nolint:gochecknoglobals // all tests of a process share a build

// Build builds the likewise binary with the given flags of go build, and returns its path. The name is the binary's
// file name. Later calls with the same name reuse that binary.
func Build(t testing.TB, name string, flags ...string) string {
	t.Helper()
	require.NotEmpty(t, binaryDir, "call testcluster.Main from the package's TestMain")

	path := filepath.Join(binaryDir, name)
	build, _ := builds.LoadOrStore(name, sync.OnceValues(func() ([]byte, error) {
		args := append([]string{"build", "-buildvcs=false", "-o", path}, flags...)
		// Other tests in this process may be waiting for the same binary, so the build must continue even if this test
		// ends.
		ctx := context.WithoutCancel(t.Context())
		return exec.CommandContext(ctx, "go", append(args, "likewise/cmd/likewise")...).CombinedOutput()
	}))

	output, err := build.(func() ([]byte, error))() //nolint:forcetypeassert // builds holds no other type
	require.NoError(t, err, "building %s:\n%s", name, output)
	return path
}
