package main

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/regions"
	"likewise/routing"
	"likewise/routing/membership"
	"likewise/storage"
	"likewise/storage/ddl"
	"likewise/storage/groupcommit"
	"likewise/storage/sqlstore"
)

// node is everything that runs in a serving process.
type node struct {
	flags    serveCmd
	log      *zap.Logger
	registry *prometheus.Registry

	store  *sqlstore.Store
	front  net.Listener
	ops    net.Listener
	peers  net.Listener       // nil if the node runs alone
	gossip *membership.Gossip // nil if the node runs alone
	routes routes
	server *regions.Server
	files  keyFiles
	jobs   []func(context.Context)

	started func() // called once the node serves
}

// newNode opens and wires everything, and starts nothing. What it opened
// before an error it closes. run calls started.
func newNode(ctx context.Context, flags serveCmd, files keyFiles, log *zap.Logger, started func()) (_ *node, err error) {
	n := &node{
		started:  started,
		flags:    flags,
		files:    files,
		log:      log.With(zap.String("node", flags.Name), zap.String("region", flags.Region)),
		registry: prometheus.NewRegistry(),
	}
	defer func() {
		if err != nil {
			n.close()
		}
	}()
	n.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if n.store, err = sqlstore.Open(ctx, n.storageConfig()); err != nil {
		return nil, err
	}
	n.flags.CountsMaxAge = cmp.Or(n.flags.CountsMaxAge, n.store.MaxAge())
	if err := n.flags.checkServerConfig(); err != nil { // again, with the database's default for --counts-max-age
		return nil, usage(err)
	}
	if err := n.listen(ctx); err != nil { // before anything is written
		return nil, err
	}
	if n.ops, err = listenOps(ctx, n.flags.OpsListen, defaultOpsListen, n.log); err != nil {
		return nil, err
	}
	topology, err := n.topology(ctx)
	if err != nil {
		return nil, err
	}
	if err := n.newRoutes(ctx, topology); err != nil {
		return nil, err
	}
	n.newJobs()
	if n.server, err = n.newServer(); err != nil {
		return nil, err
	}
	return n, n.server.LoadKeys(ctx)
}

// close closes what run has not. It is safe after a partial newNode.
func (n *node) close() {
	for _, ln := range []net.Listener{n.front, n.ops, n.peers} {
		if ln != nil {
			ln.Close() // closed already, if the server ran
		}
	}
	if n.store != nil {
		n.store.Close()
	}
}

func (n *node) storageConfig() sqlstore.Config {
	return sqlstore.Config{
		URL:            n.flags.DatabaseURL,
		Schema:         ddl.SchemaName(n.flags.Schema),
		SweepURL:       n.flags.SweepURL,
		ReadURL:        n.flags.ReadURL,
		ReplicaURL:     n.flags.ReplicaURL,
		MaxClockOffset: n.flags.MaxClockOffset,
		Committer: groupcommit.Config{
			Workers:     n.flags.CommitWorkers,
			BatchLimit:  n.flags.CommitBatch,
			QueueLimit:  n.flags.CommitQueue,
			KeyLifetime: n.flags.IdempotencyLifetime,

			RequestTimeout: n.flags.MaxDeadline,
			ColdSlot:       n.coldSlot,
		},
		ReadConnections: n.flags.ReadConnections,
		Registerer:      n.registry,
		Log:             n.log,
	}
}

// coldSlot counts a cold video in one shard per region, the region's lowest
// slot, so that a count read touches few rows. Where the database itself says in
// which region rows lie, storage goes by that and does not ask.
func (n *node) coldSlot(slot storage.Slot) storage.Slot {
	return lowestSlot(n.routes.Map().Topology(), slot)
}

// lowestSlot returns the lowest slot with the same home region.
func lowestSlot(topology routing.Topology, slot storage.Slot) storage.Slot {
	lowest, ok := topology.LowestSlot(topology.Home(routing.Slot(slot))) //nolint:gosec // 0 to 255
	if !ok {
		return slot // every slot has a home, so this does not happen; any choice is right
	}
	return storage.Slot(lowest)
}

// topology reads the topology, and checks that the node may do what serving
// takes. A node that runs alone migrates its database if needed; with others around,
// that is a step of its own.
func (n *node) topology(ctx context.Context) (routing.Topology, error) {
	if n.flags.alone() {
		return n.ownTopology(ctx)
	}
	if err := n.store.CheckVersion(ctx); err != nil {
		return routing.Topology{}, err
	}
	if err := n.store.CheckRights(ctx); err != nil {
		return routing.Topology{}, err
	}
	topology, err := readTopology(ctx, n.store)
	if err != nil {
		return routing.Topology{}, err
	}
	return topology, n.checkRegion(ctx, topology)
}

// checkRegion refuses a region that no epoch has named. In one that serves no
// slot any more a node is a front door that forwards.
func (n *node) checkRegion(ctx context.Context, topology routing.Topology) error {
	self := n.flags.Region
	if slices.Contains(topology.Regions(), routing.Region(self)) {
		return nil
	}
	known, err := n.store.KnownRegions(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(known, self) {
		return usage(disagreef(regionAndDatabase(), "this database serves the regions %s, and %s is none of them: name one of those, or another database", names(topology), self))
	}
	n.log.Warn("this region serves no slot any more: the node sends writes to those that do", zap.String("regions", names(topology)))
	return nil
}

func (n *node) ownTopology(ctx context.Context) (routing.Topology, error) {
	self := n.flags.Region
	topology, err := migrateIfNeeded(ctx, n.store, []string{self})
	if err != nil {
		return topology, err
	}
	if !sameRegions(topology, []string{self}) {
		return topology, usage(disagreef(regionAndDatabase(), "this database serves the regions %s, and a node without --join would serve %s alone: name another database, or the other nodes by --join", names(topology), self))
	}
	return topology, n.store.CheckRights(ctx)
}

func regionAndDatabase() []string { return []string{"region", "database-url"} }

func (n *node) listen(ctx context.Context) (err error) {
	if n.front, err = listen(ctx, regions.Listen, "listen", n.flags.Listen); err != nil || n.flags.alone() {
		return err
	}
	if n.peers, err = listen(ctx, regions.Listen, "peer-listen", n.flags.PeerListen); err != nil {
		return err
	}
	return tryGossip(ctx, n.flags.GossipListen)
}

func (n *node) self() routing.Node {
	self := routing.Node{Name: n.flags.Name, Region: routing.Region(n.flags.Region)}
	if n.peers != nil {
		self.PeerAddr = cmp.Or(n.flags.PeerAdvertise, n.peers.Addr().String())
	}
	return self
}

// routes is the map of the moment, and keeps it up to date while it runs.
type routes interface {
	Map() *routing.Map
	Run(ctx context.Context) error
}

func (n *node) newRoutes(ctx context.Context, initial routing.Topology) (err error) {
	if n.flags.alone() {
		n.routes, err = membership.NewSingle(membership.SingleConfig{
			Self: n.self(), Topology: n.readTopology, Initial: initial, Log: n.log, Registerer: n.registry,
		})
		return err
	}
	n.gossip, err = n.newGossip(ctx, initial)
	n.routes = n.gossip
	return err
}

func (n *node) readTopology(ctx context.Context) (routing.Topology, error) {
	return readTopology(ctx, n.store)
}

func (n *node) newGossip(ctx context.Context, initial routing.Topology) (*membership.Gossip, error) {
	keys, err := n.flags.gossipKeys()
	if err != nil {
		return nil, err
	}
	self := n.self()
	incarnation, err := n.store.NextIncarnation(ctx, self.Name)
	if err != nil {
		return nil, err
	}
	self.Incarnation = uint64(incarnation) //nolint:gosec // the table allows only positive values
	return membership.NewGossip(n.gossipConfig(self, keys, initial))
}

func (n *node) gossipConfig(self routing.Node, keys gossipKeys, initial routing.Topology) membership.GossipConfig {
	return membership.GossipConfig{
		Self:          self,
		BindAddr:      n.flags.GossipListen,
		AdvertiseAddr: n.flags.GossipAdvertise,
		Seeds:         n.flags.Join,
		Key:           keys.first,
		SecondKey:     keys.second,
		Topology:      n.readTopology,
		Initial:       initial,
		RejoinEvery:   n.flags.GossipRejoin,
		Log:           n.log,
		Registerer:    n.registry,
	}
}

// run warms up, and serves until ctx ends or a part fails. After ctx ends, the node waits for
// --drain-delay. Then it has --drain-timeout to leave the map, finish calls in flight and
// commit accepted writes. Gossip stops last. The method close closes the pool.
func (n *node) run(ctx context.Context) error {
	detached := context.WithoutCancel(ctx)
	committing, stopCommitting := context.WithCancel(detached)
	defer stopCommitting()
	finish, giveUp := context.WithCancel(detached)
	defer giveUp()
	following, stopFollowing := context.WithCancel(detached)
	defer stopFollowing()

	open := make(chan struct{})
	delayed, stopServing := n.withDrainDelay(ctx, open)
	defer stopServing()
	g, serving := errgroup.WithContext(delayed)
	context.AfterFunc(serving, func() { time.AfterFunc(n.flags.DrainTimeout, giveUp) })
	g.Go(func() error {
		defer stopCommitting()
		n.warmUp(serving)
		if err := n.server.Open(); err != nil {
			return err
		}
		close(open)
		return n.server.Run(serving)
	})
	g.Go(func() error {
		defer stopFollowing()
		return n.store.Run(committing, finish)
	})
	g.Go(func() error { return n.routes.Run(following) })
	g.Go(func() error {
		n.runJobs(serving)
		return nil
	})
	g.Go(func() error {
		select {
		case <-open:
			return n.announce(serving)
		case <-serving.Done():
			return nil
		}
	})
	err := g.Wait()
	n.log.Info("stopped", zap.Error(err))
	return err
}

// warmTimeout bounds the time for which a node is not called yet.
const warmTimeout = 3 * time.Second

// warmUp has the first calls find all connections. That it failed is no reason not
// to serve.
func (n *node) warmUp(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, warmTimeout)
	defer cancel()
	if err := n.store.Prewarm(bounded); err != nil && ctx.Err() == nil {
		n.log.Warn("serving without all connections", zap.Error(err))
	}
}

// announce says that the node serves: its listeners are open. It runs beside
// the server, whose first calls wait in the listener's backlog at worst.
func (n *node) announce(ctx context.Context) error {
	fields := []zap.Field{zap.String("listen", n.front.Addr().String()), zap.String("ops_listen", n.ops.Addr().String())}
	if n.flags.usesDevSecret() {
		n.log.Warn("the development secret is publicly known: every client that reaches this node can act as any user")
	}
	if n.gossip != nil {
		addr, err := n.gossip.Addr(ctx)
		if err != nil {
			return nil //nolint:nilerr // stopped before gossip was up; what stopped it is the error
		}
		n.gossip.SetState(routing.Ready)
		fields = append(fields, zap.String("peer_listen", n.peers.Addr().String()), zap.String("gossip_listen", addr))
	}
	n.log.Info("serving", fields...)
	n.started()
	return nil
}
