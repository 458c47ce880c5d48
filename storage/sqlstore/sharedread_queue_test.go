package sqlstore

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"likewise/storage"
)

// The test replaces the database by a delay in fake time, because only the timing of the statements matters.
func TestReadQueueServes1000PagesASecondFromDistantDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 150 * time.Millisecond
		q := newReadQueue(4, func(_ context.Context, keys reactionKeys) ([]reactionRow, error) {
			time.Sleep(roundTrip)
			return make([]reactionRow, len(keys.slots)), nil
		})
		readPage := func() time.Duration {
			began := time.Now()
			_, err := q.read(t.Context(), readRequest{keys: make([]storage.Key, 20)})
			assert.NoError(t, err) //nolint:testifylint // not always the test's goroutine
			return time.Since(began)
		}
		assert.Equal(t, roundTrip, readPage(), "a lone page does not wait")
		var pages sync.WaitGroup
		for range 2000 {
			pages.Go(func() { assert.LessOrEqual(t, readPage(), roundTrip*5/4) })
			time.Sleep(time.Millisecond)
		}
		pages.Wait()
	})
}

func TestReadQueueReadsStatesIfAnyCallerNeedsThem(t *testing.T) {
	q := &readQueue{newest: &sharedRead{}}
	q.join(readRequest{withStates: true})
	q.join(readRequest{})
	assert.True(t, q.newest.keys.withStates)
}
