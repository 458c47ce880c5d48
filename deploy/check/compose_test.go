//go:build environments

package check

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// composeProject holds the fields of a loaded Compose file that the tests read.
type composeProject struct {
	Services map[string]composeService
	Configs  map[string]struct{ Content string }
}

// composeService holds the fields of a Compose service that the tests read.
type composeService struct {
	Image       string
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Volumes     []struct{ Type, Source string }
	Ports       []struct {
		HostIP    string `json:"host_ip"`
		Published string
	}
}

// runPrepare runs a copy of compose/cockroachdb/prepare in a temporary folder, and returns the folder.
// The script writes the file .env and the folder secrets there.
func runPrepare(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	script := filepath.Join(dir, "prepare")
	require.NoError(t, os.WriteFile(script, readFile(t, "../compose/cockroachdb/prepare"), 0o600))
	run(t, nil, "bash", script)
	return dir
}

// renderCompose validates the file for CockroachDB and returns its services. dir is the result of runPrepare.
func renderCompose(t *testing.T, dir string) map[string]composeService {
	t.Helper()
	config := run(t, nil, "docker-compose", "--file", "../compose/cockroachdb/compose.yaml",
		"--env-file", filepath.Join(dir, ".env"), "config")
	return decode[composeProject](t, config)[0].Services
}

func TestComposeCockroachDBServicesAreValidAndConsistent(t *testing.T) {
	t.Parallel()
	dir := runPrepare(t)
	services := renderCompose(t, dir)
	balancer, prometheus := string(readFile(t, "../compose/cockroachdb/haproxy.cfg")), string(readFile(t, "../compose/cockroachdb/prometheus.yaml"))

	t.Run("the binary accepts every variable", func(t *testing.T) {
		require.Equal(t, "likewise", services["migrate"].Image, "the loop below finds nodes by this image name")
		for _, service := range services {
			if service.Image == "likewise" {
				requireValidFlags(t, service.Command[0], service.Environment, filepath.Join(dir, "secrets"))
			}
		}
	})
	t.Run("every host name is a service", func(t *testing.T) {
		text := string(toJSON(t, services)) + balancer + prometheus
		for _, host := range regexp.MustCompile(`\b(likewise|roach)-\w+-\d+`).FindAllString(text, -1) {
			require.Contains(t, services, host)
		}
	})
	t.Run("HAProxy and Prometheus list every node", func(t *testing.T) {
		for name, service := range services {
			if strings.HasPrefix(name, "likewise-") {
				require.Contains(t, balancer, strings.Replace(service.Environment["LIKEWISE_LISTEN"], "0.0.0.0", name, 1))
				require.Contains(t, prometheus, strings.Replace(service.Environment["LIKEWISE_OPS_LISTEN"], "0.0.0.0", name, 1))
			}
		}
	})
	t.Run("nodes trust the address that HAProxy reports", func(t *testing.T) {
		require.Contains(t, balancer, "option forwardfor")
		require.NotEmpty(t, services["likewise-eu-1"].Environment["LIKEWISE_TRUSTED_PROXIES"])
	})
	t.Run("ports are published on loopback only", func(t *testing.T) {
		publishers := map[string]string{}
		for name, service := range services {
			for _, port := range service.Ports {
				require.Equal(t, "127.0.0.1", port.HostIP, name)
				require.NotContains(t, publishers, port.Published, name)
				publishers[port.Published] = name
			}
		}
	})
	t.Run("mounted files exist", func(t *testing.T) {
		for name, service := range services {
			for _, volume := range service.Volumes {
				if volume.Type == "bind" && filepath.Base(volume.Source) != "secrets" { // the script prepare creates that folder
					_, err := os.Stat(volume.Source)
					require.NoError(t, err, name)
				}
			}
		}
	})
}

func TestComposePrepareScriptCreatesOwnerOnlySecrets(t *testing.T) {
	t.Parallel()
	dir := runPrepare(t)
	path := func(name string) string { return filepath.Join(dir, name) }

	require.NoFileExists(t, path("secrets/ca.key"))

	for _, secret := range []string{"secrets/node.key", ".env"} {
		info, err := os.Stat(path(secret))
		require.NoError(t, err)
		require.Zero(t, info.Mode().Perm()&0o077, "only the owner may read %s", secret)

		before := readFile(t, path(secret))
		run(t, nil, "bash", path("prepare"))
		require.Equal(t, before, readFile(t, path(secret)), "running prepare again must not change %s", secret)
	}
}
