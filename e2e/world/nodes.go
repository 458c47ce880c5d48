package world

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/netsim"
	"likewise/regions"
)

// findBuilds asks which builds nodes run.
func (w *World) findBuilds(ctx context.Context) error {
	if w.config.NodeBinary == nil {
		return nil
	}
	dir := filepath.Join(w.dir, "builds")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("making a folder for builds: %w", err)
	}
	w.onClose(func(context.Context) error { return os.RemoveAll(dir) })
	w.builds = map[string]string{}
	for _, region := range w.config.Regions {
		for i := range w.config.NodesPerRegion {
			node := nodeName(region, i)
			path, err := w.config.NodeBinary(ctx, dir, node)
			if err != nil {
				return fmt.Errorf("the build of %s: %w", node, err)
			}
			w.builds[node] = path
		}
	}
	return nil
}

// startNodes migrates the database and starts the nodes.
func (w *World) startNodes(ctx context.Context) (err error) {
	w.cluster, err = cluster.Start(ctx, cluster.Config{
		Binary:         w.config.Binary,
		BinaryOf:       func(node string) string { return w.builds[node] },
		Regions:        w.config.Regions,
		NodesPerRegion: w.config.NodesPerRegion,
		DatabaseURL:    w.localURL(), // whoever migrates runs in the harness
		DatabaseURLOf:  w.databaseURL,
		ReplicaURLOf:   w.replicaURL,
		HostOf:         w.hostOf,
		Counting:       w.config.Counting,
		JWTSecret:      secret,
		ArgsOf:         w.config.NodeArgs,
		Env:            w.config.Env,
		EnvOf:          w.config.NodeEnv,
		Dir:            filepath.Join(w.dir, "nodes"),
		StartTimeout:   startTimeout / 2,
		Progress:       w.config.Progress,
	})
	if err != nil {
		return err
	}
	w.onClose(w.cluster.Close)
	w.openClients()
	return nil
}

func (w *World) replicaURL(region string) string {
	standby := w.standbys[region]
	if standby == nil {
		return ""
	}
	return standby.URL(database)
}

func (w *World) hostOf(node string) cluster.Host {
	return cluster.Host{
		Addr:   w.network.Addr(node),
		Within: w.network.Within(node),
		Dial:   w.dialer(netsim.Harness).DialContext,
	}
}

// Nodes returns the nodes, region by region in the order of Config.Regions.
func (w *World) Nodes() []*cluster.Node { return w.cluster.Nodes() }

// Node returns the node of a name, nil if there is none.
func (w *World) Node(name string) *cluster.Node {
	for _, n := range w.Nodes() {
		if n.Name() == name {
			return n
		}
	}
	return nil
}

// Addrs returns the front doors of a region, as host:port.
func (w *World) Addrs(region string) []string {
	var addrs []string
	for _, n := range w.Nodes() {
		if n.Region() == region {
			addrs = append(addrs, n.Addr())
		}
	}
	return addrs
}

// idleConnections is how many a client of a region keeps to each front door.
const idleConnections = 512

// openClients makes a client for each region, and one for the harness itself.
func (w *World) openClients() {
	w.clients = make(map[string]*http.Client)
	for _, region := range w.config.Regions {
		w.clients[region] = w.newClient(clientsHost(region))
	}
	w.probes.client = w.newClient(netsim.Harness)
}

func (w *World) newClient(host string) *http.Client {
	client := &http.Client{Transport: &http.Transport{
		DialContext:         w.dialer(host).DialContext,
		MaxIdleConnsPerHost: idleConnections,
		DisableCompression:  true,
	}}
	w.onClose(func(context.Context) error {
		client.CloseIdleConnections()
		return nil
	})
	return client
}

func (w *World) dialer(host string) *net.Dialer {
	dialer := w.network.Dialer(host)
	dialer.Timeout = dialTimeout
	return dialer
}

// Clients returns what calls from a region as users do, by HTTP/1.1 with
// connections that are kept. Calls bring deadlines of their own.
func (w *World) Clients(region string) *http.Client { return w.clients[region] }

const (
	secret = "a secret of the world of regions that fail, and of nothing else"
	// tokenLife is longer than any run.
	tokenLife = 7 * 24 * time.Hour
)

// Token mints a user's token.
func (w *World) Token(user string) (string, error) {
	return regions.MintToken([]byte(secret), regions.Claims{Subject: user}, tokenLife)
}

// AdminToken mints the token of an administrator.
func (w *World) AdminToken() (string, error) {
	return regions.MintToken([]byte(secret), regions.Claims{Subject: "operator", Scopes: []string{regions.ScopeAdmin}}, tokenLife)
}
