package check

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	promlabels "github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// podMonitor is as much of the Prometheus operator's type as is used: any other
// field of it is an error here.
type podMonitor struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		Selector            metav1.LabelSelector `json:"selector"`
		PodMetricsEndpoints []struct {
			Port      string `json:"port"`
			Scheme    string `json:"scheme"`
			Path      string `json:"path"`
			TLSConfig struct {
				CA struct {
					Secret corev1.SecretKeySelector `json:"secret"`
				} `json:"ca"`
				ServerName string `json:"serverName"`
			} `json:"tlsConfig"`
			Relabelings []rule `json:"relabelings"`
		} `json:"podMetricsEndpoints"`
	} `json:"spec"`
}

// rule is one of relabelling, as the operator spells its fields.
type rule struct {
	SourceLabels model.LabelNames `json:"sourceLabels"`
	Regex        string           `json:"regex"`
	TargetLabel  string           `json:"targetLabel"`
	Action       relabel.Action   `json:"action"`
}

// scrapeRule is a rule as Prometheus spells its fields.
type scrapeRule struct {
	SourceLabels model.LabelNames `json:"source_labels"`
	Regex        string           `json:"regex"`
	TargetLabel  string           `json:"target_label"`
	Action       relabel.Action   `json:"action"`
}

// scrapeFile is as much of Prometheus' configuration as k8s/monitoring uses.
type scrapeFile struct {
	ScrapeConfigs []struct {
		JobName             string            `json:"job_name"`
		Scheme              string            `json:"scheme"`
		MetricsPath         string            `json:"metrics_path"`
		TLSConfig           map[string]string `json:"tls_config"`
		KubernetesSDConfigs []struct {
			Role       string              `json:"role"`
			Namespaces map[string][]string `json:"namespaces"`
		} `json:"kubernetes_sd_configs"`
		RelabelConfigs []scrapeRule `json:"relabel_configs"`
	} `json:"scrape_configs"`
}

// target is a port of a pod as Prometheus discovers it.
func target(m manifests, pod corev1.PodTemplateSpec, port string) promlabels.Labels {
	name := pod.Labels["app.kubernetes.io/name"]
	return promlabels.FromMap(map[string]string{
		"__address__":                                        "10.1.2.3:8080",
		"__meta_kubernetes_namespace":                        "likewise-" + m.region,
		"__meta_kubernetes_pod_name":                         name + "-0",
		"__meta_kubernetes_pod_container_port_name":          port,
		"__meta_kubernetes_pod_label_app_kubernetes_io_name": name,
	})
}

// relabelled returns what a target's series will have, or that it is not asked.
func relabelled(t *testing.T, of promlabels.Labels, job string, rules []rule) (map[string]string, bool) {
	t.Helper()
	builder := promlabels.NewBuilder(of).Set("job", job)
	for _, r := range rules {
		config := relabel.DefaultRelabelConfig
		config.SourceLabels, config.TargetLabel = r.SourceLabels, r.TargetLabel
		if r.Regex != "" {
			config.Regex = relabel.MustNewRegexp(r.Regex)
		}
		if r.Action != "" {
			config.Action = r.Action
		}
		require.NoError(t, config.Validate(model.LegacyValidation))
		if !relabel.ProcessBuilder(builder, &config) {
			return nil, false
		}
	}
	made := builder.Labels().Map()
	for name := range made {
		if strings.HasPrefix(name, "__") {
			delete(made, name)
		}
	}
	return made, true
}

// The alerts and the dashboard want these labels.
func wanted(m manifests, name string) map[string]string {
	return map[string]string{"job": name, "region": m.region, "instance": name + "-0"}
}

func TestTheOperatorLabelsWhatItScrapes(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		scraped := map[string]int{}
		for _, monitor := range build(t, "monitoring").monitors {
			require.Empty(t, monitor.Namespace, "it goes to the namespace of each region")
			selector, err := metav1.LabelSelectorAsSelector(&monitor.Spec.Selector)
			require.NoError(t, err)
			for name, pod := range m.pods() {
				if !selector.Matches(labels.Set(pod.Labels)) {
					continue
				}
				for _, endpoint := range monitor.Spec.PodMetricsEndpoints {
					scraped[name+":"+endpoint.Port]++
					requirePort(t, pod.Spec.Containers[0], endpoint.Port)
					made, asked := relabelled(t, target(m, pod, endpoint.Port), "likewise-"+m.region+"/"+monitor.Name, endpoint.Relabelings)
					require.True(t, asked)
					require.Equal(t, wanted(m, name), made)
					if ca := endpoint.TLSConfig.CA.Secret; ca.Name != "" {
						requireServerName(t, m, ca.Name, endpoint.TLSConfig.ServerName)
					}
				}
			}
		}
		require.Equal(t, map[string]int{"likewise:ops": 1, "cockroachdb:http": 1}, scraped)
	})
}

// requireServerName wants a certificate to be for a name.
func requireServerName(t *testing.T, m manifests, secret, name string) {
	t.Helper()
	require.True(t, slices.ContainsFunc(m.certificates, func(c certificate) bool {
		return c.Spec.SecretName == secret && slices.Contains(c.Spec.DNSNames, name)
	}), "%s is not for %s", secret, name)
}

func TestPrometheusAloneLabelsWhatItScrapes(t *testing.T) {
	eachRegion(t, func(t *testing.T, m manifests) {
		text, err := os.ReadFile("../k8s/monitoring/scrape.yaml")
		require.NoError(t, err)
		var file scrapeFile
		require.NoError(t, yaml.UnmarshalStrict(text, &file))
		scraped := map[string]int{}
		for _, job := range file.ScrapeConfigs {
			require.Len(t, job.KubernetesSDConfigs, 1)
			require.Equal(t, "pod", job.KubernetesSDConfigs[0].Role)
			require.Contains(t, job.KubernetesSDConfigs[0].Namespaces["names"], "likewise-"+m.region)
			if name := job.TLSConfig["server_name"]; name != "" {
				requireServerName(t, m, "cockroachdb-node", name)
			}
			var rules []rule
			for _, r := range job.RelabelConfigs {
				rules = append(rules, rule(r))
			}
			for name, pod := range m.pods() {
				for _, port := range pod.Spec.Containers[0].Ports {
					made, asked := relabelled(t, target(m, pod, port.Name), job.JobName, rules)
					if asked {
						scraped[name+":"+port.Name]++
						require.Equal(t, wanted(m, name), made)
					}
				}
			}
		}
		require.Equal(t, map[string]int{"likewise:ops": 1, "cockroachdb:http": 1}, scraped)
	})
}

// A second way to be found would count everything twice.
func TestPodsAreScrapedOnce(t *testing.T) {
	eachTarget(t, func(t *testing.T, m manifests) {
		for name, pod := range m.pods() {
			for annotation := range pod.Annotations {
				require.NotContains(t, annotation, "prometheus.io", name)
			}
		}
	})
}
