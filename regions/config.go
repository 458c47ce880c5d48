package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/peer"
	"likewise/regions/limits"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/sqlstore"
)

// PeerName is the DNS name that the certificate of every node carries, and the
// only one that nodes accept from each other.
const PeerName = peer.CertificateName

// HopHeader is the response header that Config.ReportHops enables. Each value is a Hop in JSON.
const HopHeader = peer.HopHeader

// Hop is one attempt to commit a write at one node.
type Hop = peer.Hop

// Config configures a Server. Durations and sizes of zero take their defaults.
type Config struct {
	// Node names this node, as in the routing map. Required.
	Node string
	// Region is where this node runs. Required.
	Region routing.Region

	// Listen is the host:port for users; port 0 takes any. Unused if Listener is
	// given. Default 127.0.0.1:8080.
	Listen string
	// Listener is a listener for users, which the Server then owns. It should be of
	// Listen.
	Listener net.Listener
	// OpsListener is the listener for operators, which the Server then owns. Only it
	// serves metrics, profiles, reflection, Health/Watch and AdminService. If it is nil,
	// the node serves none of these endpoints.
	OpsListener net.Listener

	// HTTP says how users reach the front door: from which web pages, and by TLS.
	HTTP HTTPConfig

	// Peers configures calls between nodes. nil: this node runs alone, opens no
	// listener for others and calls none.
	Peers *PeersConfig

	// Auth selects the tokens that the node accepts.
	Auth auth.Config
	// PrivateCounts makes counts need a token, as the other calls do.
	PrivateCounts bool

	// TrustedProxies tells the addresses of clients. If it is nil, no limit applies to an address.
	TrustedProxies limits.Proxies
	// Limits are the limits of each client. The zero value has none.
	Limits limits.Config
	// WatchStreams and WatchStreamsPerClient limit the open WatchCounts calls. Defaults: 20,000 and 100.
	WatchStreams, WatchStreamsPerClient int
	// Visitors issues tokens to browsers without an account. It needs Auth.Secret and TrustedProxies.
	Visitors bool

	// ReportHops adds HopHeader to the replies of writes. It reveals node names, so only the demo sets it.
	ReportHops bool

	// Deadline is for calls that bring none. Default 5 s.
	Deadline time.Duration
	// MaxDeadline caps the deadline that a caller brings. Default 30 s.
	MaxDeadline time.Duration
	// IdleTimeout is how long a client's idle connection stays open. Default 11 minutes,
	// because load balancers reuse idle connections for up to 10 minutes.
	IdleTimeout time.Duration
	// DrainTimeout bounds how long Run waits for calls in flight once it was
	// told to stop. Default 10 s.
	DrainTimeout time.Duration

	// Counts configures the cache of counts.
	Counts CountsConfig
}

// PeersConfig configures the connections between nodes. It names the type for callers outside regions.
type PeersConfig = peer.Config

// CountsConfig configures the count cache. It names the type for callers outside regions.
type CountsConfig = countcache.Config

// AuditLogger is the name of the logger that records the changes by administrators, and erasures.
// Deps.Log must not sample its lines.
const AuditLogger = "audit"

// NewUserData returns the Deps.UserData of a database.
func NewUserData(store *sqlstore.Store) api.UserData { return api.NewUserData(store) }

// Deps are what a Server works with. It closes none of them.
type Deps struct {
	// Store commits and reads. Required.
	Store store
	// Routes answers the current map. If it can also Refresh, as membership.Gossip
	// can, it is asked to when another node knows a newer topology. Required.
	Routes peer.Routes
	// ReadOwn is sqlstore.Store.GetWithCounts. Reads of counts with own_reaction need it.
	ReadOwn api.OwnReader
	// Reconciler serves VerifyVideo and ListAudits. Without its Store, these calls are refused.
	Reconciler reconcile.Reconciler
	// UserData serves the calls that list, export and erase reactions.
	UserData api.UserData
	// Service answers users in place of the real one, so that what is around it can
	// be measured alone. nil: the real one.
	Service likewisev1connect.ReactionServiceHandler
	// AnnounceLeaving tells the other nodes that this one wants no new calls. It
	// is called first when the Server drains. nil: there is nobody to tell.
	AnnounceLeaving func(context.Context) error
	// Clock is the Store's own, which takes note of every time that the database's
	// writers give: counts are as old as it says. Required.
	Clock *storage.Clock
	// Silence is for how long the writer's database has not said that it takes
	// writes; 0 while it does. nil: it always does.
	Silence func() time.Duration
	// Log takes failures. nil: nothing.
	Log *zap.Logger
	// Registerer takes the metrics. nil: none.
	Registerer prometheus.Registerer
	// Gatherer is what /metrics answers. nil: /metrics is not there.
	Gatherer prometheus.Gatherer
}

type store interface {
	peer.Store
	countcache.Store
	api.VideoStates
}

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:8080")
	c.Deadline = cmp.Or(c.Deadline, 5*time.Second)
	c.MaxDeadline = cmp.Or(c.MaxDeadline, 30*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 11*time.Minute)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 10*time.Second)
	return c
}

// Validate names every field that cannot work.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if c.Node == "" {
		errs = append(errs, errors.New("Node: give this node a name"))
	}
	if err := c.Region.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("Region: %w", err))
	}
	errs = append(errs,
		c.Auth.Validate(),
		positive("Deadline", c.Deadline),
		positive("IdleTimeout", c.IdleTimeout),
		positive("DrainTimeout", c.DrainTimeout),
		c.HTTP.validate(),
		c.Counts.Validate(),
		c.Peers.Validate(),
	)
	if c.MaxDeadline < c.Deadline {
		errs = append(errs, fmt.Errorf("MaxDeadline: want at least Deadline (%s), have %s", c.Deadline, c.MaxDeadline))
	}
	return errors.Join(errs...)
}

func positive(field string, d time.Duration) error {
	if d > 0 {
		return nil
	}
	return fmt.Errorf("%s: want more than 0, have %s", field, d)
}
