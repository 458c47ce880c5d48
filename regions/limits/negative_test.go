//go:build unguarded

package limits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/guard"
)

func TestWithoutHomeLimitNodeAcceptsEveryLike(t *testing.T) {
	guard.HomeLimit = false
	defer func() { guard.HomeLimit = true }()
	require.Equal(t, 200, unmarkedOf200(t, decideAlone))
	require.Equal(t, 6000, acceptedInMinute(t))
}
