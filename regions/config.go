package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/peer"
	"likewise/regions/limits"
	"likewise/regions/status"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/reconcile"
)

const (
	// PeerName is the DNS name that the certificate of every node must carry.
	PeerName = peer.CertificateName
	// HopHeader names a response header that lists the nodes that were asked to commit a write. A node sends the header
	// only if Config.ReportHops is set.
	HopHeader = peer.HopHeader
	// AuditLogger is the name of the logger that records administrators' changes and erasures of user data. Deps.Log
	// must keep every line of this logger, even if it samples other lines.
	AuditLogger = "audit"
)

type (
	// PeersConfig configures the calls between nodes.
	PeersConfig = peer.Config
	// CountsConfig configures the count cache.
	CountsConfig = countcache.Config
	// Hop is one entry of HopHeader: an attempt to commit a write at one node.
	Hop = peer.Hop
)

// Config configures a Server. A duration or size of zero selects the default.
type Config struct {
	// Node is this node's name in the routing map. Required.
	Node string
	// Region is the region in which this node runs. Required.
	Region routing.Region

	// Listen is the host:port for users. Port 0 selects a free port. Default 127.0.0.1:8080.
	Listen string
	// Listener, if set, is the listener for users, and the field Listen is then ignored. Create the listener with the
	// function [Listen]. The Server closes the listener.
	Listener net.Listener
	// OpsListener is the listener for operators. The Server closes it. Only this listener serves metrics,
	// profiles, reflection, Health/Watch, AdminService and ChangeService. If it is nil, the node serves none of them.
	OpsListener net.Listener
	// HTTP configures CORS, HTTP caching and TLS.
	HTTP HTTPConfig
	// Peers configures the calls between nodes. If it is nil, this node runs alone.
	Peers *PeersConfig
	// Counts configures the count cache.
	Counts CountsConfig

	// Auth configures how the node verifies the authentication tokens of clients.
	Auth auth.Config
	// PrivateCounts makes the node reject count reads that carry no authentication token.
	PrivateCounts bool
	// Dislikes says whether users may dislike, and which callers get the number of dislikes. Default: public.
	Dislikes likewisev1.DislikeMode
	// VideoIDs is a regular expression. Clients can like or dislike a video only if its whole id matches. An empty
	// string allows every id.
	VideoIDs string

	// TrustedProxies lists the networks of the proxies whose X-Forwarded-For header the node trusts. If it is nil, the
	// node limits no reads by address. It limits visitors' new tokens, writes and erasures by the connection's address.
	TrustedProxies limits.Proxies
	// Limits sets the limits of each client. The zero value sets no limit.
	Limits limits.Config
	// WatchStreams limits the open WatchCounts streams of the whole node (default 20,000). WatchStreamsPerClient limits
	// the open streams of one client (default 100).
	WatchStreams, WatchStreamsPerClient int

	// Deadline is the timeout of a call whose client sets no deadline. Default 5 s.
	Deadline time.Duration
	// MaxDeadline is the longest timeout that a client can set. Default 30 s.
	MaxDeadline time.Duration
	// IdleTimeout is how long a client's idle connection stays open. Default 11 minutes,
	// because load balancers reuse idle connections for up to 10 minutes.
	IdleTimeout time.Duration
	// DrainTimeout is how long Run waits for calls in flight after its context has ended. Default 10 s.
	DrainTimeout time.Duration

	// ReportHops adds HopHeader to the replies of writes. It reveals node names, so only the demo sets it.
	ReportHops bool
}

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:8080")
	c.Dislikes = cmp.Or(c.Dislikes, likewisev1.DislikeMode_DISLIKES_PUBLIC)
	c.Deadline = cmp.Or(c.Deadline, 5*time.Second)
	c.MaxDeadline = cmp.Or(c.MaxDeadline, 30*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 11*time.Minute)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 10*time.Second)
	return c
}

// Validate reports every invalid setting, in lines of the form "--flag: problem". An operator reads the error, so it
// names the flags of "likewise serve". A setting without a flag has the name of its field.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if c.Node == "" {
		errs = append(errs, errors.New("--name: give this node a name"))
	}
	if err := c.Region.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("--region: %w", err))
	}
	if c.Auth.Visitors && c.PrivateCounts {
		errs = append(errs, errors.New("--visitors: would let any browser read --private-counts: remove one of the two"))
	}
	if _, err := regexp.Compile(c.VideoIDs); err != nil {
		errs = append(errs, fmt.Errorf("--video-ids: %w", err))
	}
	if c.MaxDeadline < c.Deadline {
		errs = append(errs, fmt.Errorf("--max-deadline: want at least --deadline (%s), have %s", c.Deadline, c.MaxDeadline))
	}
	return errors.Join(append(errs,
		positive("--deadline", c.Deadline),
		positive("--idle-timeout", c.IdleTimeout),
		positive("--drain-timeout", c.DrainTimeout),
		c.HTTP.validate(),
		c.Auth.Validate(),
		c.Counts.Validate(),
		c.Peers.Validate(),
	)...)
}

func positive(field string, d time.Duration) error {
	if d > 0 {
		return nil
	}
	return fmt.Errorf("%s: want more than 0, have %s", field, d)
}

// Deps holds the dependencies of a Server. The Server closes none of them.
// Store, Clock and Routes are required, and the other fields are optional.
type Deps struct {
	// Store writes and reads reactions and counts.
	Store Store
	// Clock estimates the current time on the database server. Deps.Store must use this same Clock.
	Clock *storage.Clock
	// Routes provides the current routing map. The types membership.Gossip and membership.Single implement it.
	Routes peer.Routes

	// ReadOwn reads counts together with the caller's own reactions. Set it to sqlstore.Store.GetWithCounts. If it is
	// nil, count reads that set the request field own_reaction fail.
	ReadOwn api.OwnReader
	// ReadChanges serves ListChanges. Set it to changes.Reader.List. If it is nil, the node has no ChangeService.
	ReadChanges api.ChangeReader
	// Reconciler serves VerifyVideo and ListRepairs. If its Store is nil, the node rejects these calls.
	Reconciler reconcile.Reconciler
	// UserData serves the calls that list and export reactions. Set it to the sqlstore.Store.
	UserData api.UserData
	// Eraser serves EraseMe and EraseUser. Set it to an erasure.Eraser.
	Eraser api.Eraser
	// Outage returns the length of the primary database's current outage, or 0 while the database accepts writes.
	Outage func() time.Duration
	// DescribeDatabase reads the database's part of the status page.
	DescribeDatabase func(context.Context) status.Database
	// AnnounceLeaving asks the other nodes to send no new calls to this node. The Server calls it when the drain begins.
	AnnounceLeaving func(context.Context) error

	// Log receives the node's log entries.
	Log *zap.Logger
	// Tracer starts the span of each call. If it is nil, tracing is off.
	Tracer trace.Tracer
	// Registerer receives the node's metrics.
	Registerer prometheus.Registerer
	// Gatherer provides the page /metrics. Without it, that path returns 404.
	Gatherer prometheus.Gatherer
}

func (d Deps) withDefaults() Deps {
	d.Log = cmp.Or(d.Log, zap.NewNop())
	if d.Outage == nil {
		d.Outage = func() time.Duration { return 0 }
	}
	return d
}

func (d Deps) validate() error {
	if d.Store == nil || d.Routes == nil || d.Clock == nil {
		return errors.New("Deps: Store, Routes and Clock are required")
	}
	return nil
}
