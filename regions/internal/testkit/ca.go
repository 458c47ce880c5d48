package testkit

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// CA is a certificate authority. Its certificates are valid both in real time and in the fake
// time of testing/synctest, which starts in the year 2000.
type CA struct {
	// PEM is the CA's own certificate.
	PEM []byte

	cert *x509.Certificate
	key  ed25519.PrivateKey
}

// NewCA returns a CA with a new key.
func NewCA(tb testing.TB) CA {
	tb.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, KeyUsage: x509.KeyUsageCertSign,
		IsCA: true, BasicConstraintsValid: true,
	}

	ca := CA{cert: template, key: newKey(tb)}
	ca.cert = ca.sign(tb, template, ca.key)
	ca.PEM = encodePEM("CERTIFICATE", ca.cert.Raw)
	return ca
}

// Issue returns a certificate for a DNS name and its private key, both as PEM. The certificate is
// valid for a server and for a client.
func (ca CA) Issue(tb testing.TB, name string) (cert, key []byte) {
	tb.Helper()
	private := newKey(tb)
	signed := ca.sign(tb, &x509.Certificate{
		DNSNames: []string{name}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, private)

	der, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(tb, err)
	return encodePEM("CERTIFICATE", signed.Raw), encodePEM("PRIVATE KEY", der)
}

// TLS issues a certificate for a DNS name, and returns a function that builds a TLS configuration. Each configuration
// presents that certificate, and trusts only ca.
func (ca CA) TLS(tb testing.TB, name string) func() (*tls.Config, error) {
	tb.Helper()
	pair, err := tls.X509KeyPair(ca.Issue(tb, name))
	require.NoError(tb, err)

	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)

	return func() (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS13}, nil
	}
}

func (ca CA) sign(tb testing.TB, template *x509.Certificate, key ed25519.PrivateKey) *x509.Certificate {
	tb.Helper()

	template.NotBefore = time.Unix(0, 0)
	template.NotAfter = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, key.Public(), ca.key)
	require.NoError(tb, err)

	cert, err := x509.ParseCertificate(der)
	require.NoError(tb, err)
	return cert
}

func newKey(tb testing.TB) ed25519.PrivateKey {
	tb.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(tb, err)
	return key
}

// encodePEM returns one PEM block of the given type, such as "CERTIFICATE".
func encodePEM(blockType string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der})
}
