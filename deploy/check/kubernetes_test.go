//go:build environments

package check

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// eachTarget runs a subtest for each folder of ../k8s that an operator applies, and that has pods.
func eachTarget(t *testing.T, test func(*testing.T, manifests)) {
	t.Helper()
	for _, folder := range append(overlays(t), "prepare", "relay") {
		t.Run(folder, func(t *testing.T) {
			m := loadManifests(t, folder)
			require.NotEmpty(t, m.pods())
			test(t, m)
		})
	}
}

// The API server checks the Pod Security Standard "restricted". That standard does not include these two settings.
func TestKubernetesPodsHaveNoTokenAndLimitedMemory(t *testing.T) {
	t.Parallel()
	eachTarget(t, func(t *testing.T, m manifests) {
		for name, pod := range m.pods() {
			require.Equal(t, new(false), pod.Spec.AutomountServiceAccountToken, name)
			for _, c := range pod.Spec.Containers {
				require.NotEmpty(t, c.Resources.Limits.Memory, name)
			}
		}
	})
}

func TestKubernetesVolumesReferToExistingResources(t *testing.T) {
	t.Parallel()
	eachTarget(t, func(t *testing.T, m manifests) {
		for name, pod := range m.pods() {
			for _, volume := range pod.Spec.Volumes {
				if volume.ConfigMap.Name != "" {
					require.NotEmpty(t, m.configMap(t, volume.ConfigMap.Name), name)
				} else if volume.EmptyDir == nil {
					require.Contains(t, m.secrets(), volume.Secret.SecretName, name)
				}
			}
		}
	})
}

func TestKubernetesEnvironmentVariablesMatchLikewiseFlags(t *testing.T) {
	t.Parallel()
	secretsDir := filepath.Join(runPrepare(t), "secrets")
	eachTarget(t, func(t *testing.T, m manifests) {
		var checked int
		for name, pod := range m.pods() {
			c := pod.Spec.Containers[0]
			if env := m.environment(t, c); strings.Contains(c.Image, "likewise") {
				if c.Args[0] != "relay" { // TestKubernetesPodsServeLikeOnPostgreSQL runs the relay
					requireValidFlags(t, c.Args[0], env, secretsDir)
				}
				require.Equal(t, new(false), pod.Spec.EnableServiceLinks, "the Service likewise would add LIKEWISE_ variables to %s", name)
				checked++
			}
		}
		require.Positive(t, checked)
	})
}

// R48: the Job, three nodes and the relay run as processes, with loopback addresses in place of the pods' addresses.
func TestKubernetesPodsServeLikeOnPostgreSQL(t *testing.T) {
	t.Parallel()
	m := loadManifests(t, "postgres", "relay")
	binary, database := testcluster.Binary(t), storagetest.EmptyURL(t)
	// envArgs returns the arguments for the program env, which lets a later variable replace an earlier variable.
	envArgs := func(pod string, replaced map[string]string) (args []string) {
		args = []string{"--chdir", t.TempDir()}
		c := m.pods()[pod].Spec.Containers[0]
		for name, value := range m.environment(t, c) {
			args = append(args, name+"="+value)
		}
		for name, value := range replaced {
			args = append(args, "LIKEWISE_"+name+"="+value)
		}
		return slices.Concat(args, []string{"LIKEWISE_DATABASE_URL=" + database, binary}, c.Args)
	}
	run(t, nil, "env", envArgs("likewise-migrate", nil)...)

	secrets, seed := filepath.Join(runPrepare(t), "secrets"), testcluster.FreeAddr(t)
	var nodes []string
	var ops string
	for i, gossip := range []string{seed, testcluster.FreeAddr(t), testcluster.FreeAddr(t)} {
		api, peer := testcluster.FreeAddr(t), testcluster.FreeAddr(t)
		ops = testcluster.FreeAddr(t)
		requireRunning := start(t, "env", envArgs("likewise", map[string]string{
			"NAME": fmt.Sprint("eu-", i), "LISTEN": api, "OPS_LISTEN": ops, "JOIN": seed,
			"GOSSIP_LISTEN": gossip, "GOSSIP_ADVERTISE": gossip, "PEER_LISTEN": peer, "PEER_ADVERTISE": peer,
			"PEER_CA": secrets + "/ca.pem", "PEER_CERT": secrets + "/node.pem", "PEER_KEY": secrets + "/node.key",
		})...)
		wait.Until(t, "the node is healthy", func() bool {
			requireRunning()
			return exec.CommandContext(t.Context(), "env", "LIKEWISE_LISTEN="+api, binary, "healthcheck").Run() == nil
		})
		nodes = append(nodes, api)
	}
	call := func(args ...string) string {
		return string(run(t, nil, "env", append([]string{"LIKEWISE_JWT_SECRET=" + sampleKey, binary}, args...)...))
	}
	call("set", "cat", "like", "--user", "alice", "--addr", nodes[2])
	require.Contains(t, call("get", "cat", "--user", "alice", "--json", "--addr", nodes[0]), `"LIKE"`)

	var delivered atomic.Bool
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { delivered.Store(true) }))
	defer webhook.Close()

	relay := envArgs("likewise-relay", map[string]string{"ADDR": ops, "TO": webhook.URL, "WEBHOOK_SECRET": sampleKey})
	start(t, "env", append(relay, "--from=oldest", "--metrics-listen=127.0.0.1:0")...)
	wait.Until(t, "the relay delivers the like", delivered.Load)
}

// No port is open to every source, and the policies name each port of the nodes. The nodes trust no network by default.
func TestKubernetesNetworkPoliciesCoverEveryPort(t *testing.T) {
	t.Parallel()
	for _, folder := range overlays(t) {
		m := loadManifests(t, folder)
		nodes := m.pods()["likewise"]
		require.Equal(t, "none", m.environment(t, nodes.Spec.Containers[0])["LIKEWISE_TRUSTED_PROXIES"], folder)

		admitsProxy := map[int]bool{}
		for _, r := range m {
			for _, rule := range r.Spec.Ingress {
				require.Equal(t, []*pod{nodes}, selectPods(m, r.Spec.PodSelector), folder)
				require.NotEmpty(t, rule.Ports, "%s: a rule without ports opens all ports", folder)
				require.NotEmpty(t, rule.From, "%s: a rule without sources admits every pod", folder)
				for _, port := range rule.Ports {
					admitsProxy[port.Port] = strings.Contains(fmt.Sprint(rule.From), "likewise-proxy:true")
					isForNodes := strings.Contains(fmt.Sprint(rule.From), "app.kubernetes.io/name:likewise")
					require.Equal(t, port.Port == 7946 || port.Port == 7947, isForNodes, "%s: only the peers' ports require the nodes' label", folder)
				}
			}
		}
		want := map[int]bool{}
		for _, port := range nodes.Spec.Containers[0].Ports {
			want[port.ContainerPort] = port.Name == "http"
		}
		require.Equal(t, want, admitsProxy, folder)
	}
}

// Each Service, PodDisruptionBudget and PodMonitor selects the pods of one StatefulSet,
// and names only ports of these pods.
func TestKubernetesSelectorsMatchPods(t *testing.T) {
	t.Parallel()
	for _, folder := range overlays(t) {
		m := loadManifests(t, folder, "relay", "monitoring")
		if folder != "postgres" {
			m = append(m, loadManifests(t, "monitoring/cockroachdb")...)
		}
		for _, r := range m {
			if r.Spec.Selector == nil {
				continue
			}
			name := folder + ": " + r.Kind + " " + r.Metadata.Name
			selected := selectPods(m, r.Spec.Selector)
			require.Len(t, selected, 1, name)
			var ports []string
			for _, port := range selected[0].Spec.Containers[0].Ports {
				ports = append(ports, port.Name)
			}
			for _, port := range r.Spec.Ports {
				require.Contains(t, ports, port.TargetPort, name)
				require.NotEqual(t, "ops", port.TargetPort, "%s exposes metrics and profiles, which need no token", name)
			}
			for _, endpoint := range r.Spec.PodMetricsEndpoints {
				require.Contains(t, ports, endpoint.Port, name)
			}
		}
	}
}

// selectPods returns the pod templates that have all labels of a selector.
func selectPods(m manifests, selector map[string]any) []*pod {
	if labels, ok := selector["matchLabels"].(map[string]any); ok {
		selector = labels
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(m.pods())), func(p *pod) bool {
		for name, value := range selector {
			if p.Metadata.Labels[name] != value {
				return true
			}
		}
		return false
	})
}
