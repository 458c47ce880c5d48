package check

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// prepared is what deploy/compose/prepare makes.
type prepared struct{ ca, cert, key, env string }

// prepare runs a copy of the script in a folder.
func prepare(dir string) (prepared, error) {
	script, err := os.ReadFile("../compose/prepare")
	if err != nil {
		return prepared{}, err
	}
	path := filepath.Join(dir, "prepare")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(path, script, 0o700)); err != nil {
		return prepared{}, err
	}
	for range 2 { // again, and what is there stays
		if out, err := exec.Command(path).CombinedOutput(); err != nil {
			return prepared{}, fmt.Errorf("%w: %s", err, out)
		}
	}
	return prepared{
		ca:   filepath.Join(dir, "secrets", "ca.pem"),
		cert: filepath.Join(dir, "secrets", "node.pem"),
		key:  filepath.Join(dir, "secrets", "node.key"),
		env:  filepath.Join(dir, ".env"),
	}, nil
}

// environment returns the lines of the .env file.
func (p prepared) environment(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(p.env)
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

func TestThePreparedCertificateIsOneOfANode(t *testing.T) {
	t.Parallel()
	made, err := material()
	require.NoError(t, err)
	pair, err := tls.LoadX509KeyPair(made.cert, made.key)
	require.NoError(t, err)
	ca, err := os.ReadFile(made.ca)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(ca))
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		_, err = pair.Leaf.Verify(x509.VerifyOptions{DNSName: "peer.likewise.internal", Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}})
		require.NoError(t, err)
	}
	for _, path := range []string{made.key, made.env} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Zero(t, info.Mode().Perm()&0o077, "%s is for its owner alone", path)
	}
	require.NoFileExists(t, filepath.Join(filepath.Dir(made.ca), "ca.key"))
}
