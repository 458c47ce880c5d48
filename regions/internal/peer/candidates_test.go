package peer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// In each case, the node that receives the request (c.front) can reach none of its four peers, and is itself the
// last of the five nodes to try. After two peers have timed out, it must stop forwarding and handle the request
// itself.
func TestIsolatedNodeServesAfterTwoUnansweredAttempts(t *testing.T) {
	t.Parallel()
	// isolate cuts off c.front, the node that the test calls, from its peers. It first opens a connection to the
	// home node. c.front sends the next write on that connection, and so cannot know whether the write arrived.
	isolate := func(c *cluster) time.Time {
		c.mustGet()
		c.isolateFront(testkit.BlackHole)
		return time.Now()
	}
	runInCluster(t, "write with a key", threeRegions, func(t *testing.T, c *cluster) {
		began := isolate(c)
		require.EqualValues(t, 1, c.mustSet("k1").Version)
		require.Equal(t, 2*defaultHopTimeout, time.Since(began))
		c.requireSets(0, 0, 1)
	})
	runInCluster(t, "strong read", threeRegions, func(t *testing.T, c *cluster) {
		began := isolate(c)
		c.mustGet()
		require.Equal(t, 2*defaultHopTimeout, time.Since(began))
		require.EqualValues(t, 1, c.front.store.Gets.Load())
	})
	runInCluster(t, "write without a key that was not sent", threeRegions, func(t *testing.T, c *cluster) {
		c.isolateFront(testkit.BlackHole)
		began := time.Now()
		c.mustSet("")
		require.Equal(t, 2*defaultHopTimeout, time.Since(began))
		c.requireSets(0, 0, 1)
	})
	runInCluster(t, "write without a key that may have been sent stays unknown", threeRegions, func(t *testing.T, c *cluster) {
		isolate(c)
		_, err := c.set("")
		require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
		c.requireSets(0, 0, 0)
	})
	runInCluster(t, "local rejection of a write that may have been sent is unknown", threeRegions, func(t *testing.T, c *cluster) {
		c.front.store.BeforeSet = failWith(&storage.VersionMismatchError{})
		isolate(c)
		_, err := c.set("k1")
		require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
		c.requireSets(0, 0, 1)
	})
}

func TestRouterTriesThirdPeerAfterTwoPeersFail(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*cluster){
		"if the first two peers have answered": func(c *cluster) { c.home.StartDraining(); c.second.StartDraining() },
		"if the own database is down":          func(c *cluster) { c.home.stop(); c.second.stop(); c.front.databaseDown.Store(true) },
	} {
		runInCluster(t, name, threeRegions, func(t *testing.T, c *cluster) {
			fault(c)
			c.mustSet("")
			c.mustGet()
			c.requireSets(0, 0, 0)
			require.Zero(t, c.front.store.Gets.Load())
		})
	}
}
