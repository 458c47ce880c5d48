package fault

import (
	"slices"

	"likewise/e2e/suite"
)

// All returns every scenario, in the order in which they are listed and run.
func All() []suite.Scenario {
	return slices.Concat(processes(), networks(), databases(), standbys(), commits(), clocks(), promotions(), restores())
}
