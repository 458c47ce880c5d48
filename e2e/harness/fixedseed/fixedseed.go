// Package fixedseed makes property tests repeatable. A test package that imports it runs the same
// cases of pgregory.net/rapid each time. RAPID_SEED=0 or -rapid.seed=0 selects random cases.
package fixedseed

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // registers the flag rapid.seed
)

func init() { //nolint:gochecknoinits // the seed must be set before the testing package parses flags
	if os.Getenv("RAPID_SEED") == "" {
		_ = flag.Set("rapid.seed", "1") // the flag exists and accepts the number
	}
}
