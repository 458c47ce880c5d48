package check

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// project loads deploy/compose as docker compose would, against the schema.
func project(t *testing.T) *types.Project {
	t.Helper()
	made, err := material()
	require.NoError(t, err)
	options, err := cli.NewProjectOptions([]string{"../compose/compose.yaml"},
		cli.WithEnv(made.environment(t)), cli.WithResolvedPaths(true))
	require.NoError(t, err)
	p, err := options.LoadProject(t.Context())
	require.NoError(t, err)
	return p
}

// named returns the services whose name begins so, in order.
func named(p *types.Project, prefix string) []types.ServiceConfig {
	var found []types.ServiceConfig
	for _, name := range slices.Sorted(maps.Keys(p.Services)) {
		if strings.HasPrefix(name, prefix) {
			found = append(found, p.Services[name])
		}
	}
	return found
}

func TestComposeRunsNineDatabaseNodesInThreeRegions(t *testing.T) {
	t.Parallel()
	p := project(t)
	perRegion := map[string]int{}
	for _, service := range named(p, "roach-") {
		region := strings.Split(service.Name, "-")[1]
		perRegion[region]++
		require.Equal(t, "start", service.Command[0])
		require.Contains(t, service.Command, "--locality=region="+region+",zone="+strings.TrimPrefix(service.Name, "roach-"))
		require.Contains(t, service.Command, "--advertise-addr="+service.Name)
		for _, arg := range service.Command {
			if seeds, ok := strings.CutPrefix(arg, "--join="); ok {
				requireServices(t, p, strings.Split(seeds, ","))
			}
		}
	}
	require.Equal(t, map[string]int{"eu": 3, "us": 3, "ap": 3}, perRegion)
}

func TestComposeStartsEachNodeWithFlagsThatThereAre(t *testing.T) {
	t.Parallel()
	p := project(t)
	nodes := named(p, "likewise-")
	require.Len(t, nodes, 6)
	for _, service := range nodes {
		env := variables(service)
		region := strings.Split(service.Name, "-")[1]
		require.Equal(t, region, env["LIKEWISE_REGION"])
		require.Equal(t, service.Name, "likewise-"+env["LIKEWISE_NAME"])
		require.Equal(t, service.Name+":7947", env["LIKEWISE_PEER_ADVERTISE"])
		requireServices(t, p, strings.Split(env["LIKEWISE_JOIN"], ","))
		for _, host := range databaseHosts(t, env["LIKEWISE_DATABASE_URL"]) {
			require.Contains(t, host, "roach-"+region+"-")
			requireServices(t, p, []string{host})
		}
		require.Equal(t, types.ServiceConditionCompletedSuccessfully, service.DependsOn["migrate"].Condition)
		requireParsed(t, program{service.Name, service.Command[0], env})
	}
	migrate := p.Services["migrate"]
	requireParsed(t, program{"migrate", migrate.Command[0], variables(migrate)})
	require.Equal(t, types.ServiceConditionCompletedSuccessfully, migrate.DependsOn["init"].Condition)
}

func variables(service types.ServiceConfig) map[string]string {
	env := map[string]string{}
	for name, value := range service.Environment {
		if value != nil {
			env[name] = *value
		}
	}
	return env
}

// databaseHosts returns those of a URL, which may name several.
func databaseHosts(t *testing.T, url string) []string {
	t.Helper()
	_, rest, ok := strings.Cut(url, "@")
	require.True(t, ok, url)
	hosts, _, ok := strings.Cut(rest, "/")
	require.True(t, ok, url)
	return strings.Split(hosts, ",")
}

func requireServices(t *testing.T, p *types.Project, addrs []string) {
	t.Helper()
	require.NotEmpty(t, addrs)
	for _, addr := range addrs {
		host, _, _ := strings.Cut(addr, ":")
		require.Contains(t, p.Services, host)
	}
}

func TestComposeIsForThisMachineAlone(t *testing.T) {
	t.Parallel()
	taken := map[string]string{}
	for name, service := range project(t).Services {
		for _, port := range service.Ports {
			require.Equal(t, "127.0.0.1", port.HostIP, name)
			require.Empty(t, taken[port.Published], "port %s of %s", port.Published, name)
			taken[port.Published] = name
		}
	}
	require.Equal(t, "balancer", taken["8080"])
}

func TestWhatComposeMountsIsThere(t *testing.T) {
	t.Parallel()
	for name, service := range project(t).Services {
		for _, volume := range service.Volumes {
			if volume.Type != types.VolumeTypeBind || strings.HasSuffix(volume.Source, "/secrets") { // prepare makes those
				continue
			}
			require.FileExists(t, orIn(volume.Source), name)
		}
	}
}

// orIn returns a path or, of a folder, the first file in it.
func orIn(path string) string {
	entries, err := os.ReadDir(path)
	if err != nil || len(entries) == 0 {
		return path
	}
	return path + "/" + entries[0].Name()
}

// The balancer and Prometheus have files of their own, which name services.
func TestTheBalancerAndPrometheusKnowEachNode(t *testing.T) {
	t.Parallel()
	p := project(t)
	balancer, err := os.ReadFile("../compose/haproxy.cfg")
	require.NoError(t, err)
	backends := map[string]int{}
	for _, match := range regexp.MustCompile(`(?m)^  server \S+ (\S+):8080( backup)?$`).FindAllStringSubmatch(string(balancer), -1) {
		requireServices(t, p, match[1:2])
		backends[match[1]]++
	}
	for _, port := range p.Services["balancer"].Ports {
		require.Contains(t, string(balancer), "  bind :"+port.Published+"\n")
	}

	text, err := os.ReadFile("../compose/prometheus.yaml")
	require.NoError(t, err)
	var config struct {
		Global        map[string]string `json:"global"`
		RuleFiles     []string          `json:"rule_files"`
		ScrapeConfigs []struct {
			JobName       string `json:"job_name"`
			MetricsPath   string `json:"metrics_path"`
			StaticConfigs []struct {
				Labels  map[string]string `json:"labels"`
				Targets []string          `json:"targets"`
			} `json:"static_configs"`
		} `json:"scrape_configs"`
	}
	require.NoError(t, yaml.UnmarshalStrict(text, &config))
	scraped := map[string]bool{}
	for _, job := range config.ScrapeConfigs {
		for _, group := range job.StaticConfigs {
			requireServices(t, p, group.Targets)
			for _, target := range group.Targets {
				host, port, _ := strings.Cut(target, ":")
				scraped[host] = true
				if job.JobName == "likewise" {
					require.Equal(t, new("0.0.0.0:"+port), p.Services[host].Environment["LIKEWISE_OPS_LISTEN"])
				}
				require.Equal(t, group.Labels["region"], strings.Split(host, "-")[1])
			}
		}
	}
	for _, service := range append(named(p, "likewise-"), named(p, "roach-")...) {
		require.True(t, scraped[service.Name], "nobody asks %s for its metrics", service.Name)
	}
	for _, service := range named(p, "likewise-") {
		require.Positive(t, backends[service.Name], "nobody is sent to %s", service.Name)
	}
}
