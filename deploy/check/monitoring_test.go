//go:build environments

package check

import (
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
	ids := map[int]bool{}
	for _, panel := range decode[dashboard](t, readFile(t, "../dashboards/likewise.json"))[0].Panels {
		require.NotContains(t, ids, panel.ID, panel.Title)
		ids[panel.ID] = true
		require.Empty(t, catalog.unknownInText(panel.Description), panel.Title)
		for _, target := range panel.Targets {
			require.Empty(t, catalog.unknownInQuery(target.Expr), panel.Title)
		}
	}
	require.NotEmpty(t, ids)
}

func TestPrometheusConfigurationIsValid(t *testing.T) {
	t.Parallel()
	run(t, nil, "promtool", "check", "config", "--syntax-only", "../compose/cockroachdb/prometheus.yaml")

	// Debian builds promtool without Kubernetes discovery, so the test removes that section.
	config := decode[map[string][]map[string]any](t, readFile(t, "../k8s/monitoring/scrape.yaml"))[0]
	for _, job := range config["scrape_configs"] {
		delete(job, "kubernetes_sd_configs")
	}
	run(t, toJSON(t, config), "promtool", "check", "config", "--syntax-only", "/dev/stdin")
}
