package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestEachRegionHasBothDatabaseAndNodes(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		var names []string
		for _, set := range m.sets {
			names = append(names, set.Name)
			require.EqualValues(t, 3, *set.Spec.Replicas)
			require.Equal(t, "likewise-"+m.region, set.Namespace)
		}
		require.Equal(t, []string{"cockroachdb", "likewise"}, names)
		require.Len(t, m.namespaces, 1)
	})
}

// A Job's template cannot be changed: were one in a region's target, the next apply
// with another image would fail.
func TestWhatIsDoneOnceIsATargetOfItsOwn(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		require.Empty(t, m.jobs)
	})
	t.Run("prepare", func(t *testing.T) {
		t.Parallel()
		m := build(t, "prepare")
		require.Equal(t, "eu", m.region)
		require.Empty(t, m.sets)
		var names []string
		for _, job := range m.jobs {
			names = append(names, job.Name)
			require.Equal(t, "likewise-eu", job.Namespace)
			kept := time.Duration(*job.Spec.TTLSecondsAfterFinished) * time.Second
			require.Equal(t, 24*time.Hour, kept, "long enough to read its log")
		}
		require.Equal(t, []string{"cockroachdb-init", "likewise-migrate"}, names)
	})
}

// A region's namespace holds certificates that were made, and not what makes them.
func TestOnlyCertManagerHasTheKeyOfTheCA(t *testing.T) {
	eachTarget(t, func(t *testing.T, m manifests) {
		require.Empty(t, m.issuers)
		for _, c := range m.certificates {
			require.Equal(t, "likewise-ca", c.Spec.IssuerRef.Name)
			require.Equal(t, "ClusterIssuer", c.Spec.IssuerRef.Kind)
		}
		for name, pod := range m.pods() {
			for _, volume := range pod.Spec.Volumes {
				require.False(t, volume.Secret != nil && volume.Secret.SecretName == "likewise-ca", name)
			}
		}
	})
	t.Run("issuer", func(t *testing.T) {
		t.Parallel()
		m := build(t, "issuer")
		require.Len(t, m.issuers, 1)
		require.Equal(t, "likewise-ca", m.issuers[0].Name)
		require.Equal(t, "likewise-ca", m.issuers[0].Spec.CA["secretName"])
		require.Empty(t, m.region, "it belongs to no namespace")
		require.Empty(t, m.issuers[0].Namespace)
	})
}

func TestEachSetIsProbedSpreadAndHasABudget(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		for _, set := range m.sets {
			pod := set.Spec.Template
			c := pod.Spec.Containers[0]
			require.NotNil(t, c.ReadinessProbe)
			require.NotNil(t, c.LivenessProbe)
			requirePort(t, c, c.ReadinessProbe.HTTPGet.Port.StrVal)
			selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
			require.NoError(t, err)
			require.True(t, selector.Matches(labels.Set(pod.Labels)))

			var topologies []string
			for _, spread := range pod.Spec.TopologySpreadConstraints {
				topologies = append(topologies, spread.TopologyKey)
				require.True(t, matches(t, spread.LabelSelector, pod), "%s spreads others", set.Name)
			}
			require.ElementsMatch(t, []string{"topology.kubernetes.io/zone", "kubernetes.io/hostname"}, topologies)

			var budgets int
			for _, budget := range m.budgets {
				if matches(t, budget.Spec.Selector, pod) {
					budgets++
					require.Equal(t, 1, budget.Spec.MaxUnavailable.IntValue())
				}
			}
			require.Equal(t, 1, budgets, set.Name)
		}
	})
}

func matches(t *testing.T, selector *metav1.LabelSelector, pod corev1.PodTemplateSpec) bool {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	require.NoError(t, err)
	return !s.Empty() && s.Matches(labels.Set(pod.Labels))
}

func requirePort(t *testing.T, c corev1.Container, name string) {
	t.Helper()
	require.True(t, slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.Name == name }), "%s has no port %s", c.Name, name)
}

func TestEachServiceLeadsToPodsAndTheirPorts(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		headless := map[string]bool{}
		for _, service := range m.services {
			headless[service.Name] = service.Spec.ClusterIP == corev1.ClusterIPNone
			var led int
			for _, set := range m.sets {
				if !labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(set.Spec.Template.Labels)) {
					continue
				}
				led++
				for _, port := range service.Spec.Ports {
					requirePort(t, set.Spec.Template.Spec.Containers[0], port.TargetPort.StrVal)
					require.NotEqual(t, "ops", port.TargetPort.StrVal, "a Service exposes the operators' port")
				}
			}
			require.Equal(t, 1, led, service.Name)
		}
		for _, set := range m.sets {
			require.True(t, headless[set.Spec.ServiceName], "%s has names only by a headless service", set.Name)
		}
	})
}

func TestWhatPodsMountIsMade(t *testing.T) {
	eachTarget(t, func(t *testing.T, m manifests) {
		secrets := []string{"likewise-gossip"} // which the README has an operator make
		for _, c := range m.certificates {
			secrets = append(secrets, c.Spec.SecretName)
			require.Greater(t, c.Spec.Duration.Duration, c.Spec.RenewBefore.Duration)
		}
		var configs []string
		for _, config := range m.configs {
			configs = append(configs, config.Name)
		}
		for name, pod := range m.pods() {
			volumes := map[string]bool{}
			for _, volume := range pod.Spec.Volumes {
				volumes[volume.Name] = true
				if volume.Secret != nil {
					require.Contains(t, secrets, volume.Secret.SecretName, name)
				}
				if volume.ConfigMap != nil {
					require.Contains(t, configs, volume.ConfigMap.Name, name)
				}
			}
			for _, mount := range pod.Spec.Containers[0].VolumeMounts {
				require.True(t, volumes[mount.Name] || mount.Name == "data", "%s mounts %s", name, mount.Name)
			}
			for _, from := range pod.Spec.Containers[0].EnvFrom {
				require.Contains(t, configs, from.ConfigMapRef.Name)
			}
			for _, env := range pod.Spec.Containers[0].Env {
				if from := env.ValueFrom; from != nil && from.SecretKeyRef != nil {
					require.Contains(t, secrets, from.SecretKeyRef.Name)
				}
				if from := env.ValueFrom; from != nil && from.ConfigMapKeyRef != nil {
					require.Contains(t, configs, from.ConfigMapKeyRef.Name)
				}
			}
		}
	})
}

func TestPodsHaveNoMoreRightsThanTheyNeed(t *testing.T) {
	eachTarget(t, func(t *testing.T, m manifests) {
		for name, pod := range m.pods() {
			require.False(t, *pod.Spec.AutomountServiceAccountToken, name)
			require.True(t, *pod.Spec.SecurityContext.RunAsNonRoot, name)
			require.Equal(t, corev1.SeccompProfileTypeRuntimeDefault, pod.Spec.SecurityContext.SeccompProfile.Type)
			c := pod.Spec.Containers[0].SecurityContext
			require.False(t, *c.AllowPrivilegeEscalation, name)
			require.Equal(t, []corev1.Capability{"ALL"}, c.Capabilities.Drop)
			require.False(t, pod.Spec.Containers[0].Resources.Limits.Memory().IsZero(), name)
		}
	})
}

// Every variable is a flag of the command, with a value that it takes, and every
// name in it is one that the manifests give.
func TestKubernetesStartsEachProgramWithFlagsThatThereAre(t *testing.T) {
	eachTarget(t, func(t *testing.T, m manifests) {
		var seen []string
		for name, pod := range m.pods() {
			c := pod.Spec.Containers[0]
			if !strings.Contains(c.Image, "likewise") {
				continue
			}
			seen = append(seen, name)
			env := m.environment(t, pod.Spec.Containers[0])
			requireParsed(t, program{name, c.Args[0], env})
			for _, host := range databaseHosts(t, env["LIKEWISE_DATABASE_URL"]) {
				require.Equal(t, "cockroachdb-public:26257", host)
			}
			if join := env["LIKEWISE_JOIN"]; join != "" {
				requireSeeds(t, strings.Split(join, ","))
			}
			require.False(t, *pod.Spec.EnableServiceLinks, "the service likewise would set flags")
		}
		require.Len(t, seen, 1)
		require.Contains(t, []string{"likewise", "likewise-migrate"}, seen[0])
	})
}

// requireSeeds wants names of pods that some region has.
func requireSeeds(t *testing.T, seeds []string) {
	t.Helper()
	for _, seed := range seeds {
		pod, rest, _ := strings.Cut(seed, ".likewise-peers.likewise-")
		region, rest, _ := strings.Cut(rest, ".")
		require.Contains(t, []string{"likewise-0", "likewise-1"}, pod, seed)
		require.Contains(t, regions(t), region, seed)
		require.Equal(t, "svc.cluster.local:7946", rest, seed)
	}
}

func TestTheDatabaseNodesFindEachOther(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		c := m.pods()["cockroachdb"].Spec.Containers[0]
		env := m.environment(t, c)
		for _, config := range m.configs {
			if strings.HasPrefix(config.Name, "cockroachdb-") {
				require.Equal(t, m.region, config.Data["REGION"])
			}
		}
		require.Contains(t, env, "POD_NAME")
		require.Contains(t, c.Args, "--locality=region=$(REGION)")
		require.Contains(t, c.Args, "--advertise-addr=$(POD_NAME).cockroachdb.$(POD_NAMESPACE).svc.cluster.local")
		var node certificate
		for _, c := range m.certificates {
			if c.Name == "cockroachdb-node" {
				node = c
			}
		}
		for _, arg := range c.Args {
			seeds, ok := strings.CutPrefix(arg, "--join=")
			if !ok {
				continue
			}
			for seed := range strings.SplitSeq(seeds, ",") {
				_, domain, _ := strings.Cut(seed, ".")
				require.Contains(t, node.Spec.DNSNames, "*."+domain, "the certificate is for the name that others call")
			}
		}
	})
}
