package capacity

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
)

// R35, R36. The expected figures were calculated by hand.
func TestCapacity(t *testing.T) {
	t.Parallel()
	planningFigures := []string{
		"500M a day, 46.3k a second at peak", "2G a day, 185k a second at peak", "9.26k changes a second at peak, in 256 counter shards",
		"7 + 7 + 7, each with 4 cores", // (25,720 / 4,200 + 61,728 / 8,900) / 0.5 = 26.1 cores in each region
		"457 billion rows after 5 years", "89.1TB of data, 446TB with replication",
		"about 404 ms", "about 5100 ms", // 80 + 2 × (2.2 + 2 × 80), and 4,200 + 900
		"expires above 5000", "1.07 database cores", // 21 × (4 × 760 µs + 5,000 × 9.6 µs)
		"4.2k changes a second (on PostgreSQL", "8.9k count reads a second (on PostgreSQL",
		"Database cores   unknown", "Nothing was measured on CockroachDB",
	}
	for args, want := range map[string][]string{
		"":                            planningFigures,
		"--changes-per-day 500M":      planningFigures,
		"--changes-per-day 500e6":     planningFigures,
		"--changes-per-day 500000000": planningFigures,
		"--json":                      {`46296.29`, `185185.18`, `9259.25`, `456562500000`},

		"--survive zone":                                   {"about 92 ms", "446TB"}, // 80 + 2 × (2.2 + 2 × 2)
		"--survive zone --region-count 4":                  {"535TB"},
		"--region-count 2":                                 {"--survive zone", "356TB"},
		"--changes-per-day 10G":                            {"Shorten commits with --survive zone"},
		"--db postgres":                                    {"9 + 6 + 6", "9 for writes", "155TB of data, 464TB", "about 89 ms", "about 1340 ms", "exceed the 35TB"},
		"--changes-per-core 2.5k --db-changes-per-core 1k": {"9 + 9 + 9", "93 for writes", "2.5k changes a second (your flag)"},
		"--db postgres --region-count 1 --changes-per-day 20k --reads-per-day 1M": {
			"in 1 counter shard\n", "2, each with 4 cores", "6.19GB of data, 6.19GB", "about 9 ms", "about 250 ms",
			"follows the change log", "0.01 database cores",
		},

		"--changes-per-day 500m":            {"error: --changes-per-day: want a number"},
		"--reads-per-core 0":                {"error: --reads-per-core: want a number"},
		"--db-changes-per-core NaN":         {"error: --db-changes-per-core: want a number"},
		"--hot-share 20":                    {"error: ", "--hot-share", "want 0 to 1, have 20"},
		"--region-count 0":                  {"error: ", "--region-count", "want 1 to 256"},
		"--survive zone --db postgres":      {"error: ", "applies only to --db cockroach"},
		"--survive region --region-count 2": {"error: ", "at least 3"},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			output := run(t, args)
			for _, text := range want {
				require.Contains(t, output, text)
			}
			require.Equal(t, args == "--db postgres" || args == "--changes-per-day 10G", strings.Contains(output, "Warnings:"))
		})
	}
}

// run returns the command's output, or the error of its flags.
func run(t *testing.T, args string) string {
	t.Helper()
	var command Command
	if _, err := kong.Must(&command).Parse(strings.Fields(args)); err != nil {
		return "error: " + err.Error()
	}
	var out strings.Builder
	require.NoError(t, command.Run(cli.Streams{Out: &out}))
	return out.String()
}
