package lab

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestDesignRunMeasuresRateAndMedianLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := design{set: func(context.Context, storage.Set) error {
			<-time.After(10 * time.Millisecond)
			return nil
		}}

		got, err := store.run(t.Context(), measureRequest{Clients: 4})
		require.NoError(t, err)
		require.Equal(t, measurement{PerSecond: 400, Wait: 10}, got)
	})
}
