//go:build faults

package commands

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

func TestServeWithTLSAndKeySet(t *testing.T) {
	f := newFixtures(t)
	login := newIssuer(t, f)
	n := startNode(t, singleNode(storagetest.EmptyURL(t), "--dev-secret=false", "--tls-cert", f.files.Cert, "--tls-key", f.files.Key,
		"--jwks-file", login.file, "--jwt-issuer", "ours", "--jwt-audience", "likewise,other"))
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()

	secure := "https://" + n.addr
	ca := "--ca=" + f.files.CA
	alice := login.token(t, jwt.MapClaims{"sub": "alice", "iss": "ours", "aud": "likewise"})
	requireOutput(t, statusOK, "LIKE", "set", "cat", "like", "--addr", secure, ca, "--token", alice)
	requireOutput(t, statusRefused, "permission_denied", "video", "delete", "cat", "--addr", "https://"+n.ops, ca, "--token", alice)
	requireOutput(t, statusRefused, "unauthenticated", "get", "cat", "--addr", secure, ca, "--token", devToken("alice"))

	for says, flags := range map[string][]string{
		"--ca: .*not trusted":    {"--addr", secure},
		"--addr: .*another name": {"--addr", strings.Replace(secure, "127.0.0.1", "localhost", 1), ca},
		"--addr: ":               {"--addr", n.addr},
		"does not speak TLS":     {"--addr", "https://" + plain.Listener.Addr().String()},
	} {
		requireOneLine(t, requireFailure(t, statusFailed, says, append([]string{"counts", "cat"}, flags...)))
	}
	require.Equal(t, statusOK, n.stop())
}

func newIssuer(t *testing.T, f *fixtures) issuer {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	set := fmt.Sprintf(`{"keys": [{"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "use": "sig", "kid": "one", "x": %q}]}`,
		base64.RawURLEncoding.EncodeToString(public))
	return issuer{f.write(t, "keys.json", set), private}
}

// issuer signs tokens with a key that it publishes in a file.
type issuer struct {
	file    string
	private ed25519.PrivateKey
}

func (i issuer) token(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	claims["exp"] = time.Now().Add(time.Hour).Unix()
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
	token.Header["kid"] = "one"
	signed, err := token.SignedString(i.private)
	require.NoError(t, err)
	return signed
}
