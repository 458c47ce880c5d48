//go:build environments

package check

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

const (
	alertRules     = "../alerts/likewise.yaml"
	scrapeInterval = 15 * time.Second
)

type alert struct {
	Alert, Expr string
	Labels      struct{ Severity string }
	Annotations map[string]string
}

func loadAlerts(t *testing.T) (alerts []alert) {
	t.Helper()
	type ruleFile struct{ Groups []struct{ Rules []alert } }
	for _, group := range decode[ruleFile](t, readFile(t, alertRules))[0].Groups {
		alerts = append(alerts, group.Rules...)
	}
	require.NotEmpty(t, alerts)
	return alerts
}

// alertCases holds testdata/alerts.yaml, which explains the fields.
type alertCases struct {
	Healthy map[string]float64
	Routine map[string][]phase
	Faults  map[string]fault
}

type phase struct {
	For   time.Duration
	Nodes map[string]string
	Set   map[string]float64
}

type fault struct {
	Phase        phase `yaml:",inline"`
	Alerts       []string
	Fires, Stops time.Duration
}

func loadAlertCases(t *testing.T) (cases alertCases) {
	t.Helper()
	require.NoError(t, yaml.Unmarshal(readFile(t, "testdata/alerts.yaml"), &cases))
	return cases
}

// samples returns one series of one node, in promtool's notation.
func (c alertCases) samples(series, node string, phases []phase) string {
	var samples []string
	var total float64
	for _, p := range phases {
		value, ok := p.Set[series]
		if !ok {
			value = c.Healthy[series]
		}
		for range p.For / scrapeInterval {
			sample := value
			if total += value * scrapeInterval.Seconds(); strings.Contains(series, "_total{") || strings.Contains(series, "_bucket{") {
				sample = total
			}
			text := fmt.Sprint(sample)
			switch state := p.Nodes[node]; {
			case state == "down" && series == "up{}":
				text = "0"
			case state == "down", state == "gone":
				text, total = "stale", 0
			case state == "restarted":
				total = 0
			case state == "rarely scraped" && len(samples)%5 != 0:
				text = "_"
			}
			samples = append(samples, text)
		}
	}
	return strings.Join(samples, " ")
}

// promtoolTest builds a case for "promtool test rules" with the metrics of two nodes. Each phase sets the metrics for a period.
func (c alertCases) promtoolTest(name string, phases []phase, checks ...any) any {
	var input []any
	for series := range c.Healthy {
		for _, node := range []string{"a", "b"} {
			labels := fmt.Sprintf(`{region="eu", instance=%q, `, node)
			if !strings.Contains(series, "job=") {
				labels += `job="likewise", `
			}
			input = append(input, map[string]string{"series": strings.Replace(series, "{", labels, 1), "values": c.samples(series, node, phases)})
		}
	}
	return map[string]any{"name": name, "interval": scrapeInterval.String(), "input_series": input, "promql_expr_test": checks}
}

// expectAlerts returns a check that the query selects exactly the named alerts at a time.
func expectAlerts(query string, at time.Duration, names ...string) any {
	var samples []any
	for _, name := range names {
		samples = append(samples, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	return map[string]any{"expr": "group by (alertname) (" + query + ")", "eval_time": at.String(), "exp_samples": samples}
}

// R52
func TestAlertsFireDuringFaultsAndNotDuringRoutineEvents(t *testing.T) {
	t.Parallel()
	const firing, everFired = `ALERTS{alertstate="firing"}`, `max_over_time(ALERTS{alertstate="firing"}[1d])`
	cases, before := loadAlertCases(t), phase{For: time.Minute}
	var tests []any
	for name, phases := range cases.Routine {
		const after = 45 * time.Minute // longer than any rule's window plus its "for"
		phases = slices.Concat([]phase{before}, phases, []phase{{For: after}})
		tests = append(tests, cases.promtoolTest(name, phases, expectAlerts(everFired, after)))
	}
	for name, f := range cases.Faults {
		f.Phase.For = f.Fires + 2*time.Minute
		end := before.For + f.Phase.For
		checks := []any{expectAlerts(everFired, end+f.Stops, f.Alerts...), expectAlerts(firing, end+f.Stops)}
		for at := before.For + f.Fires; at < end; at += scrapeInterval {
			checks = append(checks, expectAlerts(firing, at, f.Alerts...))
		}
		tests = append(tests, cases.promtoolTest(name, []phase{before, f.Phase, {For: f.Stops + time.Minute}}, checks...))
	}
	rules, err := filepath.Abs(alertRules)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "tests.json")
	require.NoError(t, os.WriteFile(path, toJSON(t, map[string]any{"rule_files": []string{rules}, "evaluation_interval": "30s", "tests": tests}), 0o600))
	run(t, nil, "promtool", "check", "rules", rules)
	run(t, nil, "promtool", "test", "rules", path)
}

// R52
func TestAlertsHaveMetricsCasesAndParagraphs(t *testing.T) {
	t.Parallel()
	catalog, cases, guide := loadMetricCatalog(t), loadAlertCases(t), string(readFile(t, "../docs/alerts.md"))
	faults, alerts := slices.Collect(maps.Values(cases.Faults)), loadAlerts(t)
	for _, a := range alerts {
		require.Empty(t, catalog.unknownInQuery(a.Expr), a.Alert)
		require.Contains(t, []string{"warning", "critical"}, a.Labels.Severity, a.Alert)
		require.NotEmpty(t, a.Annotations["summary"], a.Alert)
		require.Equal(t, "deploy/docs/alerts.md#"+strings.ToLower(a.Alert), a.Annotations["runbook_url"])
		require.Contains(t, guide, "\n### "+a.Alert+"\n")
		require.True(t, slices.ContainsFunc(faults, func(f fault) bool { return slices.Contains(f.Alerts, a.Alert) }), "add a fault for %s", a.Alert)
		// An alert without input series would stay quiet in each routine event, and that would prove nothing.
		for _, selector := range selectorPattern.FindAllStringSubmatch(a.Expr, -1) {
			require.Contains(t, fmt.Sprint(cases.Healthy), selector[1]+"{", "add a healthy value")
		}
	}
	require.Equal(t, len(alerts), strings.Count(guide, "\n### "), "the guide describes an alert that does not exist")
	require.Empty(t, catalog.unknownInText(guide))
	for _, phases := range cases.Routine {
		for _, p := range phases {
			require.Subset(t, slices.Collect(maps.Keys(cases.Healthy)), slices.Collect(maps.Keys(p.Set)), "a misspelled series changes nothing")
		}
	}
}
