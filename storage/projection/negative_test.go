//go:build unguarded

package projection

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
)

func TestWithoutCursorInCountsTransactionChangesCountTwice(t *testing.T) {
	t.Setenv("LIKEWISE_UNGUARDED", "cursor-with-counts")
	require.Positive(t, repeatStep(t, func(db database) { db.project() }))
}

func TestWithoutAsOfFromHeadCountsSeemTooNew(t *testing.T) {
	t.Setenv("LIKEWISE_UNGUARDED", "as-of-with-head")
	found := likeDuringRound(t)
	require.NotEmpty(t, found)
	require.Equal(t, check.MissingWrite, found[0].Rule)
}
