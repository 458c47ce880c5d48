//go:build faults

package regions

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// R44: only real sockets have TCP handshakes and an accept queue.
func TestDrainUnderLoadFailsNoCallOverTCP(t *testing.T) {
	t.Parallel()
	for range 3 {
		require.NoError(t, drainUnderLoad(t, 6))
	}
}
