package limits

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R55
func TestEraseRefundsFailureUnlessClientCancelled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{Erasures: 2}, nil)
		erase := func(ctx context.Context, result error) error {
			return l.Erase(ctx, "ann", func() error { return result })
		}
		for _, failure := range []error{storage.ErrClosing, storage.ErrOutcomeUnknown, storage.ErrClosing} {
			require.ErrorIs(t, erase(t.Context(), failure), failure)
		}
		require.NoError(t, erase(t.Context(), nil))
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, erase(cancelled, storage.ErrOutcomeUnknown), storage.ErrOutcomeUnknown)
		require.ErrorAs(t, erase(t.Context(), nil), new(*storage.LimitError))
	})
}
