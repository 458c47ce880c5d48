//go:build environments

package check

import (
	"cmp"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const sampleKey = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=" // 32 bytes, as a gossip key has

// resource holds the fields that the tests read, for all kinds of Kubernetes resources.
type resource struct {
	Kind     string
	Metadata metadata
	Data     map[string]string // ConfigMap
	Spec     struct {
		Template            *pod                          // StatefulSet, Job
		Selector            map[string]any                // Service, PodDisruptionBudget, PodMonitor
		Ports               []struct{ TargetPort string } // Service
		PodMetricsEndpoints []struct{ Port string }       // PodMonitor
		SecretName          string                        // Certificate
		PodSelector         map[string]any                // NetworkPolicy
		Ingress             []struct {                    // NetworkPolicy
			From  []any
			Ports []struct{ Port int }
		}
	}
}

type metadata struct {
	Name   string
	Labels map[string]any
}

type pod struct {
	Metadata metadata
	Spec     struct {
		AutomountServiceAccountToken, EnableServiceLinks *bool
		Containers                                       []container
		Volumes                                          []struct {
			EmptyDir  *struct{}
			Secret    struct{ SecretName string }
			ConfigMap reference
		}
	}
}

type container struct {
	Image string
	Args  []string
	Ports []struct {
		Name          string
		ContainerPort int
	}
	EnvFrom []struct{ ConfigMapRef, SecretRef reference }
	Env     []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef                      struct{ FieldPath string }
			SecretKeyRef, ConfigMapKeyRef reference
		}
	}
	Resources struct{ Limits struct{ Memory string } }
}

type reference struct{ Name, Key string }

// manifests are the resources of one kustomization.
type manifests []resource

// kustomize renders a folder of ../k8s as a YAML stream.
func kustomize(t *testing.T, folder string) []byte {
	t.Helper()
	return run(t, nil, "kubectl", "kustomize", filepath.Join("../k8s", folder))
}

// loadManifests returns the resources of folders of ../k8s.
func loadManifests(t *testing.T, folders ...string) (m manifests) {
	for _, folder := range folders {
		m = append(m, decode[resource](t, kustomize(t, folder))...)
	}
	return m
}

// overlays returns the folders that deploy a region, relative to ../k8s.
func overlays(t *testing.T) []string {
	t.Helper()
	folders, err := filepath.Glob("../k8s/regions/*")
	require.NoError(t, err)
	require.NotEmpty(t, folders)
	for i := range folders {
		folders[i] = strings.TrimPrefix(folders[i], "../k8s/")
	}
	return append(folders, "postgres")
}

// pods returns the pod templates by the name of their StatefulSet or Job.
func (m manifests) pods() map[string]*pod {
	pods := map[string]*pod{}
	for _, r := range m {
		if r.Spec.Template != nil {
			pods[r.Metadata.Name] = r.Spec.Template
		}
	}
	return pods
}

// configMap returns the data of a ConfigMap, which must exist.
func (m manifests) configMap(t *testing.T, name string) map[string]string {
	t.Helper()
	for _, r := range m {
		if r.Kind == "ConfigMap" && r.Metadata.Name == name {
			return r.Data
		}
	}
	require.FailNow(t, "missing ConfigMap", name)
	return nil
}

// secrets returns the names of the secrets that pods may use: the secret of each
// Certificate, and the three that the operator creates. The CAs' keys are not among them.
func (m manifests) secrets() []string {
	names := []string{"likewise", "likewise-database", "cockroachdb-license"}
	for _, r := range m {
		if r.Kind == "Certificate" {
			names = append(names, r.Spec.SecretName)
		}
	}
	return names
}

// environment resolves a container's variables as the kubelet does.
// It uses sample values for pod fields and secrets.
func (m manifests) environment(t *testing.T, c container) map[string]string {
	t.Helper()
	fields := map[string]string{"metadata.name": "likewise-0", "metadata.namespace": "likewise-eu", "status.podIP": "10.1.2.3"}
	env := map[string]string{}
	for _, from := range c.EnvFrom {
		switch from.SecretRef.Name {
		case "":
			maps.Copy(env, m.configMap(t, from.ConfigMapRef.Name))
		case "likewise":
			env["LIKEWISE_DATABASE_URL"] = cmp.Or(env["LIKEWISE_DATABASE_URL"], "postgres://likewise@db/likewise")
			if c.Args[0] == "serve" { // migrate ignores these variables
				env["LIKEWISE_JWT_SECRET"], env["LIKEWISE_GOSSIP_KEY"] = sampleKey, sampleKey
			}
		}
	}
	for _, variable := range c.Env {
		value := variable.Value
		switch from := variable.ValueFrom; {
		case from.FieldRef.FieldPath != "":
			value = fields[from.FieldRef.FieldPath]
		case from.ConfigMapKeyRef.Name != "":
			value = m.configMap(t, from.ConfigMapKeyRef.Name)[from.ConfigMapKeyRef.Key]
		case from.SecretKeyRef.Name != "":
			require.Contains(t, m.secrets(), from.SecretKeyRef.Name)
			value = sampleKey
		}
		for name, earlier := range env {
			value = strings.ReplaceAll(value, "$("+name+")", earlier)
		}
		require.NotEmpty(t, value, variable.Name)
		require.NotContains(t, value, "$(", "%s refers to a variable that is not defined before it", variable.Name)
		env[variable.Name] = value
	}
	return env
}
