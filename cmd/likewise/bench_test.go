package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBenchRefusesFlagsOfOtherBenchmarks(t *testing.T) {
	t.Parallel()

	for says, args := range map[string][]string{
		"--regions: means nothing for commit": {"bench", "commit", "--regions", "eu,us"},
		"--sizes: means nothing for hot":      {"bench", "hot", "--sizes", "10"},
		"--no-compare: means nothing for":     {"bench", "reads", "--no-compare"},
		"want one of commit, hot":             {"bench", "warm"},
		"<workload> is missing":               {"bench"},
		"--runs: want 1 to 100, have 0":       {"bench", "commit", "--runs", "0"},
		"--rate: want 0 or more":              {"bench", "hot", "--rate", "NaN"},
		"--plot: /nope/x: no such file":       {"bench", "hot", "--plot", "/nope/x"},
	} {
		status, _, stderr := invoke(t, args...)
		require.Equal(t, statusUsage, status, stderr)
		require.Contains(t, stderr, says)
		requireOneLine(t, stderr)
	}
}
