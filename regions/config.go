package regions

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"time"

	"github.com/creasty/defaults"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/peer"
	"likewise/regions/limits"
	"likewise/regions/status"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/moderation"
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

// Config configures a Server. A field with the tag "help" is a flag of "likewise serve".
// A zero field takes the value of its tag "default", except in HTTP and Limits, where zero turns a feature off.
type Config struct {
	Node string `name:"name" placeholder:"NAME" group:"Node:" help:"Name this node. Keep the name unique, and the same after a restart. Default: the host name."`

	// Region is the region in which this node runs. Required.
	Region routing.Region `kong:"-"`

	// Listen is the address of the listener for users.
	Listen string `kong:"-" default:"127.0.0.1:8080"`

	// Listener, if set, is the listener for users, and the field Listen is then ignored. Create the listener with the
	// function [Listen]. The Server closes the listener.
	Listener net.Listener `kong:"-"`

	// PlainListener, if set, serves Deps.Domain without TLS. It shares its limits with the listener for users.
	// The Server closes it.
	PlainListener net.Listener `kong:"-"`

	// OpsListener is the listener for operators. The Server closes it. Only this listener serves metrics,
	// profiles, reflection, Health/Watch, AdminService and ChangeService. If it is nil, the node serves none of them.
	OpsListener net.Listener `kong:"-"`

	// HTTP configures CORS, HTTP caching and TLS.
	HTTP HTTPConfig `kong:"embed" default:"-"`

	// Peers configures the calls between nodes. If it is nil, this node runs alone.
	Peers *PeersConfig `kong:"-" default:"-"`

	// Counts configures the count cache.
	Counts CountsConfig `kong:"embed"`

	// Auth configures how the node verifies the authentication tokens of clients.
	Auth auth.Config `kong:"embed"`

	PrivateCounts bool   `group:"Tokens:" help:"Require a token to read counts."`
	Dislikes      string `default:"public" enum:"public,hidden,off" placeholder:"MODE" group:"Tokens:" help:"Make dislikes public, hidden (only the service and admin scopes get their number) or off (hidden, and new ones are refused)."`
	VideoIDs      string `name:"video-ids" placeholder:"REGEXP" group:"Limits:" help:"Accept likes and dislikes only if the whole video id matches this regular expression. Default: every id."`

	// TrustedProxies lists the networks of the proxies whose X-Forwarded-For header the node trusts. If it is nil, the
	// node limits no reads by address. It limits visitors' new tokens, writes and erasures by the connection's address.
	TrustedProxies limits.Proxies `kong:"-"`

	// Limits sets the limits of each client. The zero value sets no limit.
	Limits limits.Config `kong:"embed" default:"-"`

	WatchStreams          int           `default:"20000" max:"1000000" placeholder:"N" group:"Limits:" help:"Keep at most this many streams of live counts open."`
	WatchStreamsPerClient int           `default:"100" max:"1000000" placeholder:"N" group:"Limits:" help:"Allow each client this many streams. A stream counts once for every 20 videos."`
	Deadline              time.Duration `default:"5s" placeholder:"DURATION" group:"HTTP:" help:"End a call after this time, unless the client sets a deadline."`
	MaxDeadline           time.Duration `default:"30s" placeholder:"DURATION" group:"HTTP:" help:"Shorten a client's deadline to this time."`

	// The default of IdleTimeout is long, because load balancers reuse idle connections for up to 10 minutes.
	IdleTimeout time.Duration `default:"11m" placeholder:"DURATION" group:"HTTP:" help:"Close idle connections after this time. Keep it above the load balancer's idle timeout."`

	// DrainTimeout is how long Run waits for calls in flight after its context has ended.
	DrainTimeout time.Duration `default:"10s" placeholder:"DURATION" group:"HTTP:" help:"After --drain-delay, wait this long for calls in flight and their commits."`

	// ReportHops adds HopHeader to the replies of writes. It reveals node names, so only the demo sets it.
	ReportHops bool `kong:"-"`
}

// Validate reports every invalid setting, in lines of the form "--flag: problem". An operator reads the error, so it
// names the flags of "likewise serve".
func (c Config) Validate() error {
	defaults.MustSet(&c)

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
		c.HTTP.validate(),
		c.Auth.Validate(),
		c.Counts.Validate(),
		c.Peers.Validate(),
	)...)
}

// Domain provides a certificate from an ACME server, and answers that server's challenges. Any client can cause calls of
// both methods, so they must not block.
type Domain interface {
	GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error)
	http.Handler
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

	// Domain turns on TLS for the users' listener, but not for the operators' listener.
	Domain Domain
	// ReadOwn reads counts together with the caller's own reactions. Set it to sqlstore.Store.GetWithCounts. If it is
	// nil, count reads that set the request field own_reaction fail.
	ReadOwn api.OwnReader
	// ReadChanges serves ListChanges. Set it to changes.Reader.List. If it is nil, the node has no ChangeService.
	ReadChanges api.ChangeReader
	// Clears serves the calls that preview, make, list and undo clears.
	Clears moderation.Clears
	// Ranker serves ListTopVideos and ListNetworks.
	Ranker *moderation.Ranker
	// Reconciler serves VerifyVideo and ListRepairs. If its Store is nil, the node rejects these calls.
	Reconciler reconcile.Reconciler
	// UserData serves the calls that list and export reactions. Set it to the sqlstore.Store.
	UserData api.UserData
	// Eraser serves EraseMe and EraseUser. Set it to an erasure.Eraser.
	Eraser api.Eraser
	// Merger serves MergeUsers and MergeVideos.
	Merger moderation.Merger
	// Outage returns the length of the primary database's current outage, or 0 while the database answers heartbeats.
	Outage func() time.Duration
	// WriteFailure returns how long the database has been down or has rejected writes, and its last error.
	WriteFailure func() (time.Duration, error)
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
	if d.WriteFailure == nil {
		d.WriteFailure = func() (time.Duration, error) { return 0, nil }
	}
	return d
}

func (d Deps) validate() error {
	if d.Store == nil || d.Routes == nil || d.Clock == nil {
		return errors.New("Deps: Store, Routes and Clock are required")
	}
	return nil
}
