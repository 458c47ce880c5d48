//go:build environments

package check

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// metricCatalog lists the metrics that the Go sources declare. A scrape of a running node
// could not provide the list: a metric with labels appears only after its first sample.
type metricCatalog struct {
	labels   map[string][]string // label names by series name
	literals map[string]bool     // all string literals, which include all constant label values
}

func loadMetricCatalog(t *testing.T) metricCatalog {
	t.Helper()
	c := metricCatalog{labels: map[string][]string{"up": nil}, literals: map[string]bool{}}
	// The catalog takes the valid label values from the string literals in Likewise's Go sources. The error codes of
	// the Connect RPC library are also label values, but the sources refer to them by constants. So add these codes by
	// hand.
	for code := range strings.FieldsSeq("canceled unknown deadline_exceeded resource_exhausted internal unavailable") {
		c.literals[code] = true
	}
	for _, dir := range []string{"../../cmd", "../../proto/likewise", "../../regions", "../../routing", "../../storage"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, literal := range stringLiterals(file) {
				c.literals[literal] = true
			}
			for node := range ast.Preorder(file) {
				if call, ok := node.(*ast.CallExpr); ok {
					c.addDeclaration(call)
				}
			}
			return nil
		}))
	}
	return c
}

var metricConstructor = regexp.MustCompile(`^New(Counter|Gauge|Histogram)(Vec|Func)?$`)

// addDeclaration records the metric that a call declares, if the call has a form such as
// NewCounterVec(prometheus.CounterOpts{Name: "likewise_…"}, []string{"label"}). It ignores other calls.
func (c metricCatalog) addDeclaration(call *ast.CallExpr) {
	function, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !metricConstructor.MatchString(function.Sel.Name) {
		return
	}
	options := stringLiterals(call.Args[0])
	if len(options) == 0 {
		return
	}
	name, labels := options[0], []string(nil)
	if strings.HasSuffix(function.Sel.Name, "Vec") {
		labels = stringLiterals(call.Args[1])
	}
	for node := range ast.Preorder(call.Args[0]) {
		if field, ok := node.(*ast.KeyValueExpr); ok && fmt.Sprint(field.Key) == "ConstLabels" {
			labels = append(labels, stringLiterals(field.Value)...)
		}
	}
	if strings.HasPrefix(function.Sel.Name, "NewHistogram") {
		c.labels[name+"_bucket"], c.labels[name+"_sum"], c.labels[name+"_count"] = slices.Concat(labels, []string{"le"}), labels, labels
	} else {
		c.labels[name] = labels
	}
}

func stringLiterals(root ast.Node) []string {
	var values []string
	for node := range ast.Preorder(root) {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			value, _ := strconv.Unquote(literal.Value) // the parser has checked the syntax
			values = append(values, value)
		}
	}
	return values
}

var (
	selectorPattern = regexp.MustCompile(`\b(likewise_\w+|up\b)(?:\{([^}]*)\})?`)
	matcherPattern  = regexp.MustCompile(`(\w+)\s*[=!]~?=?\s*"([^"]*)"`)
	groupingPattern = regexp.MustCompile(`\bby \(([^)]*)\)`)
	mentionPattern  = regexp.MustCompile(`\blikewise_\w+`)

	// scrapeLabels are the labels that Prometheus adds to every series.
	scrapeLabels = []string{"job", "instance", "region"}
)

// unknownInQuery returns each metric, label and label value that a PromQL query uses but the Go sources do not declare.
func (c metricCatalog) unknownInQuery(query string) (unknown []string) {
	selectors := selectorPattern.FindAllStringSubmatch(query, -1)
	if len(selectors) == 0 {
		return []string{"query selects no metric of Likewise"}
	}
	available := slices.Clone(scrapeLabels)
	for _, selector := range selectors {
		labels, ok := c.labels[selector[1]]
		if !ok {
			unknown = append(unknown, "metric "+selector[1])
		}
		available = append(available, labels...)
		unknown = append(unknown, c.unknownInMatchers(selector[2], labels)...)
	}
	for _, grouping := range groupingPattern.FindAllStringSubmatch(query, -1) {
		for label := range strings.SplitSeq(grouping[1], ",") {
			if label = strings.TrimSpace(label); !slices.Contains(available, label) {
				unknown = append(unknown, "label "+label)
			}
		}
	}
	return unknown
}

// unknownInMatchers checks PromQL label matchers such as code=~"a|b", and returns each label name and value that the
// Go sources do not declare. The parameter labels lists the label names that the queried metric has.
func (c metricCatalog) unknownInMatchers(matchers string, labels []string) (unknown []string) {
	for _, matcher := range matcherPattern.FindAllStringSubmatch(matchers, -1) {
		label := matcher[1]
		if slices.Contains(scrapeLabels, label) {
			continue
		}
		if !slices.Contains(labels, label) {
			unknown = append(unknown, "label "+label)
		}
		for value := range strings.SplitSeq(matcher[2], "|") {
			if !c.literals[value] {
				unknown = append(unknown, fmt.Sprintf("value %s=%s", label, value))
			}
		}
	}
	return unknown
}

// unknownInText returns each metric name that the text mentions but the Go sources do not declare.
func (c metricCatalog) unknownInText(text string) []string {
	return slices.DeleteFunc(mentionPattern.FindAllString(text, -1), func(name string) bool {
		_, isSeries := c.labels[name]
		_, isHistogram := c.labels[name+"_bucket"]
		return isSeries || isHistogram
	})
}
