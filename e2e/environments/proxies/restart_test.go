//go:build environments

package proxies

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/environments/internal/nodetest"
)

const (
	minCalls = 10_000 // for each proxy and protocol
	users    = 32     // for each proxy and protocol
)

// R44
func TestRollingRestartBehindProxyFailsNoCall(t *testing.T) {
	for _, tt := range []struct {
		name       string
		start      func(*testing.T, ...string) *proxy
		drainDelay string
	}{
		{"nginx", startNginx, "0s"},
		{"HAProxy", startHAProxy, "2s"},
		{"Compose", startComposeHAProxy, "2s"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := nodeConfig(t)
			cfg.Args = append(cfg.Args, "--drain-delay", tt.drainDelay)
			nodes, addrs := startThreeNodes(t, cfg)
			restartUnderLoad(t, nodes, tt.start(t, addrs...))
			report := nodetest.Run(t, cfg.Binary, "verify", "--all", "--database-url", cfg.DatabaseURL, "--addr", strings.Join(addrs, ","))
			require.Contains(t, report, "10 videos checked, 0 differ")
			t.Log(report)
		})
	}
}

func startThreeNodes(t *testing.T, cfg cluster.Config) (nodes []*cluster.Node, addrs []string) {
	t.Helper()
	cfg.Regions, cfg.NodesPerRegion = []string{"eu"}, 3
	c, err := cluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.WithoutCancel(t.Context()))) })
	for _, n := range c.Nodes() {
		addrs = append(addrs, n.Addr())
		t.Cleanup(func() {
			n.Kill()
			if t.Failed() {
				t.Log(n.LogTail())
			}
		})
	}
	return c.Nodes(), addrs
}

// restartUnderLoad restarts the nodes in turn, until each node has restarted and each protocol has carried minCalls.
func restartUnderLoad(t *testing.T, nodes []*cluster.Node, p *proxy) {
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

func startLoad(t *testing.T, p *proxy, protocol string) *load {
	t.Helper()
	l := &load{protocol: protocol}
	var shared caller
	for user := range users {
		if protocol == "HTTP/1.1" || user%4 == 0 { // four users share an HTTP/2 connection
			shared = p.caller(t, protocol)
		}
		call, token := shared, mint(t, fmt.Sprint("user-", slices.Index(allProtocols, protocol), "-", user))
		l.running.Go(func() {
			for n := user; !l.stopped.Load(); n++ {
				// The video changes in the middle of a cycle, so that reactions remain for verify.
				err := call(t.Context(), token, fmt.Sprint("video-", n/7%10), n)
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
