package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
)

func TestVersionCheckerRejectsAnomalies(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		ops  []workload.Op
		want []Rule
	}{
		"one version has two reactions":            {sequential(get(like, 3), get(dislike, 3)), []Rule{VersionReused}},
		"two changes have the same version":        {sequential(set(like).changed(none, 3), set(like).changed(none, 3)), []Rule{VersionReused, VersionDecreased}},
		"version 0 has a reaction":                 {sequential(get(like, 0)), []Rule{VersionReused}},
		"Get returns a lower version":              {sequential(get(like, 3), get(dislike, 2)), []Rule{VersionDecreased}},
		"Set inserts a row with a lower version":   {sequential(get(like, 3), set(dislike).changed(none, 1)), []Rule{VersionDecreased}},
		"version mismatch returns a lower version": {sequential(get(like, 3), set(none).expecting(1).mismatched(dislike, 2)), []Rule{VersionDecreased}},
		"retry returns a different result": {
			sequential(set(like).withKey("k").changed(none, 3), set(like).withKey("k").changed(none, 5)),
			[]Rule{DoubleEffect},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var rules []Rule
			for _, v := range Versions(test.ops) {
				rules = append(rules, v.Rule)
				require.NotEmpty(t, v.Ops)
			}
			require.Equal(t, test.want, rules)
		})
	}
}

func TestVersionCheckerAllowsOverlappingReadsInEitherOrder(t *testing.T) {
	t.Parallel()
	require.Empty(t, Versions([]workload.Op{
		at(0, 100, get(like, 3)),
		at(10, 20, get(dislike, 4)),
		at(20, 30, get(like, 3)), // called exactly when the previous Get returns, so the two still overlap
	}))
}
