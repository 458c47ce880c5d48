package check

import (
	"testing"

	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rulesOf returns the rule of each violation.
func rulesOf(violations []Violation) []Rule {
	var rules []Rule
	for _, v := range violations {
		rules = append(rules, v.Rule)
	}
	return rules
}
