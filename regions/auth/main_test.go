package auth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// guarded is false while a negative control has switched a guard off.
var guarded = true

// requireGuard asserts that a promise holds. In a negative control, it asserts that the promise is broken.
func requireGuard(t *testing.T, holds bool, promise string) {
	t.Helper()
	require.Equal(t, guarded, holds, promise)
}

func eventually(t *testing.T, ok func() bool, within, every time.Duration, promise ...any) {
	t.Helper()
	for end := time.After(within); !ok(); {
		select {
		case <-end:
			require.Fail(t, "timed out", promise...)
		case <-time.After(every):
		}
	}
}
