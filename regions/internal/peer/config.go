package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/creasty/defaults"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"likewise/regions/internal/rpc"
	"likewise/regions/status"
	"likewise/regions/tlsreload"
	"likewise/routing"
	"likewise/storage"
)

// CertificateName is the DNS name that the certificate of every node must carry.
const CertificateName = "peer.likewise.internal"

const (
	dialTimeout = time.Second
	// tcpUserTimeout is how long sent bytes may stay unacknowledged before the kernel closes the connection.
	tcpUserTimeout = 2 * time.Second
	// The client pings a connection that has received nothing for pingAfter. It closes the
	// connection if the peer does not answer the ping within pingTimeout.
	pingAfter   = 2 * time.Second
	pingTimeout = 2 * time.Second
	// idleTimeout is long, because a write that must open a connection waits two more round trips, for TCP and TLS.
	idleTimeout = 24 * time.Hour

	// maxMessageBytes limits each message between two nodes.
	maxMessageBytes = 64 << 10
)

// Config configures the connections between nodes, which use HTTP/2 and mutual TLS.
type Config struct {
	Listen string `name:"peer-listen" placeholder:"ADDR" group:"Cluster:" help:"Serve other nodes at this host:port, by mutual TLS. Default with --join: 0.0.0.0:7947."`

	// Listener, if set, replaces Listen. The node's server owns it, and adds TLS.
	Listener net.Listener `kong:"-"`

	// ReadTLS reads this node's certificate and the CAs that it trusts. The node calls it again for new connections.
	// The certificate must be valid for CertificateName, both for a server and for a client. Required.
	ReadTLS tlsreload.ReadFunc `kong:"-"`

	// Proxy is an HTTP proxy that tunnels the connections to other nodes with CONNECT. If it is
	// nil, the node connects directly, regardless of environment variables.
	Proxy *url.URL `kong:"-"`

	// Dial opens connections to other nodes, or to Proxy. If it is nil, the node uses TCP.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error) `kong:"-"`

	HopTimeout time.Duration `name:"peer-timeout" default:"1s" placeholder:"DURATION" group:"Cluster:" help:"Wait this long for another node's reply. A write waits up to three times as long for a slow commit."`
}

// Deps describes the local node to a Router.
type Deps struct {
	// Node and Region identify this node in the routing map.
	Node   string
	Region routing.Region
	Routes Routes
	Store  Store
	// DatabaseDown reports whether this node's database has stopped answering.
	DatabaseDown func() bool
	// Identity returns the last seen identity of this node's database. A copy of a database has another identity.
	Identity func() string
	// Health returns this node's health, for the status pages of other nodes.
	Health func() *status.Health
	// OnCommit is called after this node has committed a write that another node forwarded.
	OnCommit func(storage.VideoID, storage.Result)
	// Deadline is the timeout for a call from another node that sets no timeout. MaxDeadline caps a timeout that
	// the other node has set.
	Deadline, MaxDeadline time.Duration
	// ReportHops adds HopHeader to the reply of each write.
	ReportHops bool
	// Observer counts and logs the calls from other nodes.
	Observer *rpc.Observer
	// Log receives the changes of the TLS files.
	Log *zap.Logger
	// Tracer continues the traces of other nodes. It is nil if tracing is off.
	Tracer trace.Tracer
	// Registerer is the Prometheus registry for the Router's metrics. If it is nil, the metrics are not exported.
	Registerer prometheus.Registerer
}

// Store writes and reads reactions in this node's database.
type Store interface {
	Set(context.Context, storage.Set) (storage.Result, error)
	GetMany(context.Context, storage.UserID, []storage.Key) ([]storage.VideoReaction, error)
}

// Routes provides the current routing map. If the value also has the method Refresh of
// membership.Gossip, the Router calls Refresh when a peer reports a newer topology.
type Routes interface{ Map() *routing.Map }

type refresher interface {
	// Refresh returns a map whose epoch is at least the given epoch.
	Refresh(ctx context.Context, epoch int64) (*routing.Map, error)
}

// Validate returns an error that names the flag of every invalid setting. A nil Config is valid.
func (c *Config) Validate() error {
	if c == nil {
		return nil
	}
	var errs []error
	if c.Listen == "" && c.Listener == nil {
		errs = append(errs, errors.New("--peer-listen: give a host:port"))
	}
	if c.Proxy != nil && (c.Proxy.Scheme != "http" || c.Proxy.Host == "") {
		errs = append(errs, errors.New("--peer-proxy: want http://host:port")) // the URL may contain a password
	}
	_, err := c.ReadTLS()
	return errors.Join(append(errs, err)...)
}

func (c *Config) hopTimeout() time.Duration {
	cfg := *c
	defaults.MustSet(&cfg)

	return cfg.HopTimeout
}

// tlsConfig returns the TLS configuration for one end of a connection. The other end's certificate must allow usage.
// [Verify] replaces the check of crypto/tls, because a client's RootCAs cannot change.
func tlsConfig(source *tlsreload.Source, usage x509.ExtKeyUsage) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		NextProtos:           []string{"h2"},
		ServerName:           CertificateName,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return source.Certificate(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return source.Certificate(), nil },
		ClientAuth:           tls.RequireAnyClientCert,
		InsecureSkipVerify:   true, //nolint:gosec // VerifyConnection checks every connection, also a resumed one
		VerifyConnection: func(state tls.ConnectionState) error {
			return Verify(state.PeerCertificates, source.Config().RootCAs, usage)
		},
	}
}

// Verify accepts only a chain that a CA in roots has issued for CertificateName and usage. Checking the name keeps out
// other services that use the same CA.
func Verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 || roots == nil { // x509 would replace nil by the machine's CAs
		return errors.New("the certificate or the CA is missing")
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		DNSName: CertificateName, Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return err
}

func onlyHTTP2() *http.Protocols {
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	return &protocols
}
