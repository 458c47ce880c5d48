//go:build unguarded

package moderation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

func TestWithoutErasureCutoffUndoRestoresErasedUser(t *testing.T) {
	guard.ErasureCutoff = false
	t.Cleanup(func() { guard.ErasureCutoff = true })

	c := newClearTest(t)
	start, _ := c.remove()
	c.erase("ann")
	require.Equal(t, ClearStep{Changed: 1}, c.undo(start))
}
