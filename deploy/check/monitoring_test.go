//go:build environments

package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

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
