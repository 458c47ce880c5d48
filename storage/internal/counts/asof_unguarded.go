//go:build unguarded

package counts

import (
	"strings"

	"likewise/storage/guard"
)

// withAsOf gives a standby's count query a wrong as-of if the guard is off: the time of the last replayed
// commit, which the server reads after the snapshot. A sleep in between simulates a busy server.
// The query sleeps before it reads a table, because a pinned page would stop the replay.
func withAsOf(text string) string {
	if guard.Heartbeat {
		return text
	}

	return strings.NewReplacer(
		"(SELECT h.beat_at FROM public.heartbeat AS h WHERE h.name = 'primary')", "pg_last_xact_replay_timestamp()",
		"unnest($1::TEXT[])", "unnest((SELECT $1::TEXT[] FROM pg_sleep(0.01)))",
	).Replace(text)
}
