package main

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/alecthomas/kong"
	"go.uber.org/zap"
)

type serveCmd struct {
	Region      string `required:"" placeholder:"R" group:"self" help:"The region in which this node runs: one of those that the database was migrated with."`
	Name        string `placeholder:"N" group:"self" help:"The node's name, unique among all that run; it should stay the same over restarts, as slots follow it. Default: the host's name."`
	Listen      string `default:"127.0.0.1:8080" placeholder:"ADDR" group:"self" help:"host:port for users, who call by Connect, gRPC, gRPC-Web or REST, over HTTP/1.1 or HTTP/2; also health checks. Port 0 takes a free one. Default ${default}."`
	DatabaseURL string `required:"" placeholder:"URL" group:"self" help:"The writer's database: postgres://user:password@host:port/name?sslmode=verify-full. A host on another machine needs an sslmode. Better given in the environment than on the command line, where every user of the machine reads it."`
	Schema      string `placeholder:"NAME" group:"self" help:"The SQL schema that holds the tables, as given to migrate. Default public."`
	OpsListen   string `placeholder:"ADDR" group:"self" help:"host:port for operators: /metrics, /debug/pprof/, reflection, Health/Watch, AdminService, ChangeService, and all that --listen serves. Keep it private: metrics and profiles need no token. Default: 127.0.0.1:8180, or a free port if that port is taken."`
	LogFormat   string `default:"json" enum:"json,console" group:"self" help:"json or console. Default ${default}."`
	LogLevel    string `default:"info" enum:"debug,info,warn,error" group:"self" help:"debug, info, warn or error. What is logged before the node serves is written once it does, and not at all if it cannot, but for debug. Default ${default}."`

	ReadURL        string        `name:"read-url" placeholder:"URL" group:"database" help:"Where strong reads go: the same database as --database-url, perhaps as a user who may only read. Default: --database-url."`
	SweepURL       string        `name:"sweep-url" placeholder:"URL" group:"database" help:"The database of --database-url, as a user who may delete old rows, such as likewise_sweep. Without that right, the node serves and keeps old rows. Default: --database-url."`
	ReplicaURL     string        `name:"replica-url" placeholder:"URL" group:"database" help:"Where counts are read that may be a little old: this region's hot standby on PostgreSQL; gateways of this region on CockroachDB, perhaps as a user who may only read. If it does not answer, or lags too far, the writer's database is read. Default: the primary on PostgreSQL, --read-url on CockroachDB."`
	MaxClockOffset time.Duration `name:"max-clock-offset" default:"500ms" group:"database" help:"On CockroachDB, by how much the clocks of its nodes may differ: their own --max-offset. Counts say an age that is greater by so much. Means nothing on PostgreSQL. 0 takes the default, ${default}."`

	TLSCert        string   `name:"tls-cert" placeholder:"FILE" type:"path" group:"http" help:"PEM certificate chain with which --listen and --ops-listen speak TLS. Default: plaintext, for a machine or a proxy of your own in front."`
	TLSKey         string   `name:"tls-key" placeholder:"FILE" type:"path" group:"http" help:"PEM private key of --tls-cert."`
	CORSOrigins    []string `name:"cors-origins" placeholder:"ORIGIN" group:"http" help:"Web pages that may call from a browser with their visitors' tokens, such as https://www.example.com. No wildcard. Default: none but those of this node's own origin."`
	AllowedHosts   []string `placeholder:"NAME" group:"http" help:"Names that the Host header may have, besides localhost and IP addresses. Against DNS rebinding, the node checks Host on --ops-listen, and with the development secret on --listen. It checks only a listener on loopback."`
	TrustedProxies []string `placeholder:"NETWORK" group:"http" help:"Networks of your proxies, such as 10.0.0.0/8. The node trusts their X-Forwarded-For. \"none\" means that clients connect directly. Default: no limit applies to an address."`

	JWTSecret       string        `name:"jwt-secret" placeholder:"SECRET" group:"auth" help:"Secret of bearer tokens by HS256, at least 32 bytes. Better given in the environment than on the command line, where every user of the machine reads it."`
	JWTSecondSecret string        `name:"jwt-second-secret" placeholder:"SECRET" group:"auth" help:"Also verifies tokens, but never signs one. To replace --jwt-secret, restart all nodes three times: add the new secret here, swap the two, remove the old one."`
	JWKSFile        string        `name:"jwks-file" placeholder:"FILE" type:"path" group:"auth" help:"File with a JSON Web Key Set: public keys of bearer tokens. It may be replaced at any time."`
	JWKSURL         string        `name:"jwks-url" placeholder:"URL" group:"auth" help:"Where a JSON Web Key Set is fetched, by https://. Until the first fetch succeeds, tokens that need its keys get status 503."`
	JWKSRefresh     time.Duration `name:"jwks-refresh" default:"5m" group:"auth" help:"Time between two fetches of --jwks-url, and so how long a key that was withdrawn still counts. A token with an unknown key causes one, at most every 10s. 0 takes the default, ${default}."`
	JWTIssuer       string        `name:"jwt-issuer" placeholder:"ISS" group:"auth" help:"The claim iss that every token except a visitor's must carry, whichever key or secret signed it. Required with a key set; \"any\" accepts every issuer."`
	JWTAudience     []string      `name:"jwt-audience" placeholder:"AUD" group:"auth" help:"Names of this service, one of which must be in the claim aud of every token except a visitor's. Required with a key set; \"any\" also accepts tokens made for other services."`
	JWTUserClaim    string        `name:"jwt-user-claim" default:"sub" placeholder:"CLAIM" group:"auth" help:"The top-level claim that holds the user's id, a string of 1 to 255 bytes. Choose one that users cannot change, the same on every node. Default ${default}."`
	JWTAlgorithms   []string      `name:"jwt-algorithms" placeholder:"ALG" group:"auth" help:"How tokens may be signed: HS256 with --jwt-secret; RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA with a key set. Default: HS256 with the one, RS256, ES256 and EdDSA with the other."`
	JWTLeeway       time.Duration `name:"jwt-leeway" default:"30s" group:"auth" help:"By how much the clocks of this node and of the tokens' issuer may differ. 0 takes the default, ${default}."`
	Visitors        bool          `group:"auth" help:"Give tokens to browsers without an account, at POST /v1/visitors. One person can get many, so the counts are easy to inflate. Needs --jwt-secret, equal on all nodes, and --trusted-proxies."`
	PrivateCounts   bool          `group:"auth" help:"Ask for a token before answering counts as well. Default: counts are public."`

	DevSecret       bool `group:"auth" help:"Use the publicly known development secret, with which \"likewise token\" mints tokens for any user. The node must listen on loopback, and refuses calls through an HTTP proxy."`
	DevSecretPublic bool `group:"auth" help:"Allow the development secret on an address other than loopback. Every client that reaches the node can then act as any user or administrator."`
	DemoPage        bool `hidden:"" lineonly:"" help:"Serve the page of \"likewise demo\" at /, and report each write's hops to the Lab. The page's token works only with --dev-secret."`

	Join            []string      `placeholder:"ADDR" group:"cluster" help:"Gossip addresses of other nodes, host:port. They are joined again and again for as long as this node runs, so they need not be up. None, and no --gossip-listen: the node runs alone, without gossip and without a peers' listener, and migrates its database if the schema is missing or too old."`
	GossipListen    string        `placeholder:"ADDR" group:"cluster" help:"IP:port for gossip, by TCP and UDP. Port 0 takes a free one. Default: 0.0.0.0:7946 if --join is given."`
	GossipAdvertise string        `placeholder:"ADDR" group:"cluster" help:"IP or IP:port at which others reach --gossip-listen. Default: the address that was bound."`
	GossipKey       string        `placeholder:"BASE64" group:"cluster" help:"Encrypts gossip: 16, 24 or 32 random bytes in base64, the same on every node (\"openssl rand -base64 32\")."`
	GossipSecondKey string        `placeholder:"BASE64" group:"cluster" help:"Also decrypts gossip, but never encrypts it. To replace --gossip-key, restart all nodes three times: add the new key here, swap the two, remove the old one."`
	GossipRejoin    time.Duration `default:"5s" group:"cluster" help:"Time between two rounds of joining nodes that are missing. It bounds how long a healed cut goes unnoticed. 0 takes the default, ${default}."`

	PeerListen    string        `placeholder:"ADDR" group:"cluster" help:"host:port for calls of other nodes, by TLS with certificates on both sides. Port 0 takes a free one. Default: 0.0.0.0:7947 if --join is given."`
	PeerAdvertise string        `placeholder:"ADDR" group:"cluster" help:"host:port at which others reach --peer-listen. Default: the address that was bound; needed if that is all interfaces."`
	PeerCA        string        `placeholder:"FILE" type:"path" group:"cluster" help:"PEM certificates of the CA that all nodes trust."`
	PeerCert      string        `placeholder:"FILE" type:"path" group:"cluster" help:"PEM certificate of this node, for the DNS name peer.likewise.internal, for client and server use."`
	PeerKey       string        `placeholder:"FILE" type:"path" group:"cluster" help:"PEM private key of --peer-cert."`
	PeerProxy     *url.URL      `placeholder:"URL" group:"cluster" help:"HTTP proxy, http://host:port, through which calls to other nodes go, by CONNECT. Default: none; HTTPS_PROXY is not consulted."`
	PeerTimeout   time.Duration `default:"1s" group:"cluster" help:"Bounds one call to another node. After it the outcome is unknown. 0 takes the default, ${default}."`

	Deadline     time.Duration `default:"5s" group:"limits" help:"Deadline of a call that brings none. 0 takes the default, ${default}."`
	MaxDeadline  time.Duration `default:"30s" group:"limits" help:"Caps the deadline that a caller brings. 0 takes the default, ${default}."`
	IdleTimeout  time.Duration `default:"11m" group:"limits" help:"How long a client's idle connection stays open. Keep it above the load balancer's idle timeout, or the balancer may send a call on a closing connection. 0 takes the default, ${default}."`
	DrainDelay   time.Duration `default:"0s" group:"limits" help:"How long the node serves as usual after a stop signal, while /healthz answers 503. Set it to twice the load balancer's check interval. Default ${default}."`
	DrainTimeout time.Duration `default:"10s" group:"limits" help:"How long calls in flight, and what they left to be committed, may go on after a stop signal and --drain-delay. 0 takes the default, ${default}."`

	CommitWorkers       int           `placeholder:"N" group:"limits" help:"Transactions in flight, on PostgreSQL twice as many while a full batch waits. 0 takes the default of the database, 1 on PostgreSQL and 32 on CockroachDB, where each waits for a quorum."`
	CommitBatch         int           `default:"512" placeholder:"N" group:"limits" help:"Most reactions of one transaction. 0 takes the default, ${default}."`
	CommitQueue         int           `default:"4096" placeholder:"N" group:"limits" help:"Most reactions that wait for each worker; more are refused at once as RESOURCE_EXHAUSTED. 0 takes the default, ${default}."`
	IdempotencyLifetime time.Duration `default:"24h" group:"limits" help:"How long the result of a write with an idempotency key is kept. 0 takes the default, ${default}."`
	LimitReactions      int           `default:"10" placeholder:"N" group:"limits" help:"New likes and dislikes of one user a second, with a burst of five seconds. The nodes of a cluster divide this rate. Undo, switch and no-op always pass. 0 turns it off. Default ${default}."`
	LimitVideos         int           `default:"2000" placeholder:"N" group:"limits" help:"Videos a day to which one user reacts for the first time. 0 turns it off. Default ${default}."`
	LimitKeys           int           `default:"5000" placeholder:"N" group:"limits" help:"New idempotency keys of one user a day. 0 turns it off. Default ${default}."`
	LimitErasures       int           `default:"10" placeholder:"N" group:"limits" help:"Requests of one user a day to be erased. 0 turns it off. Default ${default}."`
	LimitWaitingWrites  int           `default:"32" placeholder:"N" group:"limits" help:"Writes of one user that wait for their replies at once. 0 turns it off. Default ${default}."`
	LimitCalls          int           `default:"200" placeholder:"N" group:"limits" help:"Reads a second of one user, or of one address with --trusted-proxies. 0 turns it off. Default ${default}."`
	LimitCacheMisses    int           `default:"1000" placeholder:"N" group:"limits" help:"Ids a second that such reads and streams take from the database, refreshes included. 0 turns it off. Default ${default}."`
	LimitVisitors       int           `default:"50" placeholder:"N" group:"limits" help:"Visitors that may share an address. Together they get this multiple of a user's limits on writes, and a network gets this many new visitors an hour. 0 turns it off. Default ${default}."`

	WatchStreams          int `default:"20000" placeholder:"N" group:"limits" help:"Most open streams of live counts. 0 takes the default, ${default}."`
	WatchStreamsPerClient int `default:"100" placeholder:"N" group:"limits" help:"Most such streams of one user, or of one address with --trusted-proxies. A stream counts once for every 20 videos. 0 takes the default, ${default}."`
	ReadConnections       int `default:"8" placeholder:"N" group:"limits" help:"Most database connections for reads; --commit-workers decides those for writes. 0 takes the default, ${default}."`

	ReconcileRate     int           `default:"20" placeholder:"N" group:"jobs" help:"Videos a second whose counts this node checks and repairs. Every 2,500 reactions count as one more video. 0 turns it off. Default ${default}."`
	SweepRate         int           `default:"50000" placeholder:"N" group:"jobs" help:"The most old changes, tombstones and idempotency records that this node deletes in a second. 0 turns it off. Default ${default}."`
	ChangesRetention  time.Duration `default:"168h" group:"jobs" help:"How long the change log keeps a change, at least --max-deadline plus 10s. Changes that are not counted yet always stay. Default ${default}."`
	TombstoneLifetime time.Duration `default:"24h" group:"jobs" help:"How long an undone reaction keeps its row and its version, at least 1s. Keep it above --counts-max-stale and the time for which clients retry. Default ${default}."`
	DeletedRetention  time.Duration `default:"168h" group:"jobs" help:"How long a deleted video keeps its reactions. 0 keeps them for ever. Default ${default}."`

	CountsVideos     int           `default:"100000" placeholder:"N" group:"counts" help:"Most videos whose counts are cached. 0 takes the default, ${default}."`
	CountsRefresh    time.Duration `default:"300ms" group:"counts" help:"Age at which counts are still answered and loaded anew behind the answer. 0 takes the default, ${default}."`
	CountsMaxAge     time.Duration `default:"0s" group:"counts" help:"Age up to which counts are answered at once to callers who give no bound. 0 takes the default of the database, 2s on PostgreSQL and 6s on CockroachDB."`
	CountsHTTPMaxAge time.Duration `name:"counts-http-max-age" default:"1s" group:"counts" help:"How long browsers, proxies and CDNs may serve public counts, in whole seconds. stale-while-revalidate is twice this time. 0 forbids caching. Default ${default}."`
	CountsMaxStale   time.Duration `default:"60s" group:"counts" help:"Maximum age of counts for callers that give no bound, while the node cannot read newer counts. 0 takes the default, ${default}."`
}

func (*serveCmd) Help() string {
	return `A node runs alone on a database of its own, which it prepares itself:

  likewise serve --region eu --database-url postgres://likewise@localhost/likewise --dev-secret

With tokens of your own login, TLS, and a web page that calls from browsers:

  likewise serve --region eu --database-url … --listen :443 --tls-cert eu.pem --tls-key eu.key --jwks-url https://login.example.com/jwks.json --jwt-issuer https://login.example.com --jwt-audience likewise --cors-origins https://www.example.com

As one of several:

  likewise migrate --database-url … --regions eu,us,ap
  likewise serve --region eu --name eu-1 --listen :8080 --database-url … --jwks-url … --jwt-issuer … --jwt-audience … --join eu-2:7946,us-1:7946 --gossip-key … --peer-advertise eu-1:7947 --peer-ca ca.pem --peer-cert eu-1.pem --peer-key eu-1.key

In a region with a hot standby of its own, which answers counts:

  likewise serve --region us --name us-1 --database-url 'postgres://…@eu-primary/likewise?sslmode=verify-full' --replica-url 'postgres://…@us-standby/likewise?sslmode=verify-full' …

Bearer tokens are JWTs: the claim sub names the user, and the claim scope or scp may hold likewise:admin, likewise:changes or likewise:service. At least one of --jwt-secret, --jwks-file and --jwks-url must name the keys that sign tokens.

A node that cannot start says why in one line, and logs nothing. Otherwise it logs a line "serving" with its addresses. Among others it may still have to end in its first seconds, if its name is taken, its gossip key is another one, or the others use another database: then that line comes last. SIGTERM, SIGINT or SIGHUP makes it wait for --drain-delay, leave the map, finish what it has and end; a second one ends it at once.`
}

const (
	defaultOpsListen    = "127.0.0.1:8180"
	defaultGossipListen = "0.0.0.0:7946"
	defaultPeerListen   = "0.0.0.0:7947"
	defaultDrainTimeout = 10 * time.Second
)

// alone reports whether the node runs without others.
func (c *serveCmd) alone() bool { return len(c.Join) == 0 && c.GossipListen == "" }

// withDefaults fills in what depends on the machine and on other flags.
func (c *serveCmd) withDefaults() serveCmd {
	d := *c
	if d.Name == "" {
		d.Name, _ = os.Hostname() // an empty one is refused by name
	}
	d.DrainTimeout = cmp.Or(d.DrainTimeout, defaultDrainTimeout)
	if !d.alone() {
		d.GossipListen = cmp.Or(d.GossipListen, defaultGossipListen)
		d.PeerListen = cmp.Or(d.PeerListen, defaultPeerListen)
	}
	return d
}

// Run serves until ctx ends.
func (c *serveCmd) Run(ctx context.Context, std streams, parsed *kong.Context) error {
	flags := c.withDefaults()
	files, err := flags.readFiles()
	if err != nil {
		return usage(err)
	}
	held := &heldWriter{to: std.err, open: flags.LogLevel == "debug"}
	log := newLogger(held, flags.LogFormat, flags.LogLevel)
	if unknown := unknownVariables(parsed.Model, variablePrefix); len(unknown) > 0 {
		log.Warn("ignoring unknown environment variables", zap.Strings("variables", unknown))
	}
	n, err := newNode(ctx, flags, files, log, held.release)
	if err != nil {
		return flags.explain(err)
	}
	defer n.close()
	if err := n.run(ctx); err != nil {
		return flags.explain(err)
	}
	held.release() // stopped before it served
	return nil
}

// heldWriter keeps what a node logs while it starts: if it cannot, one line says
// why, and nothing stands around it. It is safe for concurrent use.
type heldWriter struct {
	mu   sync.Mutex
	to   io.Writer
	held []byte // guarded by mu
	open bool   // guarded by mu
}

func (h *heldWriter) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open {
		return h.to.Write(p)
	}
	h.held = append(h.held, p...)
	return len(p), nil
}

// release writes what was held, and from now on everything at once.
func (h *heldWriter) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.open {
		h.open = true
		_, _ = h.to.Write(h.held) // a log that cannot be written has nobody to be told
		h.held = nil
	}
}
