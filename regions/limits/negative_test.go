//go:build unguarded

package limits

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNegativeHomeNodePassesEveryForwardedLike(t *testing.T) {
	guardHomeLimit = false
	defer func() { guardHomeLimit = true }()
	require.Equal(t, 200, unmarkedOf200(t, decideAlone))
	require.Equal(t, 6000, acceptedInMinute(t))
}
