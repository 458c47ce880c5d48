//go:build faults

package regions

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

// shortTimeout is for tests that wait until a timeout expires.
const shortTimeout = 4 * time.Second

func shortHop(cfg *Config, _ *Deps) { cfg.Peers.HopTimeout = shortTimeout }

func TestALostAnswerWithoutAKeyIsUnknown(t *testing.T) {
	t.Parallel()
	for name, lose := range losses() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, shortHop)
			lose(c)
			_, err := c.set(t, like("cat"))
			if !guarded {
				require.NoError(t, err, "sent again, blindly")
				return
			}
			got := requireCode(t, connect.CodeUnavailable, err)
			detailOf[*likewisev1.OutcomeUnknown](t, got)
			require.Equal(t, "outcome unknown; repeat with an idempotency key", got.Message())
			c.requireSets(t, 1, 0, 0)
		})
	}
}

func TestALostAnswerUnderAKeyIsAskedForElsewhere(t *testing.T) {
	t.Parallel()
	for name, lose := range losses() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, shortHop)
			lose(c)
			resp, err := c.set(t, withKey(like("cat"), "k1"))
			require.NoError(t, err)
			require.True(t, resp.GetChanged())
			require.EqualValues(t, 1, resp.GetVersion(), "one effect")
			c.requireSets(t, 1, 1, 0)
		})
	}
}

func TestANodeThatHangsIsAvoidedUntilItAnswers(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t)
	c := startCluster(t, shortHop, func(cfg *Config, _ *Deps) { cfg.Peers.Proxy = proxy.url })
	_, err := c.set(t, withKey(like("cat"), "k1"))
	require.NoError(t, err)
	c.requireSets(t, 1, 0, 0)

	heal := proxy.cut()
	_, err = c.set(t, withKey(like("cat"), "k2"))
	require.NoError(t, err)
	require.True(t, c.front.router.health.avoids(c.home.routingNode()))
	began := time.Now()
	_, err = c.set(t, like("cat"))
	require.NoError(t, err)
	require.Less(t, time.Since(began), shortTimeout, "no second timeout")

	heal()
	eventually(t, func() bool { return c.front.router.health.count() == 0 }, 20*time.Second, 20*time.Millisecond)
	elsewhere := c.second.store.sets.Load()
	_, err = c.set(t, like("cat"))
	require.NoError(t, err)
	require.Equal(t, elsewhere, c.second.store.sets.Load(), "the home is asked again")
}

// The three ways to lose an answer.
func losses() map[string]func(c cluster) {
	return map[string]func(c cluster){
		"the node hangs before it has applied it": func(c cluster) { c.home.store.beforeSet = hang },
		"the node hangs after it has applied it":  func(c cluster) { c.home.store.afterSet = hang },
		"the connection breaks": func(c cluster) {
			c.home.store.afterSet = c.home.hangUp
		},
	}
}
