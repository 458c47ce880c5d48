package regions

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
)

func TestConfigValidateNamesInvalidSetting(t *testing.T) {
	t.Parallel()
	peers := &PeersConfig{Listen: "127.0.0.1:0", ReadTLS: testkit.NewCA(t).TLS(t, PeerName)}
	valid := Config{Node: "n1", Region: "here", Auth: auth.Config{Secret: testSecret}, Peers: peers}
	require.NoError(t, valid.Validate())
	for field, invalidate := range map[string]func(*Config){
		"--name":                func(c *Config) { c.Node = "" },
		"--region":              func(c *Config) { c.Region = "not a name" },
		"--jwt-secret":          func(c *Config) { c.Auth.Secret = testSecret[:31] },
		"--max-deadline":        func(c *Config) { c.MaxDeadline = time.Second },
		"--cors-origins":        func(c *Config) { c.HTTP.CORSOrigins = []string{"*"} },
		"--counts-http-max-age": func(c *Config) { c.HTTP.CountsMaxAge = time.Millisecond },
		"--counts-max-stale":    func(c *Config) { c.Counts.MaxStale = time.Second },
		"--peer-listen":         func(c *Config) { c.Peers.Listen = "" },
		"--allowed-hosts":       func(c *Config) { c.HTTP.AllowedHosts = []string{"ops.example:8180"} },
		"--peer-proxy":          func(c *Config) { c.Peers.Proxy = &url.URL{Scheme: "socks5", Host: "h:1"} },
	} {
		t.Run(field, func(t *testing.T) {
			t.Parallel()
			cfg, copied := valid, *peers
			cfg.Peers = &copied
			invalidate(&cfg)
			err := cfg.Validate()
			require.Error(t, err)
			require.Regexp(t, "(?m)^"+field+": ", err.Error())
		})
	}
}

func TestNewReportsAddressInUseAndMissingDeps(t *testing.T) {
	t.Parallel()
	taken := newIdleNode(t)
	cfg := Config{Node: "n2", Region: "here", Listen: taken.PublicAddr(), Auth: auth.Config{Secret: testSecret}}
	_, err := New(cfg, Deps{Store: taken.store, Routes: taken.routes, Clock: taken.store.Clock})
	require.ErrorContains(t, err, "Listen ")
	_, err = New(cfg, Deps{})
	require.ErrorContains(t, err, "Store, Routes and Clock")
}
