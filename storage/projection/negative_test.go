//go:build unguarded

package projection

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	"likewise/storage/storagetest/jobtest"
)

func TestNegativeCursorInItsOwnTransactionCountsTwice(t *testing.T) {
	t.Setenv("LIKEWISE_UNGUARDED", "cursor-with-counts")
	require.Positive(t, repeatStep(t, func(db database) { db.project(t) }))
}

func TestNegativeAsOfTakenAfterTheChangesIsTooNew(t *testing.T) {
	t.Setenv("LIKEWISE_UNGUARDED", "as-of-with-head")
	db := newDatabase(t)
	jobtest.Load(t, db.store, 64, 0, jobtest.Random(1, 100_000)) // an idle slot's older as-of would hide the fault
	jobtest.Run(t, newProjector(db.store).Run)
	found := db.likeAndRead(t, time.Minute)
	require.NotEmpty(t, found)
	require.Equal(t, check.Missing, found[0].Rule)
}
