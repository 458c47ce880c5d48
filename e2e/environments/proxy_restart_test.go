//go:build environments

package environments

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

const (
	minCalls  = 10_000 // for each proxy and protocol
	loadUsers = 32     // concurrent users for each proxy and protocol
)

// R44: no call through a proxy may fail while the nodes restart one after the other.
//
// A call can fail if nginx reuses an idle connection just as a stopping node closes it. --drain-timeout=50s makes the
// node wait 8 s instead of 1.6 s before it closes idle connections, which gives nginx time to close them first. HAProxy
// keeps idle connections open, so a longer wait would only slow its subtests.
func TestProxyRollingRestartCausesNoFailedCall(t *testing.T) {
	proxies := []struct {
		name      string
		start     func(*testing.T, ...string) *reverseProxy
		drainFlag string
	}{
		{"HAProxy", startHAProxy, "--drain-delay=2s"},
		{"nginx", startNginx, "--drain-timeout=50s"},
		{"Compose", startComposeHAProxy, "--drain-delay=2s"},
	}
	if testing.Short() {
		proxies = proxies[:1]
	}
	for _, tt := range proxies {
		t.Run(tt.name, func(t *testing.T) {
			c := testcluster.Start(t, cluster.Config{
				Regions: []string{"eu"}, NodesPerRegion: 3, StopTimeout: wait.Timeout,
				Args: []string{tt.drainFlag, "--peer-timeout", "10s"},
			})
			nodes := c.Nodes()
			restartUnderLoad(t, nodes, tt.start(t, nodes[0].Addr(), nodes[1].Addr(), nodes[2].Addr()))
			require.Contains(t, verifyAll(t, c), "10 videos checked, 0 differ")
		})
	}
}

// restartUnderLoad restarts the nodes in turn while clients send calls through the proxy. It stops once every node has
// restarted and the clients have made at least [minCalls] calls in each protocol.
func restartUnderLoad(t *testing.T, nodes []*cluster.Node, p *reverseProxy) {
	t.Helper()
	var loads []*load
	for _, protocol := range allProtocols {
		l := startLoad(t, p, protocol)
		defer l.stop(t)
		loads = append(loads, l)
	}
	tooFew := func(l *load) bool { return l.calls.Load() < minCalls }
	began, restarts := time.Now(), 0
	for ; !t.Failed() && (restarts < len(nodes) || slices.ContainsFunc(loads, tooFew)); restarts++ {
		require.NoError(t, nodes[restarts%len(nodes)].Restart(t.Context()))
	}
	t.Logf("%d restarts in %.0f s", restarts, time.Since(began).Seconds())
}

// load is the traffic of one protocol. A failed call fails the test.
type load struct {
	protocol      string
	calls, failed atomic.Int64
	stopped       atomic.Bool
	running       sync.WaitGroup
}

func startLoad(t *testing.T, p *reverseProxy, protocol string) *load {
	t.Helper()
	l := &load{protocol: protocol}
	var shared caller
	for user := range loadUsers {
		if protocol == "HTTP/1.1" || user%4 == 0 { // four users share an HTTP/2 connection
			shared = p.caller(t, protocol)
		}
		call, bearer := shared, token(t, fmt.Sprint("user-", slices.Index(allProtocols, protocol), "-", user))
		l.running.Go(func() {
			for n := user; !l.stopped.Load(); n++ {
				// Leave some reactions stored, so that "likewise verify" has nonzero counts to check. Every fifth call
				// undoes the user's reaction, but the video changes every seventh call, so some videos miss the undo.
				err := call(t.Context(), bearer, fmt.Sprint("video-", n/7%10), n)
				if l.calls.Add(1) > minCalls {
					<-time.After(100 * time.Millisecond) // leaves the CPU to slower protocols
				}
				if err != nil && l.failed.Add(1) <= 5 {
					t.Errorf("%s: %v", protocol, err)
				}
			}
		})
	}
	return l
}

func (l *load) stop(t *testing.T) {
	t.Helper()
	l.stopped.Store(true)
	l.running.Wait()
	t.Logf("%s: %d of %d calls failed", l.protocol, l.failed.Load(), l.calls.Load())
}
