package regions

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// requireGuard asserts that the parameter holds is true; the parameter promise describes that condition.
// TestNegativeControls reruns tests with a guard (a safety check in the node) switched off. In such a run,
// requireGuard asserts that the condition is false, which proves that the test depends on the guard.
func requireGuard(t require.TestingT, holds bool, promise string) {
	require.Equal(t, guarded, holds, promise)
}
