//go:build environments

package environments

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// R52. The demo runs its own PostgreSQL, because the follower's panels need standbys.
func TestPrometheusFillsDashboardAndRaisesNoAlertOnHealthyDemo(t *testing.T) {
	quiet := 5 * time.Minute
	if testing.Short() {
		quiet = 5 * time.Second
	}
	flags := []string{"--rate", "50", "--regions", "eu,us"}
	if dir := os.Getenv("LIKEWISE_POSTGRES_BIN"); dir != "" {
		flags = append(flags, "--postgres-bin", dir)
	}
	d := launchDemo(t, flags...)
	d.awaitOutput(t, "Ctrl-C stops everything", 1)
	p := startPrometheus(t, d)

	for _, query := range dashboardQueries(t) {
		p.await(t, "this query returns a number: "+query, func() bool { return len(p.query(t, query)) > 0 })
	}
	watched := fmt.Sprintf("min(count_over_time(up[1h])) >= %g", quiet.Seconds()) // one scrape a second
	wait.Within(t, quiet+wait.Timeout, "Prometheus has watched the demo for "+quiet.String(), func() bool { return len(p.query(t, watched)) > 0 })
	require.Empty(t, p.query(t, `max_over_time(ALERTS{alertstate="firing"}[1h])`), "alerts that have fired")
	// One timeout on a busy machine makes two alerts pending for a moment. They fire only if the timeouts go on.
	require.Empty(t, p.query(t, `ALERTS{alertname!~"LikewiseCallsFail|LikewiseDatabaseOutage"}`), "pending alerts")

	// Negative control: Prometheus evaluates the rules, so it notices that the nodes have stopped.
	d.interrupt(t)
	p.await(t, "an alert is pending", func() bool { return len(p.query(t, `ALERTS{alertname="LikewiseNodeDown"}`)) > 0 })
}

// dashboardQueries returns the queries of all panels, with values in place of Grafana's variables.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal([]byte(readFile(t, "../../deploy/dashboards/likewise.json")), &dashboard))
	variables := strings.NewReplacer("$__rate_interval", "1m", "$__range", "30m", "$region", "(eu|us)")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	require.NotEmpty(t, queries)
	return queries
}

// prometheusServer is a running Prometheus.
type prometheusServer struct {
	daemon
	address string
}

// startPrometheus starts a Prometheus that scrapes the demo's nodes and evaluates the alert rules every second.
func startPrometheus(t *testing.T, d demo) prometheusServer {
	t.Helper()
	rules, err := filepath.Abs("../../deploy/alerts/likewise.yaml")
	require.NoError(t, err)
	config := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
- job_name: likewise
  static_configs:
`, rules)
	for _, node := range regexp.MustCompile(`(\w+)-\d+ \(pid .* metrics at http://(\S+)/metrics`).FindAllStringSubmatch(d.output(t), -1) {
		config += fmt.Sprintf("  - {labels: {region: %s}, targets: [%q]}\n", node[1], node[2])
	}
	dir, address := t.TempDir(), testcluster.FreeAddr(t)
	writeFile(t, dir, "prometheus.yaml", config)
	p := prometheusServer{startDaemon(t, process.Spec{Path: lookPath(t, "prometheus"), Dir: dir, Args: []string{
		"--config.file=prometheus.yaml", "--storage.tsdb.path=data", "--web.listen-address=" + address,
	}}), address}
	p.await(t, "Prometheus is ready", func() bool { return strings.Contains(p.output(t), "Server is ready") })
	return p
}

// sample is one series in the result of an instant query.
type sample struct {
	Metric map[string]string
	Value  [2]any // the time, and the value as a string
}

// query runs an instant query. It omits the samples that are NaN, because Grafana shows them as missing data.
func (p prometheusServer) query(t *testing.T, query string) []sample {
	t.Helper()
	resp, body := send(t, http.MethodGet, "http://"+p.address+"/api/v1/query?query="+url.QueryEscape(query), "")
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", query, body)
	var reply struct{ Data struct{ Result []sample } }
	require.NoError(t, json.Unmarshal([]byte(body), &reply))
	return slices.DeleteFunc(reply.Data.Result, func(s sample) bool { return s.Value[1] == "NaN" })
}
