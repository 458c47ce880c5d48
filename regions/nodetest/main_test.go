package nodetest

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// guarded is false while TestWithoutGuards has switched a guard off.
var guarded = true

// requireGuard asserts a condition that depends on a guard (a safety check in the node). Normally the parameter holds
// must be true. When TestWithoutGuards has switched the guard off, it must be false. The parameter promise describes
// the condition, for the failure message.
func requireGuard(t require.TestingT, holds bool, promise string) {
	require.Equal(t, guarded, holds, promise)
}
