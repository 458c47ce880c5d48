package main

import (
	"net"
	"slices"
	"strings"

	"likewise/regions"
	"likewise/regions/auth"
	"likewise/regions/limits"
)

func (c *serveCmd) authConfig() auth.Config {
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
		cfg.Secret = []byte(devSecret)
	}
	if c.JWTIssuer != anyValue {
		cfg.Issuer = c.JWTIssuer
	}
	if !slices.Contains(c.JWTAudience, anyValue) {
		cfg.Audience = c.JWTAudience
	}
	return cfg
}

func (c *serveCmd) httpConfig(files keyFiles) regions.HTTPConfig {
	return regions.HTTPConfig{
		CORSOrigins: c.CORSOrigins, AllowedHosts: c.AllowedHosts, CheckPublicHost: c.usesDevSecret(),
		CountsMaxAge: c.CountsHTTPMaxAge, TLSCert: files.tlsCert, TLSKey: files.tlsKey,
	}
}

func (c *serveCmd) checkAuth() error {
	return gather(c.checkSecret(), c.checkAudience(),
		c.checkIssuer(), c.checkVisitors(), checkUserClaim(c.JWTUserClaim),
		c.checkDevSecret("listen", c.Listen), c.checkDevSecret("ops-listen", c.OpsListen))
}

func (c *serveCmd) hasKeySet() bool { return c.JWKSFile != "" || c.JWKSURL != "" }

func (c *serveCmd) checkSecret() error {
	switch {
	case c.DevSecret && c.JWTSecret != "":
		return twoSecrets()
	case c.DevSecret && c.hasKeySet():
		return disagreef([]string{"dev-secret", "jwks-file", "jwks-url"}, "leave it out: the development secret is public, so any client could sign tokens despite the key set")
	case c.usesDevSecret() && c.hasKeySet():
		return wrongf("jwt-secret", "is the publicly known development secret: do not combine it with a key set")
	case strings.TrimSpace(c.JWTSecondSecret) == devSecret:
		return wrongf("jwt-second-secret", "is the publicly known development secret, so any client could sign tokens: leave it out")
	default:
		return nil
	}
}

func twoSecrets() error {
	return disagreef([]string{"dev-secret", "jwt-secret"}, "and --jwt-secret exclude each other: leave one out")
}

// checkSecretLength accepts an empty secret, which means that the flag was not given.
func checkSecretLength(secret string) error {
	if secret == "" {
		return nil
	}
	return flagErrors(auth.Config{Secret: []byte(secret)}.Validate())
}

// usesDevSecret also detects the development secret as the value of --jwt-secret.
func (c *serveCmd) usesDevSecret() bool {
	return c.DevSecret || strings.TrimSpace(c.JWTSecret) == devSecret
}

// checkDevSecret refuses the development secret on an address that other machines
// may reach. checkListen reports an address that cannot be parsed.
func (c *serveCmd) checkDevSecret(flag, addr string) error {
	host, _, err := net.SplitHostPort(addr)
	exposed := err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback()
	if exposed && c.usesDevSecret() && !c.DevSecretPublic {
		return disagreef([]string{flag, "dev-secret", "jwt-secret"}, "%s is not a loopback address, and the development secret is publicly known: use a secret of your own, or confirm with --dev-secret-public", addr)
	}
	return nil
}

// anyValue turns off the check of --jwt-issuer or --jwt-audience.
const anyValue = "any"

func (c *serveCmd) checkIssuer() error {
	if c.hasKeySet() && c.JWTIssuer == "" {
		return wrongf("jwt-issuer", "is required with a key set, which may also sign for other tenants: give the claim iss of your tokens, or %q", anyValue)
	}
	return nil
}

func (c *serveCmd) checkAudience() error {
	switch {
	case len(c.JWTAudience) > 1 && slices.Contains(c.JWTAudience, anyValue):
		return wrongf("jwt-audience", "want either names or %q, have both", anyValue)
	case c.hasKeySet() && len(c.JWTAudience) == 0:
		return wrongf("jwt-audience", "is required with a key set, which may also sign for other services: give the claim aud of your tokens, or %q", anyValue)
	default:
		return nil
	}
}

// checkUserClaim refuses the claims that a node reads for another purpose.
func checkUserClaim(name string) error {
	if slices.Contains([]string{"iss", "aud", "exp", "nbf", "iat", "scope", "scp"}, name) {
		return wrongf("jwt-user-claim", "%s does not identify a user: want a claim such as sub or oid", name)
	}
	return nil
}

func (c *serveCmd) checkVisitors() error {
	switch proxies, err := limits.ParseProxies(c.TrustedProxies); {
	case err != nil:
		return wrongf("trusted-proxies", "%w", err)
	case c.Visitors && c.JWTSecret == "":
		return wrongf("visitors", "needs --jwt-secret, equal on all nodes")
	case c.Visitors && c.PrivateCounts:
		return disagreef([]string{"visitors", "private-counts"}, "would let any browser read --private-counts: leave one out")
	case c.Visitors && proxies == nil:
		return wrongf("visitors", "needs --trusted-proxies for its limit per network: name the networks of your proxies, or none")
	default:
		return nil
	}
}
