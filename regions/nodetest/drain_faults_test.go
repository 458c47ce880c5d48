//go:build faults

package nodetest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// R44: this test repeats TestDrainUnderLoadFailsNoCall over real sockets. The in-memory network has no TCP handshakes
// and no accept queue, so it cannot show whether a drain loses connections in those two stages.
func TestDrainUnderLoadFailsNoCallOverTCP(t *testing.T) {
	t.Parallel()
	for range 3 {
		require.NoError(t, drainUnderLoad(t, 6))
	}
}
