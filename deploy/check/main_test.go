//go:build environments

package check

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	"likewise/e2e/harness/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// run runs a program that must succeed, and returns its standard output.
func run(t *testing.T, stdin []byte, program string, args ...string) []byte {
	t.Helper()
	_, err := exec.LookPath(program)
	require.NoError(t, err, "run this test through e2e/environments/with-programs")
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "%s:\n%s%s", cmd, stdout, &stderr)
	return stdout
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return text
}

func toJSON(t *testing.T, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return text
}

// decode decodes each document of a YAML stream or a JSON file into a T. It goes through
// encoding/json, which ignores the case of field names, so T needs no tags for camelCase.
func decode[T any](t *testing.T, text []byte) []T {
	t.Helper()
	var values []T
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return values
		}
		require.NoError(t, err)
		var value T
		require.NoError(t, json.Unmarshal(toJSON(t, document), &value))
		values = append(values, value)
	}
}

// requireValidFlags checks that the likewise binary knows each LIKEWISE_ environment variable that a container sets.
// The binary ignores an unknown variable but rejects an unknown flag, so this function runs the binary with each
// variable converted to a flag. It points the database addresses at a closed port, and the certificate paths at the
// files in secretsDir. If the binary then fails to connect to the database, it has accepted all flags.
func requireValidFlags(t *testing.T, command string, env map[string]string, secretsDir string) {
	t.Helper()
	const closedPort = "127.0.0.1:1"
	files := map[string]string{"PEER_CA": "ca.pem", "PEER_CERT": "node.pem", "PEER_KEY": "node.key"}
	args := []string{command}
	for variable, value := range env {
		name, ok := strings.CutPrefix(variable, "LIKEWISE_")
		if !ok {
			continue
		}
		if file, ok := files[name]; ok {
			value = filepath.Join(secretsDir, file)
		} else if user, _, ok := strings.Cut(value, "@"); ok {
			value = user + "@" + closedPort + "/likewise?sslmode=disable"
		}
		args = append(args, "--"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+value)
	}
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), args...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	output, err := cmd.CombinedOutput()
	require.EqualError(t, err, "exit status 3", "status 2 means wrong usage, 3 an unreachable database:\n%s", output)
	require.Contains(t, string(output), closedPort)
}
