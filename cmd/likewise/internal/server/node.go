package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
	"likewise/regions/tlsreload"
	"likewise/routing"
	"likewise/routing/membership"
	"likewise/storage"
	"likewise/storage/changes"
	"likewise/storage/moderation"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// node holds the parts of a serving process.
type node struct {
	cfg      *Serve
	log      *zap.Logger
	registry *prometheus.Registry
	traces   *sdktrace.TracerProvider // nil if tracing is off

	store                                  *sqlstore.Store
	apiListener, opsListener, peerListener net.Listener       // a single node has no peerListener
	gossip                                 *membership.Gossip // nil on a single node
	routes                                 routes
	server                                 *regions.Server

	domain        *domain      // nil without --domain
	plainListener net.Listener // port 80 of --domain, or nil
}

// routes provides the current routing map. Run keeps the map up to date.
type routes interface {
	Map() *routing.Map
	Run(ctx context.Context) error
}

// runNode runs a node until ctx ends. It calls onServing when the node has begun to serve.
func runNode(ctx context.Context, cfg *Serve, log *zap.Logger, onServing func(net.Addr)) error {
	if cfg.Region == "" {
		region, err := storedRegion(ctx, cfg.Store)
		if err != nil {
			return err
		}
		cfg.Server.Region = routing.Region(region)
	}

	n := &node{
		cfg:      cfg,
		log:      log.With(zap.String("node", cfg.Server.Node), zap.String("region", string(cfg.Server.Region))),
		registry: prometheus.NewRegistry(),
	}

	n.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	promauto.With(n.registry).NewGauge(prometheus.GaugeOpts{
		Name:        "likewise_build_info",
		Help:        "Always 1. The label is the version of this node's binary.",
		ConstLabels: prometheus.Labels{"version": cli.BinaryVersion()},
	}).Set(1)

	defer n.flushTraces(ctx)
	defer n.close()

	// The listeners open before openRoutes migrates, so a node whose port is in use leaves the database unchanged.
	steps := []func(context.Context) error{n.openTraces, n.openStore, n.listen, n.openDomain, n.openRoutes, n.openServer, n.publish}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}

	return n.run(ctx, onServing)
}

// close closes the listeners and the store, as far as the node has opened them.
func (n *node) close() {
	for _, listener := range []net.Listener{n.apiListener, n.plainListener, n.opsListener, n.peerListener} {
		if listener != nil {
			listener.Close() // already closed if the server ran
		}
	}

	if n.domain != nil {
		n.domain.cache.Stop()
	}
	if n.store != nil {
		n.store.Close()
	}
}

func (n *node) openStore(ctx context.Context) (err error) {
	cfg := n.cfg.Store
	cfg.Log = n.log
	cfg.Registerer = n.registry
	cfg.RereadURL = cli.RereadSecret
	cfg.ReloadTLS = func(use string, read func() (*tls.Config, error)) (sqldb.TLSSource, error) {
		return tlsreload.New(use, read, n.log, n.registry)
	}
	// A cold video has one counter shard in each region, so that a read of its counts touches few rows.
	cfg.Committer.ColdSlot = func(slot storage.Slot) storage.Slot { return cli.LowestSlot(n.routes.Map().Topology(), slot) }

	if n.store, err = sqlstore.Open(ctx, cfg); err != nil {
		return err
	}

	counts := &n.cfg.Server.Counts
	counts.MaxAge = cmp.Or(counts.MaxAge, n.store.DB.MaxAge())
	if err := counts.Validate(); err != nil { // the database's default may exceed --counts-max-stale
		return cli.WithStatus(cli.StatusUsage, err)
	}

	return nil
}

func (n *node) openRoutes(ctx context.Context) error {
	if n.cfg.single() {
		return n.openSingle(ctx)
	}
	return n.openGossip(ctx)
}

// openSingle creates the routes of a single node. Only a single node migrates its database itself.
func (n *node) openSingle(ctx context.Context) error {
	self := routing.Node{Name: n.cfg.Server.Node, Region: n.cfg.Server.Region, Version: cli.BinaryVersion()}
	if err := n.migrateIfNeeded(ctx); err != nil {
		return err
	}
	if err := n.checkRights(ctx); err != nil {
		return err
	}

	topology, err := n.readTopology(ctx)
	if err != nil {
		return err
	}
	if !slices.Equal(topology.Regions(), []routing.Region{self.Region}) {
		return usageErrorf("region", "this database serves the regions %s, but a single node would serve only %s: "+
			"correct --region or --database-url, or add --join", regionList(topology), self.Region)
	}

	if n.store.DB.FollowerPool == nil { // CockroachDB always has a follower
		n.store.DB.Heartbeat.IdleAfter = n.cfg.IdleAfter
	}

	n.routes, err = membership.NewSingle(membership.SingleConfig{
		Self:       self,
		Topology:   n.readTopology,
		Initial:    topology,
		Log:        n.log,
		Registerer: n.registry,
	})
	return err
}

// migrateIfNeeded migrates only a schema that is missing or too old. So the node of a current schema needs no right to
// create tables.
func (n *node) migrateIfNeeded(ctx context.Context) error {
	versionErr := n.store.Schema.CheckVersion(ctx)
	tooOld := errors.Is(versionErr, schema.ErrSchemaTooOld)
	if !tooOld && !errors.Is(versionErr, sqldb.ErrNoSchema) {
		return versionErr
	}

	homes, err := cli.ContiguousRegions([]string{string(n.cfg.Server.Region)})
	if err != nil {
		return err
	}

	err = n.store.Schema.Migrate(ctx, schema.Spec{Homes: homes})
	if refused, ok := errors.AsType[*sqldb.ConnectError](err); ok && refused.Reason == sqldb.ReasonNoRights && tooOld {
		return versionErr // tells the operator to run migrate
	}

	return err
}

func (n *node) openGossip(ctx context.Context) (err error) {
	if err := n.store.Schema.CheckVersion(ctx); err != nil {
		return err
	}
	if err := n.checkRights(ctx); err != nil {
		return err
	}

	cfg := n.cfg.Gossip
	cfg.Topology = n.readTopology
	cfg.Log = n.log
	cfg.Registerer = n.registry
	cfg.Self.PeerAddr = cmp.Or(cfg.Self.PeerAddr, n.peerListener.Addr().String())

	if cfg.Initial, err = n.readTopology(ctx); err != nil {
		return err
	}
	if err := n.checkRegion(ctx, cfg.Initial); err != nil {
		return err
	}

	incarnation, err := n.store.NextIncarnation(ctx, cfg.Self.Name)
	if err != nil {
		return err
	}
	cfg.Self.Incarnation = uint64(incarnation) //nolint:gosec // the table allows only positive values

	n.gossip, err = membership.NewGossip(cfg)
	n.routes = n.gossip
	return err
}

// checkRights fails if the node lacks a right in the database, and warns if a foreign role has access to the tables.
func (n *node) checkRights(ctx context.Context) error {
	if err := n.store.DB.CheckRights(ctx); err != nil {
		return err
	}

	warnings, err := n.store.DB.RightsWarnings(ctx)
	if err != nil {
		n.log.Warn("could not check which database roles have access to the tables", zap.Error(err))
	}
	for _, warning := range warnings {
		n.log.Warn(warning) // a field would escape the quotes of the statement to paste
	}

	return nil
}

// checkRegion warns of a region without slots, which may be a typo. It refuses a region that was never part of
// CockroachDB's topology. On PostgreSQL any region may join, because the topology may name only the primary's region.
func (n *node) checkRegion(ctx context.Context, topology routing.Topology) error {
	region := n.cfg.Server.Region
	if slices.Contains(topology.Regions(), region) {
		return nil
	}

	known, err := n.store.KnownRegions(ctx)
	if err != nil {
		return err
	}
	if n.store.DB.Dialect() == sqldb.CockroachDB && !slices.Contains(known, string(region)) {
		return usageErrorf("region", "this database serves the regions %s, not %s: correct --region or --database-url",
			regionList(topology), region)
	}

	n.log.Warn("this region serves no slots, so the node forwards its writes: if that is not intended, correct --region",
		zap.String("serving_regions", regionList(topology)))
	return nil
}

func (n *node) readTopology(ctx context.Context) (routing.Topology, error) {
	if n.store.DB.Heartbeat.Idle() { // a new topology wakes the node
		return n.routes.Map().Topology(), nil
	}
	return cli.ReadTopology(ctx, n.store)
}

func (n *node) openServer(ctx context.Context) (err error) {
	cfg := n.cfg.Server
	cfg.Listener = n.apiListener
	cfg.OpsListener = n.opsListener
	cfg.DrainTimeout = cfg.DrainTimeout * 4 / 5 // the last fifth is for committing the accepted writes

	deps := regions.Deps{
		Store:       n.store,
		ReadOwn:     n.store.GetWithCounts,
		ReadChanges: changes.NewReader(n.store.DB).List,
		UserData:    n.store,
		Eraser:      n.eraser(),
		Merger:      moderation.Merger{Store: n.store, SlotOf: cli.SlotOf[storage.UserID]},
		Clears:      moderation.Clears{Store: n.store, Lifetime: n.cfg.Retention.Tombstones},
		Ranker:      moderation.NewRanker(n.store),
		Reconciler:  n.reconciler(),
		Routes:      n.routes,
		Clock:       n.store.DB.Clock(),
		Outage:      n.store.DB.Outage,
		Log:         n.log,
		Registerer:  n.registry,
		Gatherer:    n.registry,

		WriteFailure:     n.store.WriteFailure,
		DescribeDatabase: n.describeDatabase,
	}
	if n.traces != nil {
		deps.Tracer = n.traces.Tracer("likewise")
	}
	if n.domain != nil {
		cfg.PlainListener = n.plainListener
		deps.Domain = n.domain
	}
	if n.gossip != nil {
		cfg.Peers.Listener = n.peerListener
		deps.AnnounceLeaving = n.gossip.Leave
	}

	if n.server, err = regions.New(cfg, deps); err != nil {
		return err
	}

	return n.server.LoadKeys(ctx)
}
