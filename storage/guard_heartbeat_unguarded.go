//go:build unguarded

package storage

import "strings"

// guardHeartbeat: a count on a standby is as of the heartbeat in its snapshot,
// and not as of the transaction that was replayed last. It is in force for
// stores that are opened later.
var guardHeartbeat = InForce("heartbeat")

// replayTime is read after the statement's snapshot was taken. The pause stands for
// what a busy machine does between the two, now and then: without it, a fast one may
// show nothing for minutes.
const replayTime = "(SELECT pg_last_xact_replay_timestamp() FROM pg_sleep(0.01))"

func dated(text string) string {
	if guardHeartbeat {
		return text
	}
	return strings.ReplaceAll(text, "(SELECT h.beat_at FROM public.heartbeat AS h WHERE h.name = 'primary')", replayTime)
}
