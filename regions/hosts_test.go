package regions

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
)

// refusesHost reports whether a handler refuses a request because of its Host header.
func refusesHost(handler http.Handler, host string) bool {
	req, w := httptest.NewRequest(http.MethodGet, "/healthz", http.NoBody), httptest.NewRecorder()
	req.Host = host
	handler.ServeHTTP(w, req)
	return w.Code == http.StatusMisdirectedRequest
}

// R57
func TestHostCheckRefusesUnknownNames(t *testing.T) {
	t.Parallel()
	normal := newIdleNode(t, func(cfg *Config, _ *Deps) {
		cfg.HTTP.AllowedHosts = []string{"Ops.example"}
		cfg.OpsListener = testkit.NewNetwork(t).Listen("n1")
	})
	development := newIdleNode(t, func(cfg *Config, _ *Deps) {
		cfg.HTTP = HTTPConfig{AllowedHosts: []string{"ops.example"}, CheckPublicHost: true}
	})
	for host, refused := range map[string]bool{
		"":                       false,
		"localhost":              false,
		"LOCALHOST.:8180":        false,
		"127.0.0.1:8180":         false,
		"192.0.2.1":              false,
		"[::1]:8180":             false,
		"ops.example:443":        false,
		"evil.example:8180":      true,
		"localhost.evil.example": true,
		"127.0.0.1.evil.example": true,
		"evil.ops.example":       true,
	} {
		require.Equal(t, refused, refusesHost(normal.opsHTTP.Handler, host), host)
		require.Equal(t, refused, refusesHost(development.publicHTTP.Handler, host), host)
		require.False(t, refusesHost(normal.publicHTTP.Handler, host), host)
	}
}

// boundListener is a listener that has only an address.
type boundListener struct {
	net.Listener
	ip string
}

func (l boundListener) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip), Port: 8180} }

func TestHostCheckAppliesOnlyOnLoopback(t *testing.T) {
	t.Parallel()
	for ip, checked := range map[string]bool{"127.0.0.2": true, "::1": true, "0.0.0.0": false, "::": false, "10.0.0.1": false} {
		handler := HTTPConfig{}.checkHost(boundListener{ip: ip}, http.NotFoundHandler())
		require.Equal(t, checked, refusesHost(handler, "likewise-eu-1:8180"), ip)
	}
}
