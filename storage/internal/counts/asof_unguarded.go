//go:build unguarded

package counts

import (
	"strings"

	"likewise/storage/guard"
)

// withAsOf puts a deliberate bug into a standby's count query if a test has switched guard.Heartbeat off. The query
// then takes its as-of from pg_last_xact_replay_timestamp(), which can be later than the query's snapshot. So the
// counts claim to be fresher than they are. A pg_sleep widens the gap. The sleep comes before any table is read,
// because a pinned buffer would stop WAL replay.
func withAsOf(text string) string {
	if guard.Heartbeat {
		return text
	}

	return strings.NewReplacer(
		"(SELECT h.beat_at FROM likewise.heartbeat AS h WHERE h.name = 'primary')", "pg_last_xact_replay_timestamp()",
		"unnest($1::TEXT[])", "unnest((SELECT $1::TEXT[] FROM pg_sleep(0.01)))",
	).Replace(text)
}
