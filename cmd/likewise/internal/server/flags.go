package server

import (
	"time"

	"likewise/cmd/likewise/internal/cli"
)

// Serve is the command "likewise serve".
//
// A number or duration must be above 0, unless its flag has the tag "zero". The tag "max" sets an upper bound.
type Serve struct {
	cli.ConfigFlag
	DatabaseURL string   `required:"" placeholder:"URL" help:"Connect to this primary database."`
	Listen      string   `default:"127.0.0.1:8080" placeholder:"ADDR" help:"Serve clients here."`
	OpsListen   string   `placeholder:"ADDR" help:"Serve metrics and administration here. Keep it private. Default: 127.0.0.1:8180, or a free port."`
	JWTSecret   string   `name:"jwt-secret" placeholder:"SECRET" help:"Verify tokens with this secret of 32 bytes or more."`
	DevSecret   bool     `help:"Use the public development secret, on loopback."`
	Visitors    bool     `help:"Give tokens to browsers without an account."`
	CORSOrigins []string `name:"cors-origins" placeholder:"ORIGIN" help:"Allow calls from pages of these origins, such as https://*.example.app, or \"loopback\". Never put * before a shared hosting domain, such as vercel.app."`
	Region      string   `placeholder:"NAME" help:"Run in this region. Required with --join. Default: the database's region, or \"local\"."`
	Join        []string `placeholder:"ADDR" help:"Form a cluster with the nodes at these gossip addresses."`

	Name      string `placeholder:"NAME" group:"Node:" help:"Name this node. Keep the name unique, and the same after a restart. Default: the host name."`
	LogFormat string `default:"json" enum:"json,console" placeholder:"FORMAT" group:"Node:" help:"Write the log as json or console."`
	LogLevel  string `default:"info" enum:"debug,info,warn,error" placeholder:"LEVEL" group:"Node:" help:"Log from this level up: debug, info, warn or error. Only debug shows the log of a failed start."`
	IndexPage string `hidden:"" lineonly:"" placeholder:"FILE" help:"Serve this HTML file at /, and name in each write's reply the nodes that handled it. The demo sets this flag."`

	Schema          string        `placeholder:"NAME" group:"Database:" help:"Use the tables in this SQL schema. Default: public."`
	FollowerURL     string        `name:"follower-url" placeholder:"URL" group:"Database:" help:"Read counts from this region's standby (PostgreSQL) or gateways (CockroachDB). Without it, or if they fail or lag, read the primary."`
	ReadConnections int           `default:"8" max:"10000" placeholder:"N" group:"Database:" help:"Open at most this many connections for reads."`
	MaxClockOffset  time.Duration `default:"500ms" placeholder:"DURATION" group:"Database:" help:"Add this to the age of counts on CockroachDB. Set it to the cluster's --max-offset."`
	CommitWorkers   *int          `max:"256" placeholder:"N" group:"Database:" help:"Run this many write transactions at once; on PostgreSQL, twice as many under load. Default: 1 on PostgreSQL, 32 on CockroachDB."`
	CommitBatch     int           `default:"512" max:"100000" placeholder:"N" group:"Database:" help:"Commit at most this many writes in one transaction."`
	CommitQueue     int           `default:"4096" max:"1000000" placeholder:"N" group:"Database:" help:"Queue at most this many writes for each worker, and refuse the rest."`

	TLSCert        string        `name:"tls-cert" placeholder:"FILE" and:"tls" group:"HTTP:" help:"Serve TLS on --listen and --ops-listen with this PEM certificate chain."`
	TLSKey         string        `name:"tls-key" placeholder:"FILE" and:"tls" group:"HTTP:" help:"Read the private key of --tls-cert from this PEM file."`
	TrustedProxies []string      `placeholder:"NETWORK" group:"HTTP:" help:"Trust X-Forwarded-For from these networks, such as 10.0.0.0/8, and limit reads by address. Give \"none\" if clients connect directly."`
	AllowedHosts   []string      `placeholder:"NAME" group:"HTTP:" help:"Accept these Host names besides localhost and IP addresses. Applies on loopback, to --ops-listen, and with --dev-secret to --listen."`
	Deadline       time.Duration `default:"5s" placeholder:"DURATION" group:"HTTP:" help:"End a call after this time, unless the client sets a deadline."`
	MaxDeadline    time.Duration `default:"30s" placeholder:"DURATION" group:"HTTP:" help:"Shorten a client's deadline to this time."`
	IdleTimeout    time.Duration `default:"11m" placeholder:"DURATION" group:"HTTP:" help:"Close idle connections after this time. Keep it above the load balancer's idle timeout."`
	DrainDelay     time.Duration `default:"0s" zero:"" placeholder:"DURATION" group:"HTTP:" help:"After a stop signal, fail /healthz but keep serving for this time. Use twice the load balancer's check interval. 0 turns it off."`
	DrainTimeout   time.Duration `default:"10s" placeholder:"DURATION" group:"HTTP:" help:"After --drain-delay, wait this long for calls in flight and their commits."`

	JWTSecondSecret string        `name:"jwt-second-secret" placeholder:"SECRET" group:"Tokens:" help:"Also accept tokens of this secret, while you rotate --jwt-secret."`
	JWKSFile        string        `name:"jwks-file" placeholder:"FILE" group:"Tokens:" help:"Verify tokens with the JSON Web Key Set in this file. The node rereads the file."`
	JWKSURL         string        `name:"jwks-url" placeholder:"URL" group:"Tokens:" help:"Verify tokens with the JSON Web Key Set at this https:// URL."`
	JWKSRefresh     time.Duration `name:"jwks-refresh" default:"5m" placeholder:"DURATION" group:"Tokens:" help:"Fetch --jwks-url at this interval. A revoked key stays valid until the next fetch."`
	JWTIssuer       string        `name:"jwt-issuer" placeholder:"ISS" group:"Tokens:" help:"Require this claim iss, or \"any\". Required with a key set."`
	JWTAudience     []string      `name:"jwt-audience" placeholder:"AUD" group:"Tokens:" help:"Require one of these names in the claim aud, or \"any\". Required with a key set."`
	JWTUserClaim    string        `name:"jwt-user-claim" default:"sub" placeholder:"CLAIM" group:"Tokens:" help:"Take the user's id from this claim. Choose a claim that users cannot change."`
	JWTAlgorithms   []string      `name:"jwt-algorithms" placeholder:"ALG" group:"Tokens:" help:"Accept only these signature algorithms. Default: HS256 with a secret; RS256, ES256 and EdDSA with a key set."`
	JWTLeeway       time.Duration `name:"jwt-leeway" default:"30s" placeholder:"DURATION" group:"Tokens:" help:"Tolerate this difference between the clocks of the node and the token's issuer."`
	PrivateCounts   bool          `group:"Tokens:" help:"Require a token to read counts."`
	Dislikes        string        `default:"public" enum:"public,hidden,off" placeholder:"MODE" group:"Tokens:" help:"Make dislikes public, hidden (only the service and admin scopes get their number) or off (hidden, and new ones are refused)."`
	DevSecretPublic bool          `group:"Tokens:" help:"Allow --dev-secret beyond loopback. Every client can then act as any user or administrator."`

	GossipListen    string        `placeholder:"ADDR" group:"Cluster:" help:"Gossip at this IP:port, by TCP and UDP. Default with --join: 0.0.0.0:7946."`
	GossipAdvertise string        `placeholder:"ADDR" group:"Cluster:" help:"Tell other nodes to send gossip to this IP or IP:port. Default: the bound address."`
	GossipKey       string        `placeholder:"BASE64" group:"Cluster:" help:"Encrypt gossip with this key, the same on all nodes: \"openssl rand -base64 32\"."`
	GossipSecondKey string        `placeholder:"BASE64" group:"Cluster:" help:"Also decrypt gossip with this key, while you rotate --gossip-key."`
	GossipRejoin    time.Duration `default:"5s" placeholder:"DURATION" group:"Cluster:" help:"Try to join missing nodes at this interval."`
	PeerListen      string        `placeholder:"ADDR" group:"Cluster:" help:"Serve other nodes at this host:port, by mutual TLS. Default with --join: 0.0.0.0:7947."`
	PeerAdvertise   string        `placeholder:"ADDR" group:"Cluster:" help:"Tell other nodes to call this host:port. Required if --peer-listen is on all interfaces."`
	PeerCA          string        `placeholder:"FILE" group:"Cluster:" help:"Trust nodes whose certificate a CA in this PEM file signed."`
	PeerCert        string        `placeholder:"FILE" group:"Cluster:" help:"Show other nodes this PEM certificate, for peer.likewise.internal and for client and server use."`
	PeerKey         string        `placeholder:"FILE" group:"Cluster:" help:"Read the private key of --peer-cert from this PEM file."`
	PeerProxy       string        `placeholder:"URL" group:"Cluster:" help:"Call other nodes through this proxy: http://host:port. The node ignores HTTPS_PROXY."`
	PeerTimeout     time.Duration `default:"1s" placeholder:"DURATION" group:"Cluster:" help:"Wait this long for another node's reply."`

	CountsVideos     int            `default:"100000" placeholder:"N" group:"Counts:" help:"Cache the counts of at most this many videos."`
	CountsRefresh    time.Duration  `default:"300ms" placeholder:"DURATION" group:"Counts:" help:"Reload a cached count in the background when a client reads it at this age."`
	CountsMaxAge     *time.Duration `placeholder:"DURATION" group:"Counts:" help:"Serve cached counts up to this age, unless the client sets an age. Default: 2s on PostgreSQL, 6s on CockroachDB."`
	CountsMaxStale   time.Duration  `default:"60s" placeholder:"DURATION" group:"Counts:" help:"Serve cached counts up to this age while the database is down."`
	CountsHTTPMaxAge time.Duration  `name:"counts-http-max-age" default:"1s" zero:"" placeholder:"DURATION" group:"Counts:" help:"Let browsers and CDNs cache public counts for this many whole seconds. 0 turns it off."`

	VideoIDs string `name:"video-ids" placeholder:"REGEXP" group:"Limits:" help:"Accept likes and dislikes only if the whole video id matches this regular expression. Default: every id."`

	LimitReactions        int `default:"10" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user this many likes and dislikes a second. 0 turns it off."`
	LimitBytes            int `default:"3000000" zero:"" max:"1000000000000" placeholder:"N" group:"Limits:" help:"Allow each user to store this many bytes a day, and to save up for four days. A like takes about 2,000. 0 turns it off."`
	LimitNetworkBytes     int `default:"9900000" zero:"" max:"1000000000000" placeholder:"N" group:"Limits:" help:"Allow all visitors of a network to store this many bytes a day, and to save up for four days. 0 turns it off."`
	LimitErasures         int `default:"10" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user this many erasure requests a day. 0 turns it off."`
	LimitWaitingWrites    int `default:"32" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each user this many writes in flight. 0 turns it off."`
	LimitCalls            int `default:"200" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each client this many reads a second. A client is a user, or with --trusted-proxies an address. 0 turns it off."`
	LimitCacheMisses      int `default:"1000" zero:"" max:"100000000" placeholder:"N" group:"Limits:" help:"Allow each client to load this many videos a second from the database. 0 turns it off."`
	LimitVisitors         int `default:"50" zero:"" max:"1000000" placeholder:"N" group:"Limits:" help:"Allow each network this many new visitors an hour, and the write rate of this many users. 0 turns it off."`
	WatchStreams          int `default:"20000" max:"1000000" placeholder:"N" group:"Limits:" help:"Keep at most this many streams of live counts open."`
	WatchStreamsPerClient int `default:"100" max:"1000000" placeholder:"N" group:"Limits:" help:"Allow each client this many streams. A stream counts once for every 20 videos."`

	ReconcileRate       int           `default:"20" zero:"" max:"10000" placeholder:"N" group:"Background jobs:" help:"Check and repair the counts of this many videos a second; 2,500 reactions count as one more video. 0 turns it off."`
	SweepRate           int           `default:"50000" zero:"" max:"2147483647" placeholder:"N" group:"Background jobs:" help:"Delete at most this many expired rows a second. 0 turns it off."`
	ChangesRetention    time.Duration `default:"168h" placeholder:"DURATION" group:"Background jobs:" help:"Keep changes in the change log for this time, at least --max-deadline plus 10s."`
	TombstoneLifetime   time.Duration `default:"24h" placeholder:"DURATION" group:"Background jobs:" help:"Keep an undone reaction's version, and a count of zero, for this time. Keep it above --counts-max-stale and clients' retry time."`
	IdempotencyLifetime time.Duration `default:"24h" placeholder:"DURATION" group:"Background jobs:" help:"Keep the result of a write with an idempotency key for this time."`
	DeletedRetention    time.Duration `default:"168h" zero:"" placeholder:"DURATION" group:"Background jobs:" help:"Remove a deleted video's reactions after this time. 0 turns it off."`
}
