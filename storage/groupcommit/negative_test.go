//go:build unguarded

package groupcommit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

// Without the QueueTime limit, every write with a distant deadline is queued, and waiting
// times keep growing.
func TestWithoutQueueTimeWaitsKeepGrowing(t *testing.T) {
	guard.QueueTime = false
	t.Cleanup(func() { guard.QueueTime = true })
	found := tripleLoad(t, 60*time.Millisecond)
	require.NotEmpty(t, found, "the guard is off, but the scenario found no violation")
	t.Log(len(found), found[0])
}
