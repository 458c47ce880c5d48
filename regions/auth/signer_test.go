package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

var testSecret = []byte("a secret of at least 32 bytes, for tests")

// signer is a private key or a secret, with its algorithm.
type signer struct {
	method jwt.SigningMethod
	key    any
}

type signers struct{ rsa, otherRSA, weakRSA, ec, otherEC, ed, secret, otherSecret signer }

// testSigners generates the keys once, because RSA key generation is slow.
var testSigners = sync.OnceValue(func() signers {
	return signers{
		rsa:         signer{jwt.SigningMethodRS256, must(rsa.GenerateKey(rand.Reader, 2048))},
		otherRSA:    signer{jwt.SigningMethodRS256, must(rsa.GenerateKey(rand.Reader, 2048))},
		weakRSA:     signer{jwt.SigningMethodRS256, must(rsa.GenerateKey(rand.Reader, 1024))},
		ec:          signer{jwt.SigningMethodES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))},
		otherEC:     signer{jwt.SigningMethodES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))},
		ed:          signer{jwt.SigningMethodEdDSA, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))},
		secret:      signer{jwt.SigningMethodHS256, testSecret},
		otherSecret: signer{jwt.SigningMethodHS256, []byte("another secret of at least 32 bytes, for tests")},
	}
})

// withMethod returns a signer with the same key and another algorithm.
func (s signer) withMethod(method jwt.SigningMethod) signer { return signer{method, s.key} }

// sign returns a token with the given header and payload, which need not be valid JSON.
func (s signer) sign(tb testing.TB, header, payload string) string {
	tb.Helper()
	input := base64.RawURLEncoding.EncodeToString([]byte(header)) + "." + base64.RawURLEncoding.EncodeToString([]byte(payload))
	signature, err := s.method.Sign(input, s.key)
	require.NoError(tb, err)
	return input + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// issue returns a token for the user alice with the key id kid. The token expires in an hour.
func (s signer) issue(tb testing.TB, kid string) string {
	tb.Helper()
	return s.sign(tb, fmt.Sprintf(`{"alg":%q,"kid":%q}`, s.method.Alg(), kid), aliceClaims())
}

// aliceClaims returns a valid JWT payload for the user alice. The parameter more holds additional JSON members.
func aliceClaims(more ...string) string {
	claims := fmt.Sprintf(`{"sub":"alice","exp":%d`, unixIn(time.Hour))
	for _, claim := range more {
		claims += "," + claim
	}
	return claims + "}"
}

// userToken returns a token for user, made by IssueToken. The token expires in an hour.
func userToken(tb testing.TB, user string) string {
	tb.Helper()
	return must(IssueToken(testSecret, Claims{Subject: user}, time.Hour))
}

// jwk returns the signer's public key as a JSON Web Key, restricted to the signer's algorithm.
func (s signer) jwk(tb testing.TB, kid string) jwkset.JWKMarshal {
	tb.Helper()
	private, ok := s.key.(crypto.Signer)
	require.True(tb, ok)
	metadata := jwkset.JWKMetadataOptions{KID: kid, USE: jwkset.UseSig, ALG: jwkset.ALG(s.method.Alg())}
	return must(jwkset.NewJWKFromKey(private.Public(), jwkset.JWKOptions{Metadata: metadata})).Marshal()
}

func (s signer) rsaPublic(tb testing.TB) *rsa.PublicKey {
	tb.Helper()
	private, ok := s.key.(*rsa.PrivateKey)
	require.True(tb, ok)
	return &private.PublicKey
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func keySetJSON(tb testing.TB, keys ...jwkset.JWKMarshal) []byte {
	tb.Helper()
	return must(json.Marshal(map[string]any{"keys": append([]jwkset.JWKMarshal{}, keys...)}))
}

func newAuthenticator(tb testing.TB, cfg Config) *Authenticator {
	tb.Helper()
	a, err := New(cfg, zap.NewNop(), nil)
	require.NoError(tb, err)
	return a
}

// newAuthenticatorWithKeys returns an Authenticator that has loaded the keys from a file.
func newAuthenticatorWithKeys(tb testing.TB, cfg Config, keys ...jwkset.JWKMarshal) *Authenticator {
	tb.Helper()
	cfg.JWKSFile = filepath.Join(tb.TempDir(), "keys.json")
	require.NoError(tb, os.WriteFile(cfg.JWKSFile, keySetJSON(tb, keys...), 0o600))
	a := newAuthenticator(tb, cfg)
	require.NoError(tb, a.LoadKeys(tb.Context()))
	return a
}

func bearer(token string) http.Header { return http.Header{"Authorization": {"Bearer " + token}} }

func (a *Authenticator) accepts(t *testing.T, token string) bool {
	t.Helper()
	_, err := a.Identify(t.Context(), bearer(token))
	return err == nil
}

func requireRejected(t *testing.T, want error, a *Authenticator, token string) {
	t.Helper()
	_, err := a.Identify(t.Context(), bearer(token))
	require.Equal(t, want, err)
}
