//go:build unguarded

package counts

import (
	"strings"

	"likewise/storage/guard"
)

// replayTime is a deliberately wrong as-of time for a standby's counts: the server evaluates it
// after the statement takes its snapshot. The sleep simulates a busy server. Without the sleep,
// a test may not see a wrong count for minutes.
const replayTime = "(SELECT pg_last_xact_replay_timestamp() FROM pg_sleep(0.01))"

func withAsOf(text string) string {
	if guard.Heartbeat {
		return text
	}
	return strings.ReplaceAll(text, "(SELECT h.beat_at FROM public.heartbeat AS h WHERE h.name = 'primary')", replayTime)
}
