//go:build unguarded

package erasure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNegativeErasureOvertakesProjection(t *testing.T) {
	guardConsumers = false
	defer func() { guardConsumers = true }()
	db, err := anonymizeUnprojected(t, time.Minute)
	require.NoError(t, err)
	require.Empty(t, db.tablesWith(person))
}
