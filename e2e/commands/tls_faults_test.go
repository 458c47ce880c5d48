//go:build faults

package commands

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

func TestServeWithTLSAndKeySet(t *testing.T) {
	f := newFixtures(t)
	cert, key := selfSigned(t, f)
	login := newIssuer(t, f)
	n := startNode(t, []string{
		"serve", "--region", "eu", "--name", "eu-1", "--listen", "127.0.0.1:0", "--database-url", f.database(t, ""),
		"--tls-cert", cert, "--tls-key", key, "--cors-origins", "https://www.example.com",
		"--jwks-file", login.file, "--jwt-issuer", "https://login.example", "--jwt-audience", "likewise,other",
	})
	addr := n.addr
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	alice := login.token(t, jwt.MapClaims{"sub": "alice", "iss": "https://login.example", "aud": "likewise"})
	foreign := login.token(t, jwt.MapClaims{"sub": "alice", "iss": "https://login.example", "aud": "shop"})
	dev, err := devToken("alice")
	require.NoError(t, err)

	for name, tt := range map[string]struct {
		args   []string
		status int
		says   string
	}{
		"a like":                       {[]string{"set", "cat", "like", "--addr", "https://" + addr, "--ca", cert, "--token", alice}, statusOK, "LIKE"},
		"a count":                      {[]string{"counts", "cat", "--addr", "https://" + addr, "--ca", cert}, statusOK, "likes"},
		"TLS on --ops-listen":          {[]string{"video", "delete", "cat", "--addr", "https://" + n.ops, "--ca", cert, "--token", alice}, statusRefused, "permission_denied"},
		"a token for another service":  {[]string{"get", "cat", "--addr", "https://" + addr, "--ca", cert, "--token", foreign}, statusRefused, "unauthenticated"},
		"the development secret's":     {[]string{"get", "cat", "--addr", "https://" + addr, "--ca", cert, "--token", dev}, statusRefused, "unauthenticated"},
		"a CA that is not trusted":     {[]string{"counts", "cat", "--addr", "https://" + addr}, statusFailed, "--ca: "},
		"a name that is not in it":     {[]string{"counts", "cat", "--addr", "https://localhost" + addr[strings.LastIndex(addr, ":"):], "--ca", cert}, statusFailed, "--addr: "},
		"plaintext to a node with TLS": {[]string{"counts", "cat", "--addr", addr}, statusFailed, "--addr: "},
		"TLS to a port without it":     {[]string{"counts", "cat", "--addr", "https://" + plain.Listener.Addr().String()}, statusFailed, "does not speak TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			status, stdout, stderr := invoke(t, tt.args...)
			require.Equal(t, tt.status, status, stdout+stderr)
			require.Contains(t, stdout+stderr, tt.says)
			if status != statusOK {
				requireOneLine(t, stderr)
			}
		})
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

// selfSigned writes a certificate for 127.0.0.1 that is its own CA.
func selfSigned(t *testing.T, f *fixtures) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "likewise"},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	require.NoError(t, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	write := func(name, kind string, raw []byte) string {
		return f.write(t, name, string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: raw})))
	}
	return write("front.pem", "CERTIFICATE", der), write("front.key", "PRIVATE KEY", pkcs8)
}
