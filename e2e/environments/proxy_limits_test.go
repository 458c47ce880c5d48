//go:build environments

package environments

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// R59: each proxy serves a school at one address, and limits the requests and the connections of an address.
// A server without limits replaces the node, so every refusal comes from the proxy.
func TestProxyLimitsEachAddressAndServesSchool(t *testing.T) {
	for name, start := range map[string]func(*testing.T, ...string) *reverseProxy{"nginx": startNginx, "HAProxy": startHAProxy} {
		t.Run(name, func(t *testing.T) {
			backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/stream" {
					w.Header().Set("X-Accel-Buffering", "no")
					_ = http.NewResponseController(w).Flush()
					<-t.Context().Done()
				}
			}))
			t.Cleanup(backend.Close)
			proxy := start(t, backend.Listener.Addr().String())

			// served sends requests from an address until the proxy refuses one, and counts the successes.
			// Each stream keeps its connection until the test ends.
			served := func(address, path string, requests int) int {
				dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
				client := http.Client{Transport: &http.Transport{TLSClientConfig: proxy.tls, DialContext: dialer.DialContext}}
				defer client.CloseIdleConnections()

				req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+proxy.addr+path, http.NoBody)
				require.NoError(t, err)

				for i := range requests {
					resp, err := client.Do(req)
					if err != nil || resp.StatusCode != http.StatusOK {
						return i
					}
				}
				return requests
			}

			require.Equal(t, 1000, served("127.0.0.2", "/stream", 1000), "each of 1,000 pupils opens a stream")
			require.Equal(t, 9000, served("127.0.0.2", "/", 9000), "each pupil sends nine more requests")
			require.Less(t, served("127.0.0.2", "/", 100), 100, "a flood of requests")
			require.Equal(t, 2000, served("127.0.0.3", "/stream", 2001), "a flood of connections")
			require.Equal(t, 1, served("127.0.0.4", "/", 1), "another address")
		})
	}
}
