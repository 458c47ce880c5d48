//go:build environments

package check

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// eachTarget runs a subtest for each set of Kubernetes manifests that an operator applies: the set of each region, and
// the set in the folder k8s/prepare.
func eachTarget(t *testing.T, test func(*testing.T, manifests)) {
	t.Helper()
	for _, folder := range append(regionFolders(t), "prepare") {
		t.Run(folder, func(t *testing.T) {
			m := manifests(decode[resource](t, kustomize(t, folder)))
			require.NotEmpty(t, m.pods())
			test(t, m)
		})
	}
}

// kubectl-convert decodes resources into the API types of Kubernetes, and drops unknown fields.
// A misspelled field is therefore missing from its output.
func TestKubernetesManifestsHaveOnlyKnownFields(t *testing.T) {
	t.Parallel()
	for _, folder := range append(regionFolders(t), "prepare", "issuer", "monitoring") {
		builtIn := slices.DeleteFunc(decode[map[string]any](t, kustomize(t, folder)), func(r map[string]any) bool {
			return strings.Contains(fmt.Sprint(r["apiVersion"]), ".") // a custom resource, such as cert-manager.io/v1
		})
		if len(builtIn) == 0 {
			continue
		}
		list := toJSON(t, map[string]any{"apiVersion": "v1", "kind": "List", "items": builtIn})
		converted := run(t, list, "kubectl-convert", "--local", "--filename", "-")
		requireFieldsKept(t, folder, decode[any](t, list)[0], decode[any](t, converted)[0])
	}
}

// requireFieldsKept compares two JSON values. Every field in the parameter [before] must also exist in the parameter
// [after].
func requireFieldsKept(t *testing.T, path string, before, after any) {
	t.Helper()
	require.NotNil(t, after, "Kubernetes does not know the field %s", path)
	switch before := before.(type) {
	case map[string]any:
		object, _ := after.(map[string]any)
		for name, value := range before {
			requireFieldsKept(t, path+"."+name, value, object[name])
		}
	case []any:
		array, _ := after.([]any)
		require.Len(t, array, len(before), path)
		for i, value := range before {
			requireFieldsKept(t, fmt.Sprintf("%s[%d]", path, i), value, array[i])
		}
	}
}

func TestKubernetesPodsHaveLeastPrivilege(t *testing.T) {
	t.Parallel()
	eachTarget(t, func(t *testing.T, m manifests) {
		for name, pod := range m.pods() {
			require.Equal(t, new(false), pod.Spec.AutomountServiceAccountToken, name)
			require.True(t, pod.Spec.SecurityContext.RunAsNonRoot, name)
			require.Equal(t, "RuntimeDefault", pod.Spec.SecurityContext.SeccompProfile.Type, name)
			for _, c := range pod.Spec.Containers {
				require.Equal(t, new(false), c.SecurityContext.AllowPrivilegeEscalation, name)
				require.Equal(t, []string{"ALL"}, c.SecurityContext.Capabilities.Drop, name)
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
				} else {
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
				requireValidFlags(t, c.Args[0], env, secretsDir)
				require.Equal(t, new(false), pod.Spec.EnableServiceLinks, "the Service likewise would add LIKEWISE_ variables to %s", name)
				checked++
			}
		}
		require.Equal(t, 1, checked)
	})
}

// Each Service, PodDisruptionBudget and PodMonitor selects the pods of one StatefulSet,
// and names only ports of these pods.
func TestKubernetesSelectorsMatchPods(t *testing.T) {
	t.Parallel()
	monitors := decode[resource](t, kustomize(t, "monitoring"))
	for _, folder := range regionFolders(t) {
		m := manifests(slices.Concat(decode[resource](t, kustomize(t, folder)), monitors))
		for _, r := range m {
			if r.Spec.Selector == nil {
				continue
			}
			name := folder + ": " + r.Kind + " " + r.Metadata.Name
			selected := selectPods(m, r.Spec.Selector)
			require.Len(t, selected, 1, name)
			ports := selected[0].Spec.Containers[0].Ports
			for _, port := range r.Spec.Ports {
				require.Contains(t, ports, reference{Name: port.TargetPort}, name)
				require.NotEqual(t, "ops", port.TargetPort, "%s exposes metrics and profiles, which need no token", name)
			}
			for _, endpoint := range r.Spec.PodMetricsEndpoints {
				require.Contains(t, ports, reference{Name: endpoint.Port}, name)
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
