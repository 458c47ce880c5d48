//go:build unguarded

package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

// Without the heartbeat, the as-of is the commit time of the standby's last replayed
// transaction. Replay continues while a statement runs, so that time covers writes that the
// statement does not see.
func TestNegativeControlOfTheHeartbeat(t *testing.T) {
	switchOff(t, &guard.Heartbeat)
	var found []string
	for range 3 {
		if found = standbyReadsDuringWrites(30_000)(t); len(found) > 0 {
			break
		}
	}
	require.NotEmpty(t, found, "the guard is off, but the test found no violation")
	t.Log(len(found), found[0])
}
