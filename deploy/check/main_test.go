package check

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// What the tests of this process share, each made when it is first asked for.
var (
	// binary is the program whose flags are asked: that of LIKEWISE_BINARY, an
	// absolute path, or else one that is built.
	binary func() (string, error)
	// material is what deploy/compose/prepare makes.
	material func() (prepared, error)
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "likewise-deploy-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	binary = sync.OnceValues(func() (string, error) { return findBinary(dir) })
	material = sync.OnceValues(func() (prepared, error) { return prepare(filepath.Join(dir, "compose")) })
	goleak.VerifyTestMain(m, goleak.Cleanup(func(status int) {
		os.RemoveAll(dir)
		os.Exit(status)
	}))
}

func findBinary(dir string) (string, error) {
	if path := os.Getenv("LIKEWISE_BINARY"); path != "" {
		return exec.LookPath(path)
	}
	path := filepath.Join(dir, "likewise")
	out, err := exec.Command("go", "build", "-C", "../..", "-buildvcs=false", "-o", path, "./cmd/likewise").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("building likewise: %w\n%s", err, out)
	}
	return path, nil
}

// program is a call of likewise as a deployment makes it.
type program struct {
	name    string
	command string
	env     map[string]string
}

// requireParsed wants the binary to take every variable as a flag of its command,
// with a value that will do, and to go on to the database, which is nowhere.
func requireParsed(t *testing.T, p program) {
	t.Helper()
	path, err := binary()
	require.NoError(t, err)
	made, err := material()
	require.NoError(t, err)
	args := []string{p.command}
	for name, value := range p.env {
		flag, ours := strings.CutPrefix(name, "LIKEWISE_")
		if !ours {
			continue
		}
		args = append(args, "--"+strings.ToLower(strings.ReplaceAll(flag, "_", "-"))+"="+made.elsewhere(flag, value))
	}
	cmd := exec.Command(path, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	// 2 is wrong usage; 3 is what could not be reached.
	require.Equal(t, 3, cmd.ProcessState.ExitCode(), "%s: %s", p.name, out)
	require.Contains(t, string(out), "127.0.0.1:1", "%s gets as far as the database", p.name)
}

// elsewhere puts what is not on this machine to where it can be looked for.
func (p prepared) elsewhere(flag, value string) string {
	switch flag {
	case "DATABASE_URL", "READ_URL", "REPLICA_URL", "SWEEP_URL":
		user, _, _ := strings.Cut(value, "@")
		return user + "@127.0.0.1:1/likewise?sslmode=disable&connect_timeout=1"
	case "PEER_CA":
		return p.ca
	case "PEER_CERT":
		return p.cert
	case "PEER_KEY":
		return p.key
	default:
		return value
	}
}
