package regions

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// requireGuard asserts that a promise holds. While a negative control has switched the promise's
// guard off, it asserts that the promise is broken.
func requireGuard(t require.TestingT, holds bool, promise string) {
	require.Equal(t, guarded, holds, promise)
}
