package pgsession

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// R46: a lower timeline marks a server as an old primary only among servers with the same system identifier.
func TestTimelinesAreComparedWithinOneSystem(t *testing.T) {
	t.Parallel()
	changes := 0
	core, warnings := observer.New(zap.WarnLevel)
	tracker := &PrimaryTracker{OnChange: func() { changes++ }, Log: zap.New(core)}
	for _, step := range []struct {
		server   status
		want     error
		identity string
		changes  int
	}{
		{status{identity: "first", system: 1, timeline: 3}, nil, "first", 0},
		{status{identity: "first", timeline: 3}, nil, "first", 0},
		{status{identity: "restarted", system: 1, timeline: 3}, nil, "restarted", 1},
		{status{identity: "standby", system: 1, inRecovery: true}, errStandby, "restarted", 1},
		{status{identity: "promoted", system: 1, timeline: 4}, nil, "promoted", 2},
		{status{identity: "replaced", system: 1, timeline: 3}, ErrReplaced, "promoted", 2},
		{status{identity: "upgraded", system: 2, timeline: 1}, nil, "upgraded", 3},
		{status{identity: "still replaced", system: 1, timeline: 3}, ErrReplaced, "upgraded", 3},
	} {
		require.ErrorIs(t, tracker.check(step.server, tracker.current.Load()), step.want, step.server.identity)
		require.Equal(t, step.identity, tracker.Identity())
		require.Equal(t, step.changes, changes, step.server.identity)
	}
	require.Equal(t, 1, warnings.Len(), "a replaced primary is logged once")
}

// R46: a delayed reply to a status query must not overwrite the result of a newer query.
func TestLateReplyKeepsNewerIdentity(t *testing.T) {
	t.Parallel()
	tracker := &PrimaryTracker{OnChange: func() {}, Log: zap.NewNop()}
	require.NoError(t, tracker.check(status{identity: "first"}, nil))
	sent := tracker.current.Load()
	for _, identity := range []string{"third", "first", "second"} {
		require.NoError(t, tracker.check(status{identity: identity}, sent))
		require.Equal(t, "third", tracker.Identity())
	}
}
