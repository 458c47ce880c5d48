//go:build unguarded

package counts

import (
	"strings"

	"likewise/storage/guard"
)

// replayTime is evaluated after the statement takes its snapshot. The sleep simulates an
// occasional delay on a busy server. Without it, a fast server may not show the anomaly for
// minutes.
const replayTime = "(SELECT pg_last_xact_replay_timestamp() FROM pg_sleep(0.01))"

func withAsOf(text string) string {
	if guard.Heartbeat {
		return text
	}
	return strings.ReplaceAll(text, "(SELECT h.beat_at FROM public.heartbeat AS h WHERE h.name = 'primary')", replayTime)
}
