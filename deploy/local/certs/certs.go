// Package certs issues temporary certificates for mutual TLS between nodes, in demos and tests.
// The authority's key exists only in memory, so a certificate cannot be renewed.
package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"
)

// PeerName is the DNS name in every node's certificate. Peers verify this name
// instead of the address, so a node keeps its certificate when its address changes.
const PeerName = "peer.likewise.internal"

// validity is long enough for any demo, and too short for production.
const validity = 30 * 24 * time.Hour

// Files are the paths for a node's --peer-ca, --peer-cert and --peer-key.
type Files struct {
	CA, Cert, Key string
}

// Authority signs the certificates of one cluster.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  []byte
}

// NewAuthority creates a certificate authority with a new key.
func NewAuthority() (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating the authority's key: %w", err)
	}

	template := newTemplate("Likewise local authority")
	template.IsCA = true
	template.BasicConstraintsValid = true
	template.MaxPathLenZero = true
	template.KeyUsage = x509.KeyUsageCertSign

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("signing the authority's certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parsing the authority's certificate: %w", err)
	}

	return &Authority{cert: cert, key: key, pem: encode("CERTIFICATE", der)}, nil
}

// CA returns the authority's own certificate as PEM.
func (a *Authority) CA() []byte { return a.pem }

// Issue returns a node's certificate and key as PEM. The certificate is valid for both a TLS client and a TLS server.
func (a *Authority) Issue(node string) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generating a key for node %q: %w", node, err)
	}

	template := newTemplate(node)
	template.DNSNames = []string{PeerName}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} // lets a test serve the API with the same certificate
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, private.Public(), a.key)
	if err != nil {
		return nil, nil, fmt.Errorf("signing the certificate of node %q: %w", node, err)
	}

	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, fmt.Errorf("encoding the key of node %q: %w", node, err)
	}

	return encode("CERTIFICATE", der), encode("PRIVATE KEY", pkcs8), nil
}

// Write issues a node's certificate, and writes ca.pem, NODE.pem and NODE-key.pem into dir.
// Only the caller's account can read the files.
func (a *Authority) Write(dir, node string) (Files, error) {
	cert, key, err := a.Issue(node)
	if err != nil {
		return Files{}, err
	}

	files := Files{
		CA:   filepath.Join(dir, "ca.pem"),
		Cert: filepath.Join(dir, node+".pem"),
		Key:  filepath.Join(dir, node+"-key.pem"),
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Files{}, fmt.Errorf("creating the certificate folder: %w", err)
	}

	for path, content := range map[string][]byte{files.CA: a.pem, files.Cert: cert, files.Key: key} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return Files{}, fmt.Errorf("writing a certificate: %w", err)
		}
	}

	return files, nil
}

func newTemplate(name string) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name},
		// The certificate is backdated by an hour, to allow for clock skew.
		NotBefore: now.Add(-time.Hour),
		NotAfter:  now.Add(validity),
	}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
