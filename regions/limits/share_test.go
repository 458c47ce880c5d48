package limits

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestShareReportsOverloadOnlyWhenFull(t *testing.T) {
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()

	share := NewShare(1)
	call := func() error { return share.Do(expired, 1, expired.Err) }

	require.ErrorIs(t, call(), context.DeadlineExceeded)
	require.ErrorAs(t, share.Do(t.Context(), 1, call), new(*storage.OverloadedError))
}
