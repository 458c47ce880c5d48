//go:build unguarded

package moderation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

func TestWithoutErasureCutoffUndoRestoresErasedUser(t *testing.T) {
	storagetest.SwitchOff(t, &guard.ErasureCutoff)

	c := newClearTest(t)
	start, _ := c.remove()
	c.erase("ann")
	require.Equal(t, ClearStep{Changed: 1}, c.undo(start))
}
