package server

import (
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
	"likewise/routing/membership"
	"likewise/storage/retention"
	"likewise/storage/sqlstore"
)

// Serve is the command "likewise serve". Most of its flags are fields of the packages' Config structs.
// Serve declares only the flags that it uses itself, or that it must parse: kong's errors could quote a secret.
//
// A number or duration must be above 0, unless its flag has the tag "zero". The tag "max" sets an upper bound.
type Serve struct {
	cli.ConfigFlag

	Data         cli.DataDir `placeholder:"DIR" help:"Keep the node's state in this folder. Without --database-url, run PostgreSQL there."`
	ownsDatabase bool        // the node runs the PostgreSQL in Data

	// With the usual tag embed:"", kong would call each struct's Validate before configure has completed the struct.
	Store     sqlstore.Config         `kong:"embed"`
	Server    regions.Config          `kong:"embed"`
	Gossip    membership.GossipConfig `kong:"embed"`
	Peers     regions.PeersConfig     `kong:"embed"`
	Retention retention.Config        `kong:"embed"`

	Region    string `placeholder:"NAME" help:"Run in this region. Required with --join. Default: the database's region, or \"local\"."`
	Domain    string `placeholder:"NAME" help:"Serve HTTPS for this name, with a certificate from Let's Encrypt, whose terms you accept. Needs --data."`
	Listen    string `placeholder:"ADDR" help:"Serve clients here. Default: 127.0.0.1:8080, or with --domain the ports 443 and 80."`
	OpsListen string `placeholder:"ADDR" help:"Serve metrics and administration here. Keep it private. Default: 127.0.0.1:8180, or a free port."`
	JWTSecret string `name:"jwt-secret" placeholder:"SECRET" help:"Verify tokens with this secret of 32 bytes or more."`
	DevSecret bool   `help:"Use the public development secret, on loopback."`

	LogFormat string `default:"json" enum:"json,console" placeholder:"FORMAT" group:"Node:" help:"Write the log as json or console."`
	LogLevel  string `default:"info" enum:"debug,info,warn,error" placeholder:"LEVEL" group:"Node:" help:"Log from this level up: debug, info, warn or error. Only debug shows the log of a failed start."`
	IndexPage string `hidden:"" lineonly:"" placeholder:"FILE" help:"Serve this HTML file at /, and name in each write's reply the nodes that handled it. The demo sets this flag."`

	ACMEDirectory  string        `name:"acme-directory" placeholder:"URL" group:"HTTP:" help:"Get the certificate of --domain from this ACME directory. Default: Let's Encrypt."`
	ACMECA         string        `name:"acme-ca" placeholder:"FILE" group:"HTTP:" help:"Verify --acme-directory with the CAs in this PEM file. Default: the machine's CAs."`
	TLSCert        string        `name:"tls-cert" placeholder:"FILE" and:"tls" group:"HTTP:" help:"Serve TLS on --listen and --ops-listen with this PEM certificate chain."`
	TLSKey         string        `name:"tls-key" placeholder:"FILE" and:"tls" group:"HTTP:" help:"Read the private key of --tls-cert from this PEM file."`
	TrustedProxies []string      `placeholder:"NETWORK" group:"HTTP:" help:"Trust X-Forwarded-For from these networks, such as 10.0.0.0/8, and limit each client network's reads and connections. Give \"none\" if clients connect directly, which is the default with --domain."`
	DrainDelay     time.Duration `default:"0s" zero:"" placeholder:"DURATION" group:"HTTP:" help:"After a stop signal, fail /healthz but keep serving for this time. Use twice the load balancer's check interval. 0 turns it off."`

	JWTSecondSecret string `name:"jwt-second-secret" placeholder:"SECRET" group:"Tokens:" help:"Also accept tokens of this secret, while you rotate --jwt-secret."`
	DevSecretPublic bool   `group:"Tokens:" help:"Allow --dev-secret beyond loopback. Every client can then act as any user or administrator."`

	GossipKey       string `placeholder:"BASE64" group:"Cluster:" help:"Encrypt gossip with this key, the same on all nodes: \"openssl rand -base64 32\"."`
	GossipSecondKey string `placeholder:"BASE64" group:"Cluster:" help:"Also decrypt gossip with this key, while you rotate --gossip-key."`
	PeerAdvertise   string `placeholder:"ADDR" group:"Cluster:" help:"Tell other nodes to call this host:port. Required if --peer-listen is on all interfaces."`
	PeerCA          string `placeholder:"FILE" group:"Cluster:" help:"Trust nodes whose certificate a CA in this PEM file signed."`
	PeerCert        string `placeholder:"FILE" group:"Cluster:" help:"Show other nodes this PEM certificate, for peer.likewise.internal and for client and server use."`
	PeerKey         string `placeholder:"FILE" group:"Cluster:" help:"Read the private key of --peer-cert from this PEM file."`
	PeerProxy       string `placeholder:"URL" group:"Cluster:" help:"Call other nodes through this proxy: http://host:port. The node ignores HTTPS_PROXY."`

	ReconcileRate    int           `default:"20" zero:"" max:"10000" placeholder:"N" group:"Background jobs:" help:"Check and repair the counts of this many videos a second; 2,500 reactions count as one more video. 0 turns it off."`
	DeletedRetention time.Duration `default:"168h" zero:"" placeholder:"DURATION" group:"Background jobs:" help:"Remove a deleted video's reactions after this time. 0 turns it off."`
	IdleAfter        time.Duration `default:"50s" zero:"" placeholder:"DURATION" group:"Background jobs:" help:"Pause the heartbeat and the jobs after this time without writes, on a single PostgreSQL node without a follower. 0 turns it off."`
}
