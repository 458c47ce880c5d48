//go:build unguarded

package erasure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

func TestNegativeErasureOvertakesProjection(t *testing.T) {
	guard.ErasureWaits = false
	defer func() { guard.ErasureWaits = true }()
	db, err := anonymizeUnprojected(t)
	require.NoError(t, err)
	require.Empty(t, db.tablesWith(person))
}
