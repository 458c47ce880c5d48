package runner

import (
	"context"
	"maps"
	"net/netip"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/e2e/internal/netsim"
)

// Database is the name of the nodes' database.
const Database = "likewise"

// Primary returns the PostgreSQL server that was started as the primary.
func (c *Cluster) Primary() *postgres.Server { return c.primary }

// Standby returns the standby of one of the [StandbyRegions].
func (c *Cluster) Standby(region string) *postgres.Standby { return c.standbys[region] }

// Proxy returns the proxy between a node and the primary. It requires ClusterConfig.ProxiedDatabase.
func (c *Cluster) Proxy(node string) *pgproxy.Proxy { return c.proxies[node] }

func (c *Cluster) startDatabases(t testing.TB, config ClusterConfig) {
	ctx := t.Context()
	var err error
	c.primary, err = postgres.Start(ctx, c.primaryOptions(config))
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait.Timeout)
		defer cancel()
		assert.NoError(t, c.primary.Close(ctx)) // also stops the standbys
	})

	c.standbys = map[string]*postgres.Standby{}
	for _, region := range StandbyRegions() {
		host := StandbyHost(region)
		c.standbys[region], err = c.primary.Standby(ctx, postgres.StandbyOptions{
			Name:    region,
			Host:    c.Network.Addr(host).String(),
			Port:    int(netsim.Database.Port()),
			Within:  c.Network.Within(host),
			LogFile: filepath.Join(c.dir, host+".log"),
		})
		require.NoError(t, err)
	}

	require.NoError(t, c.primary.CreateDatabase(ctx, Database))
	if config.SynchronousReplication {
		require.NoError(t, c.primary.Set(ctx, "synchronous_standby_names", "ANY 1 (*)"))
	}
	if config.ProxiedDatabase {
		c.startProxies(t)
	}
}

func (c *Cluster) primaryOptions(config ClusterConfig) postgres.Options {
	o := postgres.FromEnvironment()
	o.URL = "" // scenarios cannot crash an external server
	o.Durability = postgres.CrashSafe
	o.Host = c.Network.Addr(PrimaryHost).String()
	o.Port = int(netsim.Database.Port())
	o.Within = c.Network.Within(PrimaryHost)
	o.Networks = []netip.Prefix{netip.MustParsePrefix("10.77.0.0/16")} // all simulated hosts
	o.LogFile = filepath.Join(c.dir, PrimaryHost+".log")

	// With the default timeouts, replication would need a minute to resume after a long partition.
	o.Settings = map[string]string{"wal_sender_timeout": "5s", "wal_receiver_timeout": "5s"}
	if config.SmallDisk {
		o.DiskSize = 512 << 20
		maps.Copy(o.Settings, map[string]string{"wal_keep_size": "64MB", "max_wal_size": "96MB", "min_wal_size": "32MB"})
	}
	return o
}

// startProxies starts a database proxy for each node. A simulated network fault between a node and the primary also
// affects the node's connections to its proxy.
func (c *Cluster) startProxies(t testing.TB) {
	target, err := pgproxy.Target(c.primary.URL(Database))
	require.NoError(t, err)

	c.proxies = map[string]*pgproxy.Proxy{}
	for _, region := range Regions() {
		for _, node := range nodeNames(region) {
			host := proxyHost(node)
			listen := netip.AddrPortFrom(c.Network.Addr(host), netsim.Database.Port()).String()
			proxy, err := pgproxy.NewAt(t.Context(), target, pgproxy.Options{Listen: listen, Dialer: c.Network.Dialer(host)})
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, proxy.Close()) })
			c.proxies[node] = proxy
		}
	}
}

// nodeURL returns a node's database URL. The URL lists the primary and the standbys, so that the node finds a promoted standby.
func (c *Cluster) nodeURL(t testing.TB, node string) string {
	u := parseURL(t, c.primary.URL(Database))
	if proxy := c.proxies[node]; proxy != nil {
		u.Host = proxy.Addr()
	}
	for _, region := range StandbyRegions() {
		u.Host += "," + parseURL(t, c.standbyURL(region)).Host
	}

	query := u.Query()
	query.Set("target_session_attrs", "read-write")
	u.RawQuery = query.Encode()
	return u.String()
}

func (c *Cluster) standbyURL(region string) string {
	if standby := c.standbys[region]; standby != nil {
		return standby.URL(Database)
	}
	return ""
}

// socketURL returns the database URL for the test's own connections, which use Unix sockets to bypass network faults.
// The URL still works after the primary has become read-only, or after a standby has been promoted.
func (c *Cluster) socketURL(t testing.TB) string {
	u := parseURL(t, c.primary.LocalURL(Database))
	query := u.Query()
	for _, region := range StandbyRegions() {
		standby := parseURL(t, c.standbys[region].LocalURL(Database)).Query()
		for _, name := range []string{"host", "port"} {
			query.Set(name, query.Get(name)+","+standby.Get(name))
		}
	}

	query.Set("target_session_attrs", "primary")
	u.RawQuery = query.Encode()
	return u.String()
}

func parseURL(t testing.TB, text string) *url.URL {
	u, err := url.Parse(text)
	require.NoError(t, err)
	return u
}
