package primary

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// R46
func TestTimelinesAreComparedWithinOneSystem(t *testing.T) {
	t.Parallel()
	newPrimaries := 0
	tracker := &Tracker{OnNewPrimary: func() { newPrimaries++ }, Log: zap.NewNop()}
	for _, step := range []struct {
		server       status
		want         error
		identity     string
		newPrimaries int
	}{
		{status{identity: "first", system: 1, timeline: 3}, nil, "first", 0},
		{status{identity: "restarted", system: 1, timeline: 3}, nil, "restarted", 0},
		{status{identity: "standby", system: 1, inRecovery: true}, ErrStandby, "restarted", 0},
		{status{identity: "promoted", system: 1, timeline: 4}, nil, "promoted", 1},
		{status{identity: "replaced", system: 1, timeline: 3}, ErrReplaced, "promoted", 1},
		{status{identity: "upgraded", system: 2, timeline: 1}, nil, "upgraded", 2},
		{status{identity: "still replaced", system: 1, timeline: 3}, ErrReplaced, "upgraded", 2},
	} {
		require.ErrorIs(t, tracker.check(step.server, tracker.identity.Load()), step.want, step.server.identity)
		require.Equal(t, step.identity, tracker.Identity())
		require.Equal(t, step.newPrimaries, newPrimaries, step.server.identity)
	}
}

// R46
func TestLateReplyKeepsNewerIdentity(t *testing.T) {
	t.Parallel()
	tracker := &Tracker{Log: zap.NewNop()}
	require.NoError(t, tracker.check(status{identity: "first"}, nil))
	sent := tracker.identity.Load()
	for _, identity := range []string{"third", "first", "second"} {
		require.NoError(t, tracker.check(status{identity: identity}, sent))
		require.Equal(t, "third", tracker.Identity())
	}
}
