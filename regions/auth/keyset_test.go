package auth

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

func TestKeySetVerifiesSignature(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	a := newAuthenticatorWithKeys(t, Config{Secret: testSecret}, keys.rsa.jwk(t, "rsa"), keys.ec.jwk(t, "ec"), keys.ed.jwk(t, "ed"))
	embeddedKey := fmt.Sprintf(`{"alg":"RS256","kid":"rsa","jwk":%s,"jku":"http://127.0.0.1:1/","x5u":"http://127.0.0.1:1/"}`,
		must(json.Marshal(keys.otherRSA.jwk(t, "rsa"))))
	for name, c := range map[string]struct {
		token string
		want  error // nil: the token is accepted
	}{
		"RSA":                       {token: keys.rsa.issue(t, "rsa")},
		"ECDSA":                     {token: keys.ec.issue(t, "ec")},
		"Ed25519":                   {token: keys.ed.issue(t, "ed")},
		"secret":                    {token: userToken(t, "alice")},
		"secret with a kid":         {token: keys.secret.issue(t, "rsa")},
		"RSA without a kid":         {token: keys.rsa.sign(t, `{"alg":"RS256"}`, aliceClaims())},
		"ECDSA without a kid":       {token: keys.ec.sign(t, `{"alg":"ES256"}`, aliceClaims())},
		"foreign key, known kid":    {keys.otherRSA.issue(t, "rsa"), errBadSignature},
		"key embedded in the token": {keys.otherRSA.sign(t, embeddedKey, aliceClaims()), errBadSignature},
		"foreign key, no kid":       {keys.otherEC.sign(t, `{"alg":"ES256"}`, aliceClaims()), errUnknownKey},
		"foreign key, unknown kid":  {keys.otherEC.issue(t, "x"), errUnknownKey},
		"kid in upper case":         {keys.rsa.issue(t, "RSA"), errUnknownKey},
		"empty kid":                 {keys.rsa.issue(t, ""), errUnknownKey},
		"kid is a path":             {keys.rsa.issue(t, "../../../../etc/passwd"), errUnknownKey},
		"kid is a URL":              {keys.rsa.issue(t, "https://127.0.0.1:1/rsa"), errUnknownKey},
		"kid of another key type":   {keys.ec.issue(t, "rsa"), errUnknownKey},
		"RS512 is not configured":   {keys.rsa.withMethod(jwt.SigningMethodRS512).issue(t, "rsa"), a.errs.algorithm},
		"PS256 is not configured":   {keys.rsa.withMethod(jwt.SigningMethodPS256).issue(t, "rsa"), a.errs.algorithm},
		"unsigned":                  {signer{jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType}.issue(t, "rsa"), a.errs.algorithm},
		"wrong secret":              {keys.otherSecret.issue(t, "rsa"), errBadSignature},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := a.Identify(t.Context(), bearer(c.token))
			require.Equal(t, c.want, err)
		})
	}
}

func TestKeySetTriesKeyWithoutIDForEveryToken(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	a := newAuthenticatorWithKeys(t, Config{}, keys.ec.jwk(t, ""))
	require.True(t, a.accepts(t, keys.ec.issue(t, "2026-01")))
	require.True(t, a.accepts(t, keys.ec.sign(t, `{"alg":"ES256"}`, aliceClaims())))
	requireRejected(t, errUnknownKey, a, keys.otherEC.issue(t, "2026-02")) // this error makes the node look for a new key
}

// An attacker knows the public key. In any encoding, that key must not work as the key of an HS256 token.
func TestKeySetRejectsTokenSignedWithPublicKeyAsHMACSecret(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	withSecret := newAuthenticatorWithKeys(t, Config{Secret: testSecret}, keys.rsa.jwk(t, "rsa"))
	keysOnly := newAuthenticatorWithKeys(t, Config{}, keys.rsa.jwk(t, "rsa"))
	public := keys.rsa.rsaPublic(t)
	pkix := must(x509.MarshalPKIXPublicKey(public))
	for name, secret := range map[string][]byte{
		"PKIX":          pkix,
		"PEM":           encodePEM("PUBLIC KEY", pkix),
		"PKCS 1":        x509.MarshalPKCS1PublicKey(public),
		"PEM of PKCS 1": encodePEM("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(public)),
		"modulus":       public.N.Bytes(),
		"JWK":           must(json.Marshal(keys.rsa.jwk(t, "rsa"))),
		"empty key":     {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forged := signer{jwt.SigningMethodHS256, secret}
			for _, token := range []string{forged.issue(t, "rsa"), forged.sign(t, hs256Header, aliceClaims())} {
				requireRejected(t, errBadSignature, withSecret, token)
				requireRejected(t, keysOnly.errs.algorithm, keysOnly, token)
			}
			// This forged token claims RS256 in its header, but its signature is an HMAC.
			requireRejected(t, errBadSignature, withSecret, forged.sign(t, `{"alg":"RS256","kid":"rsa"}`, aliceClaims()))
		})
	}
	requireRejected(t, keysOnly.errs.algorithm, keysOnly, userToken(t, "alice"))
}

// The node accepts RS256 and PS256, but the issuer published the key for RS256 only.
func TestKeySetRestrictsKeyToItsAlgorithm(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	a := newAuthenticatorWithKeys(t, Config{Algorithms: []string{"RS256", "PS256"}}, keys.rsa.jwk(t, "rsa"))
	require.True(t, a.accepts(t, keys.rsa.issue(t, "rsa")))
	for _, token := range []string{
		keys.rsa.withMethod(jwt.SigningMethodPS256).issue(t, "rsa"),
		keys.rsa.withMethod(jwt.SigningMethodPS256).sign(t, `{"alg":"PS256"}`, aliceClaims()),
	} {
		requireGuard(t, !a.accepts(t, token), "a key verifies only its published algorithm")
	}
}

func TestParseKeySetSkipsUnusableKeys(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	change := func(s signer, edit func(*jwkset.JWKMarshal)) jwkset.JWKMarshal {
		key := s.jwk(t, "k")
		edit(&key)
		return key
	}
	secret := jwkset.JWKMarshal{KTY: jwkset.KtyOct, KID: "k", ALG: jwkset.AlgHS256, K: "AAAA"}
	for name, c := range map[string]struct {
		key  jwkset.JWKMarshal
		want int // number of usable keys
	}{
		"RSA":                    {keys.rsa.jwk(t, "k"), 1},
		"no use, no algorithm":   {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.USE, k.ALG = "", "" }), 1},
		"no kid":                 {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.KID = "" }), 1},
		"certificate fields":     {change(keys.ec, func(k *jwkset.JWKMarshal) { k.X5U, k.X5C = "http://127.0.0.1:1/", []string{"?"} }), 1},
		"key_ops verify":         {change(keys.ec, func(k *jwkset.JWKMarshal) { k.USE, k.KEYOPS = "", []jwkset.KEYOPS{jwkset.KeyOpsVerify} }), 1},
		"use enc":                {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.USE = jwkset.UseEnc }), 0},
		"key_ops wrapKey":        {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.KEYOPS = []jwkset.KEYOPS{jwkset.KeyOpsWrapKey} }), 0},
		"RSA with 1024 bits":     {keys.weakRSA.jwk(t, "k"), 0},
		"RSA exponent 1":         {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.E = "AQ" }), 0},
		"no modulus":             {change(keys.rsa, func(k *jwkset.JWKMarshal) { k.N = "" }), 0},
		"point not on the curve": {change(keys.ec, func(k *jwkset.JWKMarshal) { k.X = k.Y }), 0},
		"truncated Ed25519 key":  {change(keys.ed, func(k *jwkset.JWKMarshal) { k.X = k.X[:20] }), 0},
		"symmetric key":          {secret, 0},
		"unknown key type":       {jwkset.JWKMarshal{KTY: "PQ", KID: "k"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			parsed, err := parseKeySet(keySetJSON(t, c.key))
			require.NoError(t, err)
			require.Len(t, parsed, c.want)
			mixed, err := parseKeySet(keySetJSON(t, c.key, keys.ed.jwk(t, "good")))
			require.NoError(t, err)
			require.Len(t, mixed, c.want+1, "an unusable key does not affect the other keys")
		})
	}
}

// If an issuer publishes a private key by mistake, the node keeps only the public part.
func TestParseKeySetDropsPrivateKeyMaterial(t *testing.T) {
	t.Parallel()
	keys := testSigners()
	private, err := jwkset.NewJWKFromKey(keys.rsa.key, jwkset.JWKOptions{
		Marshal: jwkset.JWKMarshalOptions{Private: true}, Metadata: jwkset.JWKMetadataOptions{KID: "k"},
	})
	require.NoError(t, err)
	parsed, err := parseKeySet(keySetJSON(t, private.Marshal()))
	require.NoError(t, err)
	require.Len(t, parsed, 1)
	require.IsType(t, &rsa.PublicKey{}, parsed[0].key)
}

func TestParseKeySetRejectsInvalidDocument(t *testing.T) {
	t.Parallel()
	for _, document := range []string{``, `null`, `[]`, `{}`, `{"keys":null}`, `{"keys":{}}`, `{"keys":[}`, `<html>`, "\x00"} {
		_, err := parseKeySet([]byte(document))
		require.ErrorIs(t, err, errNotKeySet, document)
	}
	many := make([]jwkset.JWKMarshal, maxKeys+1)
	_, err := parseKeySet(keySetJSON(t, many...))
	require.ErrorContains(t, err, "at most 50 keys, have 51")
}
