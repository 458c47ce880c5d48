package limits

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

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
		expired, stop := context.WithTimeout(t.Context(), 0)
		defer stop()
		require.ErrorIs(t, erase(expired, storage.ErrOutcomeUnknown), storage.ErrOutcomeUnknown)
		require.NoError(t, erase(t.Context(), nil))
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, erase(cancelled, storage.ErrOutcomeUnknown), storage.ErrOutcomeUnknown)
		require.ErrorAs(t, erase(t.Context(), nil), new(*storage.LimitError))
	})
}

// R59
func TestEraseIsLimitedForAllClientsTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{Erasures: 1}, nil)
		erase := func(client int) error { return l.Erase(t.Context(), strconv.Itoa(client), func() error { return nil }) }
		for client := range erasuresPerSecond * burstSeconds {
			require.NoError(t, erase(client))
		}
		require.ErrorAs(t, erase(-1), new(*storage.LimitError))
		time.Sleep(time.Second)
		require.NoError(t, erase(-1), "the refusal must not use up the client's quota")
	})
}
