package regions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "likewise/e2e/harness/fixedseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// requireGuard asks that a promise holds, and, in a build with the tag
// unguarded, that its test notices when the guard behind it is gone.
func requireGuard(t require.TestingT, holds bool, promise string) {
	require.Equal(t, guarded, holds, promise)
}

// eventually tries ok again and again until it holds. It runs it in the test's
// own goroutine, so that ok may use require.
func eventually(t *testing.T, ok func() bool, within, every time.Duration, promise ...any) {
	t.Helper()
	for end := time.After(within); !ok(); {
		select {
		case <-end:
			require.Fail(t, "it did not come to hold in time", promise...)
		case <-time.After(every):
		}
	}
}
