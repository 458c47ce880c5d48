package server

import (
	"cmp"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions/limits"
	"likewise/routing"
)

// anyClaim turns off the check of --jwt-issuer or --jwt-audience.
const anyClaim = "any"

// configure validates the flags, and sets the Config fields that derive from flags or files. It opens no connection.
func (c *Serve) configure() error {
	if c.Server.Node == "" {
		c.Server.Node, _ = os.Hostname() // without a host name, checkName asks for --name
	}
	c.Server.Listen = cmp.Or(c.Listen, defaultListen(c.Domain))
	if !c.single() {
		c.Gossip.BindAddr = cmp.Or(c.Gossip.BindAddr, defaultGossipListen)
		c.Peers.Listen = cmp.Or(c.Peers.Listen, defaultPeerListen)
	}

	err := cmp.Or(
		c.configureData(),
		c.checkName(),
		c.checkDomain(),
		c.checkURLs(),
		c.checkListeners(),
		c.checkDevSecret(),
		c.checkClaims(),
		c.checkRetention(),
		c.checkClusterFlags(),
	)
	if err != nil {
		return err
	}

	c.Server.Region = routing.Region(cmp.Or(c.Region, defaultRegion))
	c.Store.Committer.RequestTimeout = c.Server.MaxDeadline
	c.Retention.Idempotency = c.Store.Committer.KeyLifetime
	c.configureAuth()

	if err := c.configureHTTP(); err != nil {
		return err
	}
	if err := c.configurePeers(); err != nil {
		return err
	}
	if err := c.Server.Validate(); err != nil || c.single() {
		return err
	}

	return c.configureGossip()
}

func (c *Serve) configureHTTP() (err error) {
	cfg := &c.Server

	cfg.TrustedProxies, err = limits.ParseProxies(c.TrustedProxies)
	if err != nil {
		return cli.WrapFlag("trusted-proxies", err)
	}
	if c.Domain != "" {
		cfg.TrustedProxies = cfg.TrustedProxies.OrDirect()
	}

	cfg.HTTP.CheckPublicHost = c.usesDevSecret()
	if c.TLSCert != "" || c.TLSKey != "" {
		cfg.HTTP.ReadTLS = c.readAPITLS
	}

	cfg.ReportHops = c.IndexPage != ""
	cfg.HTTP.IndexPage, err = readFile("index-page", c.IndexPage)

	return err
}

func (c *Serve) configureAuth() {
	cfg := &c.Server.Auth
	cfg.Secret = []byte(c.JWTSecret)
	cfg.SecondSecret = []byte(c.JWTSecondSecret)
	cfg.RefuseProxied = c.usesDevSecret()

	if c.DevSecret {
		cfg.Secret = []byte(cli.DevSecret)
	}
	if cfg.Issuer == anyClaim {
		cfg.Issuer = ""
	}
	if slices.Contains(cfg.Audience, anyClaim) {
		cfg.Audience = nil
	}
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

// textFlag is the name and the value of a flag.
type textFlag struct{ name, value string }

func (c *Serve) checkName() error {
	return cli.WrapFlag("name", routing.Node{Name: c.Server.Node, Region: defaultRegion, Incarnation: 1}.Validate())
}

func (c *Serve) checkURLs() error {
	if c.Store.URL == "" {
		return cli.FlagErrorf("database-url", "is empty: want postgres://user:password@host:port/name, or --data for a single node")
	}

	return cmp.Or(
		cli.CheckDatabaseURL("database-url", c.Store.URL),
		cli.CheckDatabaseURL("follower-url", c.Store.FollowerURL),
		cli.WrapFlag("schema", c.Store.Schema.Validate()),
	)
}

// checkListeners checks the form of each address. It refuses the development secret on a listener for clients or
// operators that other machines can reach.
func (c *Serve) checkListeners() error {
	for _, flag := range []textFlag{{"listen", c.Server.Listen}, {"ops-listen", cmp.Or(c.OpsListen, defaultOpsListen)}} {
		host, _, ok := splitHostPort(flag.value)
		if !ok {
			return cli.FlagErrorf(flag.name, "want host:port, such as 127.0.0.1:8080 or :8080, have %q", flag.value)
		}

		if loopback := host == "localhost" || net.ParseIP(host).IsLoopback(); !loopback && c.usesDevSecret() && !c.DevSecretPublic {
			return cli.FlagErrorf(flag.name, "%s is not a loopback address, and the development secret is publicly known: "+
				"use a secret of your own, or confirm with --dev-secret-public", flag.value)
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

func (c *Serve) hasKeySet() bool { return c.Server.Auth.JWKSFile != "" || c.Server.Auth.JWKSURL != "" }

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
	case c.hasKeySet() && c.Server.Auth.Issuer == "":
		return cli.FlagErrorf("jwt-issuer",
			"is required with a key set, which may also sign for other tenants: give the claim iss of your tokens, or %q", anyClaim)
	case c.hasKeySet() && len(c.Server.Auth.Audience) == 0:
		return cli.FlagErrorf("jwt-audience",
			"is required with a key set, which may also sign for other services: give the claim aud of your tokens, or %q", anyClaim)
	case len(c.Server.Auth.Audience) > 1 && slices.Contains(c.Server.Auth.Audience, anyClaim):
		return cli.FlagErrorf("jwt-audience", "want either names or %q, have both", anyClaim)
	default:
		return nil
	}
}
