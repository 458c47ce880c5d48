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
// nginx must close its idle connections to a draining node before the node closes them, or a call could fail. By
// default, the node closes them after 1.6 s. --drain-timeout=50s extends that time to 8 s. HAProxy does not get that
// flag: it keeps idle connections open, so the flag would only slow each restart.
func TestProxyRollingRestartCausesNoFailedCall(t *testing.T) {
	for _, tt := range []struct {
		name      string
		start     func(*testing.T, ...string) *reverseProxy
		drainFlag string
	}{
		{"nginx", startNginx, "--drain-timeout=50s"},
		{"HAProxy", startHAProxy, "--drain-delay=2s"},
		{"Compose", startComposeHAProxy, "--drain-delay=2s"},
	} {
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
				// A user repeats a cycle of five calls that ends with an undo. Changing the video every seven calls
				// interrupts some cycles before the undo. So some reactions remain, and "likewise verify" has nonzero
				// counts to check.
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
