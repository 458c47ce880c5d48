package regions

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
)

func TestConfigValidateNamesInvalidField(t *testing.T) {
	t.Parallel()
	peers := peersConfig(t, testkit.NewCA(t))
	valid := Config{Node: "n1", Region: "here", Auth: auth.Config{Secret: testSecret}, Peers: peers}
	require.NoError(t, valid.Validate())
	for field, invalidate := range map[string]func(*Config){
		"Node":                func(c *Config) { c.Node = "" },
		"Region":              func(c *Config) { c.Region = "not a name" },
		"Auth.Secret":         func(c *Config) { c.Auth.Secret = testSecret[:31] },
		"Auth.Leeway":         func(c *Config) { c.Auth.Leeway = -1 },
		"Deadline":            func(c *Config) { c.Deadline = -1 },
		"MaxDeadline":         func(c *Config) { c.MaxDeadline = time.Second },
		"IdleTimeout":         func(c *Config) { c.IdleTimeout = -1 },
		"DrainTimeout":        func(c *Config) { c.DrainTimeout = -1 },
		"HTTP.CORSOrigins":    func(c *Config) { c.HTTP.CORSOrigins = []string{"*"} },
		"HTTP.CountsMaxAge":   func(c *Config) { c.HTTP.CountsMaxAge = time.Millisecond },
		"HTTP.TLSCert":        func(c *Config) { c.HTTP.TLSKey = peers.Key },
		"Counts.Videos":       func(c *Config) { c.Counts.Videos = -1 },
		"Counts.RefreshAfter": func(c *Config) { c.Counts.RefreshAfter = -1 },
		"Counts.MaxStale":     func(c *Config) { c.Counts.MaxStale = time.Second },
		"Counts.LoadTimeout":  func(c *Config) { c.Counts.LoadTimeout = -1 },
		"Counts.ReplyTimeout": func(c *Config) { c.Counts.ReplyTimeout = -1 },
		"Peers.Listen":        func(c *Config) { c.Peers.Listen = "" },
		"Peers.CA":            func(c *Config) { c.Peers.CA = nil },
		"Peers.Cert":          func(c *Config) { c.Peers.Cert = nil },
		"Peers.HopTimeout":    func(c *Config) { c.Peers.HopTimeout = -1 },
		"HTTP.AllowedHosts":   func(c *Config) { c.HTTP.AllowedHosts = []string{"ops.example:8180"} },
		"Peers.Proxy":         func(c *Config) { c.Peers.Proxy = &url.URL{Scheme: "socks5", Host: "h:1"} },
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
	taken := startNode(t, "n1")
	cfg := Config{Node: "n2", Region: "here", Listen: taken.PublicAddr(), Auth: auth.Config{Secret: testSecret}}
	_, err := New(cfg, Deps{Store: taken.store, Routes: taken.routes, Clock: taken.store.Clock})
	require.ErrorContains(t, err, "Listen ")
	_, err = New(cfg, Deps{})
	require.ErrorContains(t, err, "Store, Routes and Clock")
}
