package world

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/harness/pgproxy"
	"likewise/storage/sqlstore"
)

const (
	database = "likewise"
	// smallDisk holds what an hour of scenarios writes, and is filled in a moment.
	smallDisk = 512 << 20
)

// everybody are the hosts of the network.
func everybody() netip.Prefix { return netip.MustParsePrefix("10.77.0.0/16") }

// startDatabase starts the primary, and the standbys as copies of it.
func (w *World) startDatabase(ctx context.Context) (err error) {
	w.config.Progress("starting the database")
	if w.primary, err = postgres.Start(ctx, w.primaryOptions()); err != nil {
		return err
	}
	w.onClose(w.primary.Close) // with its standbys
	w.writer = w.primary
	// Standbys first: what is made later comes to them by the log.
	if err := w.startStandbys(ctx); err != nil {
		return err
	}
	if err := w.primary.CreateDatabase(ctx, database); err != nil {
		return err
	}
	if !w.config.Synchronous {
		return nil
	}
	return w.primary.Set(ctx, "synchronous_standby_names", "ANY 1 (*)")
}

func (w *World) primaryOptions() postgres.Options {
	o := postgres.FromEnvironment()
	o.URL = "" // it must be one that can be broken
	o.Durability = postgres.CrashSafe
	o.Host = w.network.Addr(primaryHost).String()
	o.Port = int(netsim.Database.Port())
	o.Within = w.network.Within(primaryHost)
	o.Networks = []netip.Prefix{everybody()}
	o.LogFile = filepath.Join(w.dir, primaryHost+".log")
	o.Settings = replication()
	if w.config.SmallDisk {
		o.DiskSize = smallDisk
		maps.Copy(o.Settings, map[string]string{"wal_keep_size": "64MB", "max_wal_size": "96MB", "min_wal_size": "32MB"})
	}
	o.Progress = w.config.Progress
	return o
}

// replication has both sides give up a connection that is dead, and standbys
// make a new one: after a long cut the old one would take a minute to go on.
func replication() map[string]string {
	return map[string]string{"wal_sender_timeout": "5s", "wal_receiver_timeout": "5s"}
}

func (w *World) startStandbys(ctx context.Context) error {
	w.standbys = make(map[string]*postgres.Standby)
	if !w.config.Standbys {
		return nil
	}
	w.config.Progress("starting standbys in " + strings.Join(w.config.Regions[1:], ", "))
	var mu sync.Mutex
	g, starting := errgroup.WithContext(ctx)
	for _, region := range w.config.Regions[1:] {
		host := standbyHost(region)
		g.Go(func() error {
			standby, err := w.primary.Standby(starting, postgres.StandbyOptions{
				Name:    region,
				Host:    w.network.Addr(host).String(),
				Port:    int(netsim.Database.Port()),
				Within:  w.network.Within(host),
				LogFile: filepath.Join(w.dir, host+".log"),
			})
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			w.standbys[region] = standby
			return nil
		})
	}
	return g.Wait()
}

// openProxies puts a proxy between each node and the primary: it is at the
// primary's side of the network, so that what is broken on the way breaks both.
func (w *World) openProxies(ctx context.Context) error {
	w.proxies = make(map[string]*pgproxy.Proxy)
	if !w.config.ProxiedDatabase {
		return nil
	}
	target, err := pgproxy.Target(w.primary.URL(database))
	if err != nil {
		return err
	}
	for _, region := range w.config.Regions {
		for i := range w.config.NodesPerRegion {
			node := nodeName(region, i)
			host := proxyHost(node)
			at := netip.AddrPortFrom(w.network.Addr(host), netsim.Database.Port())
			proxy, err := pgproxy.NewAt(ctx, target, pgproxy.Options{Listen: at.String(), Dialer: w.network.Dialer(host)})
			if err != nil {
				return fmt.Errorf("the proxy of node %s: %w", node, err)
			}
			w.onClose(func(context.Context) error { return proxy.Close() })
			w.proxies[node] = proxy
		}
	}
	return nil
}

// databaseURL is where a node finds the database: at the primary, or at whichever
// standby takes its place.
func (w *World) databaseURL(node string) string {
	hosts := []string{hostOf(w.primary.URL(database))}
	if proxy := w.proxies[node]; proxy != nil {
		hosts[0] = proxy.Addr()
	}
	for _, standby := range w.standbysInOrder() {
		hosts = append(hosts, hostOf(standby.URL(database)))
	}
	u := parse(w.primary.URL(database))
	u.Host = strings.Join(hosts, ",")
	return with(u, "target_session_attrs", "read-write")
}

// localURL is databaseURL for the harness: past the network, by sockets. It also
// leads to a primary that is read-only.
func (w *World) localURL() string {
	u := parse(w.primary.LocalURL(database))
	folders, ports := []string{u.Query().Get("host")}, []string{u.Query().Get("port")}
	for _, standby := range w.standbysInOrder() {
		at := parse(standby.LocalURL(database)).Query()
		folders, ports = append(folders, at.Get("host")), append(ports, at.Get("port"))
	}
	return with(u, "target_session_attrs", "primary", "host", strings.Join(folders, ","), "port", strings.Join(ports, ","))
}

func (w *World) standbysInOrder() []*postgres.Standby {
	var standbys []*postgres.Standby
	for _, region := range w.config.Regions {
		if standby := w.standbys[region]; standby != nil {
			standbys = append(standbys, standby)
		}
	}
	return standbys
}

// parse reads the address of a server that was started here, which can be read.
func parse(address string) *url.URL {
	u, err := url.Parse(address)
	if err != nil {
		return &url.URL{}
	}
	return u
}

func hostOf(address string) string { return parse(address).Host }

// with sets parameters of an address, each a name and its value.
func with(u *url.URL, parameters ...string) string {
	query := u.Query()
	for pair := range slices.Chunk(parameters, 2) {
		query.Set(pair[0], pair[1])
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// openStore opens the harness' own Store. The database has its tables by then.
func (w *World) openStore(ctx context.Context) error {
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: w.localURL()})
	if err != nil {
		return fmt.Errorf("opening the harness' own way to the database: %w", err)
	}
	w.store = store
	detached := context.WithoutCancel(ctx)
	running, stop := context.WithCancel(detached)
	ended := make(chan error, 1)
	go func() { ended <- store.Run(running, detached) }()
	w.onClose(func(context.Context) error {
		stop()
		err := <-ended
		store.Close()
		return err
	})
	return nil
}

// Dump returns an archive of the nodes' database, made by pg_dump.
func (w *World) Dump(ctx context.Context) ([]byte, error) { return w.Primary().Dump(ctx, database) }

// Restore replaces the nodes' tables by those of an archive from Dump.
func (w *World) Restore(ctx context.Context, archive []byte) error {
	return w.Primary().Restore(ctx, database, archive)
}

// Store is the harness' own way to the truth. It leads to the database that takes
// writes, past the network and so past every fault of it.
func (w *World) Store() *sqlstore.Store { return w.store }

// DatabaseURL returns the address by which Store reaches the database that takes
// writes. It stays good after Promote.
func (w *World) DatabaseURL() string { return w.localURL() }
