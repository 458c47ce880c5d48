//go:build unguarded

package storage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Without the QueueTime limit, every write with a distant deadline is queued, and waiting
// times keep growing.
func TestNegativeControlOfQueueTime(t *testing.T) {
	SwitchOff(t, &guardQueueTime)
	found := tripleLoad(t, 60*time.Millisecond)
	require.NotEmpty(t, found, "the guard is off, but the scenario found no violation")
	t.Log(len(found), found[0])
}
