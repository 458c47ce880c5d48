package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
)

// readAPITLS reads the certificate of the users' and the operators' listener.
func (c *Serve) readAPITLS() (*tls.Config, error) { return readKeyPair("tls", c.TLSCert, c.TLSKey) }

// readPeerTLS reads the node's certificate and the cluster's CAs. It refuses a certificate that other nodes would not accept.
func (c *Serve) readPeerTLS() (*tls.Config, error) {
	ca, caErr := readPEM("peer-ca", c.PeerCA)
	cfg, err := readKeyPair("peer", c.PeerCert, c.PeerKey)
	if err := cmp.Or(caErr, err); err != nil {
		return nil, err
	}

	cfg.RootCAs = x509.NewCertPool()
	if !cfg.RootCAs.AppendCertsFromPEM(ca) {
		return nil, cli.FlagErrorf("peer-ca", "want at least one PEM certificate")
	}

	chain, err := x509.ParseCertificates(bytes.Join(cfg.Certificates[0].Certificate, nil))
	if err != nil {
		return nil, cli.WrapFlag("peer-cert", err)
	}

	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := regions.VerifyPeer(chain, cfg.RootCAs, usage); err != nil {
			return nil, cli.FlagErrorf("peer-cert", "other nodes would refuse it; "+
				"want a certificate that a CA in --peer-ca signed for %s, for client and server use: %w", regions.PeerName, err)
		}
	}

	return cfg, nil
}

// readKeyPair reads the files of the flags --PREFIX-cert and --PREFIX-key.
func readKeyPair(prefix, certPath, keyPath string) (*tls.Config, error) {
	cert, certErr := readPEM(prefix+"-cert", certPath)
	key, keyErr := readPEM(prefix+"-key", keyPath)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return nil, err
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, cli.FlagErrorf(prefix+"-cert", "want a PEM certificate whose private key is in --%s-key: %w", prefix, err)
	}

	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}

// readPEM refuses a half-written file. Go's parsers would ignore its last block, such as an intermediate certificate.
func readPEM(flag, path string) ([]byte, error) {
	content, err := readFile(flag, path)
	if bytes.Count(content, []byte("-----BEGIN")) != bytes.Count(content, []byte("-----END")) {
		return nil, cli.FlagErrorf(flag, "%s ends in the middle of a PEM block", path)
	}

	return content, err
}
