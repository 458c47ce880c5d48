//go:build environments

package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type alert struct {
	Alert, Expr string
	Labels      struct{ Severity string }
	Annotations struct{ Summary, Description string }
}

func loadAlerts(t *testing.T) (alerts []alert) {
	t.Helper()
	type ruleFile struct{ Groups []struct{ Rules []alert } }
	for _, group := range decode[ruleFile](t, readFile(t, "../alerts/likewise.yaml"))[0].Groups {
		alerts = append(alerts, group.Rules...)
	}
	require.NotEmpty(t, alerts)
	return alerts
}

func TestAlertRulesPassTheirPromtoolTestCases(t *testing.T) {
	t.Parallel()
	const cases = "testdata/alerts.yaml"
	run(t, nil, "promtool", "check", "rules", "../alerts/likewise.yaml")
	run(t, nil, "promtool", "test", "rules", cases)
	text := string(readFile(t, cases))
	for _, a := range loadAlerts(t) {
		require.Contains(t, text, `alertname="`+a.Alert+`"`, "add a case for the alert to %s", cases)
	}
}

// R52
func TestAlertsUseExistingMetrics(t *testing.T) {
	t.Parallel()
	catalog := loadMetricCatalog(t)
	for _, a := range loadAlerts(t) {
		require.Empty(t, catalog.unknownInQuery(a.Expr), a.Alert)
		require.Empty(t, catalog.unknownInText(a.Annotations.Description), a.Alert)
		require.Contains(t, []string{"warning", "critical"}, a.Labels.Severity, a.Alert)
		require.NotEmpty(t, a.Annotations.Summary, a.Alert)
		require.NotEmpty(t, a.Annotations.Description, a.Alert)
	}
}

// R52
func TestDashboardUsesExistingMetrics(t *testing.T) {
	t.Parallel()
	type dashboard struct {
		Panels []struct {
			ID                 int
			Title, Description string
			Targets            []struct{ Expr string }
		}
	}
	catalog := loadMetricCatalog(t)
	grafanaVariables := strings.NewReplacer("$__rate_interval", "1m", "$__range", "30m", "$region", "eu")
	ids := map[int]bool{}
	var rules []map[string]string
	for _, panel := range decode[dashboard](t, readFile(t, "../dashboards/likewise.json"))[0].Panels {
		require.NotContains(t, ids, panel.ID, panel.Title)
		ids[panel.ID] = true
		require.Empty(t, catalog.unknownInText(panel.Description), panel.Title)
		for _, target := range panel.Targets {
			require.Empty(t, catalog.unknownInQuery(target.Expr), panel.Title)
			rules = append(rules, map[string]string{"record": "panel", "expr": grafanaVariables.Replace(target.Expr)})
		}
	}
	require.NotEmpty(t, rules)

	// promtool checks the syntax of a query only as part of a rule, so write the panels' queries to a rule file.
	path := filepath.Join(t.TempDir(), "rules.json")
	groups := []map[string]any{{"name": "dashboard", "rules": rules}}
	require.NoError(t, os.WriteFile(path, toJSON(t, map[string]any{"groups": groups}), 0o600))
	run(t, nil, "promtool", "check", "rules", "--lint=none", path)
}

func TestPrometheusConfigurationIsValid(t *testing.T) {
	t.Parallel()
	run(t, nil, "promtool", "check", "config", "--syntax-only", "../compose/prometheus.yaml")

	// Debian builds promtool without Kubernetes discovery, so the test removes that section.
	config := decode[map[string][]map[string]any](t, readFile(t, "../k8s/monitoring/scrape.yaml"))[0]
	for _, job := range config["scrape_configs"] {
		delete(job, "kubernetes_sd_configs")
	}
	run(t, toJSON(t, config), "promtool", "check", "config", "--syntax-only", "/dev/stdin")
}
