// Package fixedseed makes property tests repeatable. Importing it fixes the random seed of pgregory.net/rapid, so every
// run generates the same test cases. For a random seed, set RAPID_SEED=0 or pass -rapid.seed=0.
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
