package check

import (
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
)

// concurrentSets returns 100 overlapping Sets that alternately add and remove a like.
// Their call order is the reverse of their linearization, which is the worst case for the search.
func concurrentSets() []workload.Op {
	var ops []workload.Op
	previous, next := none, like
	for i := range time.Duration(50) {
		version := int64(i + 1)
		ops = append(ops, at(100-2*i, 1000, set(next).changed(previous, version)), at(99-2*i, 1000, set(next).unchanged(version)))
		previous, next = next, previous
	}
	return ops
}

// Linearizable must decide each history within maxSteps. A search without pruning takes an exponential number of steps.
func TestLinearizabilityCheckNeedsFewStepsForManyConcurrentWrites(t *testing.T) {
	t.Parallel()
	const maxSteps = 1_000_000

	withUnknown := concurrentSets()
	for i := 0; i < len(withUnknown); i += 13 {
		withUnknown[i] = at(withUnknown[i].Call, 0, set(withUnknown[i].Desired))
	}
	skippedVersion := []workload.Op{at(50, 1000, set(like).changed(none, 3)), at(51, 1000, set(none).changed(like, 5))}
	for i := range time.Duration(40) {
		skippedVersion = append(skippedVersion, at(i, 1000, set(like).unchanged(3)))
	}
	for name, test := range map[string]struct {
		ops  []workload.Op
		want []Rule
	}{
		"all Sets acknowledged":             {concurrentSets(), nil},
		"some outcomes unknown":             {withUnknown, nil},
		"stale read at the end":             {append(concurrentSets(), at(2000, 2001, get(like, 21))), []Rule{NotLinearizable}},
		"skipped version among many no-ops": {skippedVersion, []Rule{NotLinearizable}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			keys, partitions := partitionByKey(test.ops)
			spec, history := keyChecker{}.prepareSearch(partitions[keys[0]])
			steps, step := 0, spec.Step
			spec.Step = func(state, input, output any) []any {
				if steps++; steps > maxSteps {
					return nil // rejecting every further step ends the search
				}
				return step(state, input, output)
			}
			porcupine.CheckOperations(spec.ToModel(), history)
			t.Log(steps, "steps")
			require.LessOrEqual(t, steps, maxSteps)
			require.Equal(t, test.want, rulesOf(checkLinearizable(test.ops, Options{})))
		})
	}
}
