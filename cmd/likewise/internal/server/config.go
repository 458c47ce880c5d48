package server

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions"
	"likewise/regions/auth"
	"likewise/regions/limits"
	"likewise/routing"
	"likewise/routing/membership"
	"likewise/storage/groupcommit"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// anyClaim turns off the check of --jwt-issuer or --jwt-audience.
const anyClaim = "any"

// config holds the flags of a node, and the configuration of each package that the node runs.
type config struct {
	flags  *Serve
	store  sqlstore.Config
	server regions.Config
	gossip membership.GossipConfig // unused by a single node
}

// config reads the files that the flags name, and validates all settings. It opens no connection.
func (c *Serve) config() (cfg config, err error) {
	if err := cmp.Or(c.checkName(), c.checkURLs(), c.checkListeners(), c.checkDevSecret(), c.checkClaims(), c.checkRetention(), c.checkClusterFlags()); err != nil {
		return cfg, err
	}
	cfg = config{flags: c, store: c.storeConfig()}
	if cfg.server, err = c.serverConfig(); err != nil {
		return cfg, err
	}
	if err := cfg.server.Validate(); err != nil || c.single() {
		return cfg, err
	}
	cfg.gossip, err = c.gossipConfig()
	return cfg, err
}

func (c *Serve) storeConfig() sqlstore.Config {
	return sqlstore.Config{
		URL: c.DatabaseURL, FollowerURL: c.FollowerURL,
		Schema: sqldb.SchemaName(c.Schema), MaxClockOffset: c.MaxClockOffset, ReadConnections: c.ReadConnections,
		Committer: groupcommit.Config{
			Workers: orZero(c.CommitWorkers), BatchLimit: c.CommitBatch, QueueLimit: c.CommitQueue,
			KeyLifetime: c.IdempotencyLifetime, RequestTimeout: c.MaxDeadline,
		},
	}
}

func (c *Serve) serverConfig() (regions.Config, error) {
	proxies, err := limits.ParseProxies(c.TrustedProxies)
	if err != nil {
		return regions.Config{}, cli.WrapFlag("trusted-proxies", err)
	}
	http, httpErr := c.httpConfig()
	peers, peersErr := c.peersConfig()
	return regions.Config{
		Node:          c.Name,
		Region:        routing.Region(cmp.Or(c.Region, defaultRegion)),
		HTTP:          http,
		Peers:         peers,
		Auth:          c.authConfig(),
		ReportHops:    c.IndexPage != "",
		PrivateCounts: c.PrivateCounts,
		Dislikes:      likewisev1.DislikeMode(likewisev1.DislikeMode_value["DISLIKES_"+strings.ToUpper(c.Dislikes)]),
		VideoIDs:      c.VideoIDs,
		Deadline:      c.Deadline,
		MaxDeadline:   c.MaxDeadline,
		IdleTimeout:   c.IdleTimeout,
		DrainTimeout:  c.DrainTimeout * 4 / 5, // the last fifth is for committing the accepted writes
		Counts: regions.CountsConfig{
			Videos: c.CountsVideos, RefreshAfter: c.CountsRefresh, MaxAge: orZero(c.CountsMaxAge), MaxStale: c.CountsMaxStale,
		},
		Limits:         c.limitsConfig(),
		TrustedProxies: proxies, WatchStreams: c.WatchStreams, WatchStreamsPerClient: c.WatchStreamsPerClient,
	}, cmp.Or(httpErr, peersErr)
}

func (c *Serve) httpConfig() (regions.HTTPConfig, error) {
	page, err := readFile("index-page", c.IndexPage)
	cfg := regions.HTTPConfig{
		CORSOrigins: c.CORSOrigins, AllowedHosts: c.AllowedHosts, CheckPublicHost: c.usesDevSecret(),
		CountsMaxAge: c.CountsHTTPMaxAge, IndexPage: page,
	}
	if c.TLSCert != "" || c.TLSKey != "" {
		cfg.ReadTLS = c.readAPITLS
	}
	return cfg, err
}

func (c *Serve) authConfig() auth.Config {
	cfg := auth.Config{
		Secret:        []byte(c.JWTSecret),
		SecondSecret:  []byte(c.JWTSecondSecret),
		RefuseProxied: c.usesDevSecret(),
		Visitors:      c.Visitors,
		JWKSFile:      c.JWKSFile,
		JWKSURL:       c.JWKSURL,
		JWKSRefresh:   c.JWKSRefresh,
		UserClaim:     c.JWTUserClaim,
		Algorithms:    c.JWTAlgorithms,
		Leeway:        c.JWTLeeway,
	}
	if c.DevSecret {
		cfg.Secret = []byte(cli.DevSecret)
	}
	if c.JWTIssuer != anyClaim {
		cfg.Issuer = c.JWTIssuer
	}
	if !slices.Contains(c.JWTAudience, anyClaim) {
		cfg.Audience = c.JWTAudience
	}
	return cfg
}

// readFile returns the content of the file that a flag names, or nil if the flag is not set.
func readFile(flag, path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	content, err := cli.ReadFile(path)
	if err == nil && len(content) == 0 {
		err = errors.New(path + " is empty")
	}
	return content, cli.WrapFlag(flag, err)
}

// orZero returns zero for an absent flag. The package that receives the zero chooses the database's default.
func orZero[T any](flag *T) (value T) {
	if flag != nil {
		value = *flag
	}
	return value
}

// textFlag is the name and the value of a flag.
type textFlag struct{ name, value string }

func (c *Serve) checkName() error {
	return cli.WrapFlag("name", routing.Node{Name: c.Name, Region: defaultRegion, Incarnation: 1}.Validate())
}

func (c *Serve) checkURLs() error {
	if c.DatabaseURL == "" {
		return cli.FlagErrorf("database-url", "is empty: want postgres://user:password@host:port/name")
	}
	return cmp.Or(cli.CheckDatabaseURL("database-url", c.DatabaseURL), cli.CheckDatabaseURL("follower-url", c.FollowerURL),
		cli.WrapFlag("schema", sqldb.SchemaName(c.Schema).Validate()))
}

// checkListeners checks the form of each address. It refuses the development secret on a listener for clients or
// operators that other machines can reach.
func (c *Serve) checkListeners() error {
	for _, flag := range []textFlag{{"listen", c.Listen}, {"ops-listen", cmp.Or(c.OpsListen, defaultOpsListen)}} {
		host, _, ok := splitHostPort(flag.value)
		if !ok {
			return cli.FlagErrorf(flag.name, "want host:port, such as 127.0.0.1:8080 or :8080, have %q", flag.value)
		}
		if loopback := host == "localhost" || net.ParseIP(host).IsLoopback(); !loopback && c.usesDevSecret() && !c.DevSecretPublic {
			return cli.FlagErrorf(flag.name, "%s is not a loopback address, and the development secret is publicly known: use a secret of your own, or confirm with --dev-secret-public", flag.value)
		}
	}
	return nil
}

func splitHostPort(addr string) (host string, port uint64, ok bool) {
	host, digits, splitErr := net.SplitHostPort(addr)
	port, portErr := strconv.ParseUint(digits, 10, 16)
	return host, port, splitErr == nil && portErr == nil
}

// isAllInterfaces reports whether a listener on host accepts connections at every address of the machine.
func isAllInterfaces(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// usesDevSecret also detects the development secret as the value of --jwt-secret.
func (c *Serve) usesDevSecret() bool {
	return c.DevSecret || strings.TrimSpace(c.JWTSecret) == cli.DevSecret
}

func (c *Serve) hasKeySet() bool { return c.JWKSFile != "" || c.JWKSURL != "" }

// checkDevSecret refuses the development secret beside real keys, because any client could then forge tokens.
func (c *Serve) checkDevSecret() error {
	switch {
	case c.DevSecret && c.JWTSecret != "":
		return cli.FlagErrorf("dev-secret", "cannot be used with --jwt-secret: remove one of the two")
	case c.DevSecret && c.hasKeySet():
		return cli.FlagErrorf("dev-secret", "cannot be used with a key set: any client could sign tokens with the development secret")
	case c.usesDevSecret() && c.hasKeySet():
		return cli.FlagErrorf("jwt-secret", "is the publicly known development secret: do not combine it with a key set")
	case strings.TrimSpace(c.JWTSecondSecret) == cli.DevSecret:
		return cli.FlagErrorf("jwt-second-secret", "is the publicly known development secret, so any client could sign tokens: remove it")
	default:
		return nil
	}
}

// checkClaims makes the operator choose an issuer and an audience for a key set.
func (c *Serve) checkClaims() error {
	switch {
	case c.hasKeySet() && c.JWTIssuer == "":
		return cli.FlagErrorf("jwt-issuer", "is required with a key set, which may also sign for other tenants: give the claim iss of your tokens, or %q", anyClaim)
	case c.hasKeySet() && len(c.JWTAudience) == 0:
		return cli.FlagErrorf("jwt-audience", "is required with a key set, which may also sign for other services: give the claim aud of your tokens, or %q", anyClaim)
	case len(c.JWTAudience) > 1 && slices.Contains(c.JWTAudience, anyClaim):
		return cli.FlagErrorf("jwt-audience", "want either names or %q, have both", anyClaim)
	default:
		return nil
	}
}

func (c *Serve) limitsConfig() limits.Config {
	return limits.Config{
		Reactions: c.LimitReactions, Bytes: c.LimitBytes, NetworkBytes: c.LimitNetworkBytes, Erasures: c.LimitErasures,
		Calls: c.LimitCalls, CacheMisses: c.LimitCacheMisses, WaitingWrites: c.LimitWaitingWrites, Visitors: c.LimitVisitors,
	}
}
