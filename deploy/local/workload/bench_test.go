package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// What one step of a client costs, the service's side included.
func BenchmarkStep(b *testing.B) {
	for name, more := range map[string]More{
		"as in the demo": {},
		"of all kinds": {
			Hammered: 4, HammerShare: 0.05, Conditions: 0.1, Repeats: 0.03, LedgerShare: 0.1, Looks: true, LookShare: 0.1,
			Batches: 0.05, Tokens: 0.3, Ages: 0.1,
		},
	} {
		b.Run(name, func(b *testing.B) {
			traffic, err := New(Config{Seed: 1, Regions: serve(b, newModel()), Token: self, More: more})
			require.NoError(b, err)
			b.Cleanup(traffic.Close)
			c := traffic.newClient(0)
			b.ReportAllocs()
			for b.Loop() {
				require.NoError(b, c.step(b.Context(), c.plan.next()))
			}
			require.Zero(b, traffic.Figures().Failed)
		})
	}
}
