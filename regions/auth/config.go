package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/creasty/defaults"
)

// minSecretBytes is the shortest key that gives HMAC-SHA256 its full strength.
const minSecretBytes = 32

// hs256 is the only algorithm for the shared secret.
const hs256 = "HS256"

// supportedAlgorithms lists the values that Config.Algorithms may contain. It must never contain "none".
func supportedAlgorithms() []string {
	return []string{"ES256", "ES384", "ES512", "EdDSA", hs256, "PS256", "PS384", "PS512", "RS256", "RS384", "RS512"}
}

// Config selects the tokens that a node accepts. It needs at least one of Secret, JWKSFile and
// JWKSURL, and may combine them. A duration of zero selects the default.
type Config struct {
	// Secret is the shared key for HS256. It must have at least 32 bytes.
	Secret []byte `kong:"-"`

	// SecondSecret is a second key that verifies HS256 tokens, but never signs one. While the operator replaces Secret
	// node by node, SecondSecret lets every node accept tokens of both the old and the new secret.
	SecondSecret []byte `kong:"-"`

	// RefuseProxied rejects every call with a Forwarded, X-Forwarded-For or Via header. Set it if Secret is publicly
	// known, as in development. It keeps remote clients from sending forged tokens through a proxy on the node's
	// machine.
	RefuseProxied bool `kong:"-"`

	Visitors bool `help:"Give tokens to browsers without an account."`

	// JWKSFile is the path of a JSON Web Key Set with the issuer's public keys. The node rereads the
	// file every 5 s. If the file is unreadable or invalid, the node keeps the previous keys.
	JWKSFile string `name:"jwks-file" placeholder:"FILE" group:"Tokens:" help:"Verify tokens with the JSON Web Key Set in this file. The node rereads the file."`

	// JWKSURL is the URL of a JSON Web Key Set: https://, or http:// on a loopback host. The node
	// follows no redirect and uses no proxy. If a fetch fails, the node keeps the previous keys.
	// The node starts even if the first fetch fails: see Authenticator.LoadKeys.
	JWKSURL string `name:"jwks-url" placeholder:"URL" group:"Tokens:" help:"Verify tokens with the JSON Web Key Set at this https:// URL. The node fetches it every 5 minutes."`

	// JWKSRefresh is the time between two fetches of JWKSURL, ± 10 %. A revoked key stays
	// valid until the next fetch.
	JWKSRefresh time.Duration `kong:"-" default:"5m"`

	// Issuer is the value that the claim "iss" must have in every token, whether Secret or a public key verifies the
	// token. If Issuer is empty, the claim is not checked. Issuer, Audience and UserClaim do not apply to visitors.
	Issuer string `name:"jwt-issuer" placeholder:"ISS" group:"Tokens:" help:"Require this claim iss, or \"any\". Required with a key set."`

	// Audience lists the names of this service. A token's claim "aud" must contain one of the names.
	// If the list is empty, tokens that were issued for other services are accepted too.
	Audience []string `name:"jwt-audience" placeholder:"AUD" group:"Tokens:" help:"Require one of these names in the claim aud, or \"any\". Required with a key set."`

	UserClaim string `name:"jwt-user-claim" default:"sub" placeholder:"CLAIM" group:"Tokens:" help:"Take the user's id from this claim. Choose a claim that users cannot change."`

	// Algorithms lists the accepted signature algorithms. Secret supports HS256. A key set supports
	// RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512 and EdDSA.
	// The default is HS256 for Secret, and RS256, ES256 and EdDSA for a key set.
	Algorithms []string `name:"jwt-algorithms" placeholder:"ALG" group:"Tokens:" help:"Accept only these signature algorithms. Default: HS256 with a secret; RS256, ES256 and EdDSA with a key set."`

	Leeway time.Duration `name:"jwt-leeway" default:"30s" placeholder:"DURATION" group:"Tokens:" help:"Tolerate this difference between the clocks of the node and the token's issuer."`
}

func (c Config) hasKeySet() bool { return c.JWKSFile != "" || c.JWKSURL != "" }

func (c Config) withDefaults() Config {
	defaults.MustSet(&c)
	if len(c.Algorithms) == 0 {
		c.Algorithms = c.defaultAlgorithms()
	}
	return c
}

func (c Config) defaultAlgorithms() []string {
	var algorithms []string
	if len(c.Secret) > 0 {
		algorithms = append(algorithms, hs256)
	}
	if c.hasKeySet() {
		algorithms = append(algorithms, "RS256", "ES256", "EdDSA")
	}
	return algorithms
}

// Validate reports every invalid setting. Each line of the error begins with the setting's flag.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if len(c.Secret) == 0 && !c.hasKeySet() {
		errs = append(errs, errors.New("--jwt-secret: missing: a node needs it, or --jwks-file, or --jwks-url, to verify tokens; on your own machine, --dev-secret is enough"))
	}
	if n := len(c.Secret); n > 0 && n < minSecretBytes {
		errs = append(errs, fmt.Errorf(`--jwt-secret: want at least %d bytes, have %d; "openssl rand -base64 32" prints a good secret`, minSecretBytes, n))
	}
	if c.Visitors && len(c.Secret) == 0 {
		errs = append(errs, errors.New("--visitors: needs --jwt-secret, equal on all nodes"))
	}
	if n := len(c.SecondSecret); n > 0 && n < minSecretBytes {
		errs = append(errs, fmt.Errorf("--jwt-second-secret: want at least %d bytes, have %d", minSecretBytes, n))
	}
	if len(c.SecondSecret) > 0 && len(c.Secret) == 0 {
		errs = append(errs, errors.New("--jwt-second-secret: needs --jwt-secret"))
	}
	if err := validateKeysURL(c.JWKSURL); c.JWKSURL != "" && err != nil {
		errs = append(errs, fmt.Errorf("--jwks-url: %w", err))
	}
	if slices.Contains(c.Audience, "") {
		errs = append(errs, errors.New("--jwt-audience: want names, have an empty one"))
	}
	if slices.Contains([]string{"iss", "aud", "exp", "nbf", "iat", "scope", "scp"}, c.UserClaim) {
		errs = append(errs, fmt.Errorf("--jwt-user-claim: %s does not identify a user: want a claim such as sub or oid", c.UserClaim))
	}
	return errors.Join(append(errs, c.validateAlgorithms())...)
}

// validateAlgorithms checks that each entry of c.Algorithms has a key: Secret for HS256, a key set for the others. It
// also rejects a secret or key set that no entry uses.
func (c Config) validateAlgorithms() error {
	var errs []error
	for _, name := range c.Algorithms {
		switch {
		case !slices.Contains(supportedAlgorithms(), name):
			errs = append(errs, fmt.Errorf("--jwt-algorithms: want some of %s, have %q", strings.Join(supportedAlgorithms(), ", "), name))
		case name == hs256 && len(c.Secret) == 0:
			errs = append(errs, errors.New("--jwt-algorithms: HS256 needs --jwt-secret"))
		case name != hs256 && !c.hasKeySet():
			errs = append(errs, fmt.Errorf("--jwt-algorithms: %s needs --jwks-file or --jwks-url", name))
		}
	}
	if len(c.Secret) > 0 && !slices.Contains(c.Algorithms, hs256) {
		errs = append(errs, errors.New("--jwt-algorithms: add HS256, or remove --jwt-secret: no other algorithm uses the secret"))
	}
	if c.hasKeySet() && !slices.ContainsFunc(c.Algorithms, func(name string) bool { return name != hs256 }) {
		errs = append(errs, errors.New("--jwt-algorithms: add RS256 or another public-key algorithm, or remove --jwks-file and --jwks-url"))
	}
	return errors.Join(errs...)
}

// validateKeysURL returns an error if rawURL is not a safe value for Config.JWKSURL.
// The error does not quote the URL, which may contain a password.
func validateKeysURL(rawURL string) error {
	u, err := url.Parse(rawURL)
	switch {
	case err != nil || u.Host == "":
		return errors.New("want a URL such as https://login.example.com/jwks.json")
	case u.Scheme == "https", u.Scheme == "http" && isLoopback(u.Hostname()):
		return nil
	default:
		return errors.New("want https://, or http:// on this machine only: an attacker who replaces the keys in transit can forge tokens")
	}
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}
