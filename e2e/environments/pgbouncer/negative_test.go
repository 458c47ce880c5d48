//go:build environments

package pgbouncer

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

// R47: without the guard, commits are asynchronous and a frozen node blocks other nodes.
// The test builds the node with the tag unguarded.
func TestNegativeLocalSettings(t *testing.T) {
	binary, err := program.Unguarded(t.Context(), t.TempDir())
	require.NoError(t, err)
	s := start(t, cluster.Config{Binary: binary, Env: []string{"LIKEWISE_UNGUARDED=local-settings"}}, "transaction", nodeParameters)
	s.commitEveryKind(t)
	require.Subset(t, s.writtenWith(t, "off"), auditTargets[1:]) // migrate runs without Env

	other := nodetest.Start(t, s.node)
	other.SetVideoState(t, "active")
	s.freezeNodeInWrite(t, afterFirstRoundTrip)
	ctx, cancel := context.WithTimeout(t.Context(), maxBlocked+time.Second)
	defer cancel()
	began := time.Now()
	reply, ok := other.TrySet(ctx, "DISLIKE")
	require.False(t, ok, reply)
	require.Greater(t, time.Since(began), maxBlocked)
}
