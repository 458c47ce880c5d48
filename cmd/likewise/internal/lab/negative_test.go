//go:build unguarded

package lab

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithoutAccessCheckControlsAreOpen(t *testing.T) {
	guardAccess = false
	defer func() { guardAccess = true }()
	for name, attack := range attacks {
		require.Equal(t, http.StatusOK, attack.send().Code, name)
	}
}
