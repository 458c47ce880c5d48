package main

import (
	"net"
	"slices"
	"strings"

	"likewise/regions/auth"
	"likewise/regions/limits"
)

func (c *serveCmd) authConfig() auth.Config {
	cfg := auth.Config{
		Secret:        []byte(c.JWTSecret),
		RefuseProxied: c.usesDevSecret(),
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

func (c *serveCmd) checkAuth() error {
	return gather(c.checkSecret(), c.checkKeySet(), c.checkAlgorithms(), c.checkAudience(),
		c.checkIssuer(), c.checkVisitors(), checkUserClaim(c.JWTUserClaim),
		c.checkDevSecret("listen", c.Listen), c.checkDevSecret("ops-listen", c.OpsListen),
		notNegative("jwks-refresh", c.JWKSRefresh), notNegative("jwt-leeway", c.JWTLeeway))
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
	case c.JWTSecret == "" && !c.DevSecret && !c.hasKeySet():
		return disagreef([]string{"jwt-secret", "jwks-file", "jwks-url"}, "give it, or --jwks-file, or --jwks-url: one must say whose tokens count; on your own machine --dev-secret will do")
	default:
		return checkSecretLength(c.JWTSecret)
	}
}

func twoSecrets() error {
	return disagreef([]string{"dev-secret", "jwt-secret"}, "and --jwt-secret exclude each other: leave one out")
}

func checkSecretLength(secret string) error {
	if secret != "" && len(secret) < minSecret {
		return wrongf("jwt-secret", "want at least %d bytes, have %d; \"openssl rand -base64 32\" prints a good one", minSecret, len(secret))
	}
	return nil
}

func (c *serveCmd) checkKeySet() error {
	if c.JWKSURL == "" {
		return nil
	}
	if err := auth.CheckKeysURL(c.JWKSURL); err != nil {
		return wrongf("jwks-url", "%w", err)
	}
	return nil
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
	case slices.Contains(c.JWTAudience, ""):
		return wrongf("jwt-audience", "want names, have an empty one")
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

const hs256 = "HS256"

func (c *serveCmd) checkAlgorithms() error {
	if len(c.JWTAlgorithms) == 0 {
		return nil
	}
	const flag = "jwt-algorithms"
	public := []string{"ES256", "ES384", "ES512", "EdDSA", "PS256", "PS384", "PS512", "RS256", "RS384", "RS512"}
	hasSecret := c.JWTSecret != "" || c.DevSecret
	var errs []error
	for _, name := range c.JWTAlgorithms {
		switch {
		case name != hs256 && !slices.Contains(public, name):
			errs = append(errs, wrongf(flag, "want some of HS256, %s, have %q", strings.Join(public, ", "), name))
		case name == hs256 && !hasSecret:
			errs = append(errs, wrongf(flag, "HS256 needs --jwt-secret"))
		case name != hs256 && !c.hasKeySet():
			errs = append(errs, wrongf(flag, "%s needs --jwks-file or --jwks-url", name))
		}
	}
	if hasSecret && !slices.Contains(c.JWTAlgorithms, hs256) {
		errs = append(errs, wrongf(flag, "add HS256, or leave the secret out: nothing else is signed with it"))
	}
	if c.hasKeySet() && !slices.ContainsFunc(c.JWTAlgorithms, func(name string) bool { return name != hs256 }) {
		errs = append(errs, wrongf(flag, "add RS256 or another algorithm of public keys, or leave the key set out"))
	}
	return gather(errs...)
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
