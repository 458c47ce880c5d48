package check

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

// manifests are what a target gives, read strictly: a field that Kubernetes does
// not know is an error.
type manifests struct {
	region       string // whose namespace they are in; empty for none
	namespaces   []corev1.Namespace
	configs      []corev1.ConfigMap
	services     []corev1.Service
	sets         []appsv1.StatefulSet
	jobs         []batchv1.Job
	budgets      []policyv1.PodDisruptionBudget
	certificates []certificate
	issuers      []certificate
	monitors     []podMonitor
}

// kinds are what may be in a target, each with how it is read into m.
func kinds(m *manifests) map[string]func(*testing.T, []byte) {
	return map[string]func(*testing.T, []byte){
		"Namespace":           into(&m.namespaces),
		"ConfigMap":           into(&m.configs),
		"Service":             into(&m.services),
		"StatefulSet":         into(&m.sets),
		"Job":                 into(&m.jobs),
		"PodDisruptionBudget": into(&m.budgets),
		"Certificate":         into(&m.certificates),
		"ClusterIssuer":       into(&m.issuers),
		"PodMonitor":          into(&m.monitors),
	}
}

func into[T any](list *[]T) func(*testing.T, []byte) {
	return func(t *testing.T, text []byte) {
		t.Helper()
		var object T
		require.NoError(t, yaml.UnmarshalStrict(text, &object), string(text))
		*list = append(*list, object)
	}
}

// certificate is as much of cert-manager's types as is used: any other field of
// theirs is an error here.
type certificate struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		CA         map[string]string `json:"ca"`
		SecretName string            `json:"secretName"`
		CommonName string            `json:"commonName"`
		IssuerRef  struct {
			Name string `json:"name"`
			Kind string `json:"kind"`
		} `json:"issuerRef"`
		DNSNames    []string `json:"dnsNames"`
		IPAddresses []string `json:"ipAddresses"`
		Usages      []string `json:"usages"`
		PrivateKey  struct {
			Algorithm      string `json:"algorithm"`
			Size           int    `json:"size"`
			RotationPolicy string `json:"rotationPolicy"`
		} `json:"privateKey"`
		Duration    metav1.Duration `json:"duration"`
		RenewBefore metav1.Duration `json:"renewBefore"`
	} `json:"spec"`
}

// build makes what a folder of ../k8s gives.
func build(t *testing.T, folder string) manifests {
	t.Helper()
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), "../k8s/"+folder)
	require.NoError(t, err)
	var m manifests
	readers := kinds(&m)
	for _, resource := range built.Resources() {
		id := resource.CurId()
		require.Contains(t, readers, id.Kind, "nobody checks this kind")
		text, err := resource.AsYAML()
		require.NoError(t, err)
		readers[id.Kind](t, text)
		if region, ok := strings.CutPrefix(resource.GetNamespace(), "likewise-"); ok {
			m.region = region
		}
	}
	return m
}

func regions(t *testing.T) []string {
	t.Helper()
	entries, err := os.ReadDir("../k8s/regions")
	require.NoError(t, err)
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	require.Equal(t, []string{"ap", "eu", "us"}, names)
	return names
}

// eachRegion runs a test on what each overlay gives.
func eachRegion(t *testing.T, test func(*testing.T, manifests)) {
	t.Helper()
	t.Parallel()
	for _, region := range regions(t) {
		t.Run(region, func(t *testing.T) {
			t.Parallel()
			m := build(t, "regions/"+region)
			require.Equal(t, region, m.region)
			test(t, m)
		})
	}
}

// eachTarget is eachRegion, and what is done once.
func eachTarget(t *testing.T, test func(*testing.T, manifests)) {
	t.Helper()
	eachRegion(t, test)
	t.Run("prepare", func(t *testing.T) {
		t.Parallel()
		test(t, build(t, "prepare"))
	})
}

// pods are all templates, by the name of what they belong to.
func (m manifests) pods() map[string]corev1.PodTemplateSpec {
	pods := map[string]corev1.PodTemplateSpec{}
	for _, set := range m.sets {
		pods[set.Name] = set.Spec.Template
	}
	for _, job := range m.jobs {
		pods[job.Name] = job.Spec.Template
	}
	return pods
}

// environment is what a container sees, as far as it can be known here.
func (m manifests) environment(t *testing.T, c corev1.Container) map[string]string {
	t.Helper()
	env := map[string]string{}
	for _, from := range c.EnvFrom {
		for _, config := range m.configs {
			if config.Name == from.ConfigMapRef.Name {
				maps.Copy(env, config.Data)
			}
		}
	}
	for _, v := range c.Env {
		value := v.Value
		if from := v.ValueFrom; from != nil {
			switch {
			case from.FieldRef != nil:
				value = map[string]string{"metadata.name": "likewise-0", "metadata.namespace": "likewise-" + m.region, "status.podIP": "10.1.2.3"}[from.FieldRef.FieldPath]
			case from.SecretKeyRef != nil:
				value = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
			}
		}
		for name, known := range env {
			value = strings.ReplaceAll(value, "$("+name+")", known)
		}
		require.NotContains(t, value, "$(", "%s refers to what comes later or nowhere", v.Name)
		env[v.Name] = value
	}
	return env
}
