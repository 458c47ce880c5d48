package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/certs"
	"likewise/e2e/harness/wait"
	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
)

// R57
func TestPeerListenerRequiresClusterCertificate(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	certDir := filepath.Join(c.Dir(), "certs")
	clusterCA, err := os.ReadFile(filepath.Join(certDir, "ca.pem"))
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(clusterCA))

	probe := func(scheme string, cert *tls.Certificate) error {
		transport := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: &tls.Config{
			RootCAs: roots, ServerName: certs.PeerName,
			// The test needs the client to send cert even if the server does not trust its CA. This callback always
			// sends cert, whereas the field tls.Config.Certificates would silently omit an untrusted certificate.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil },
		}}
		transport.Protocols.SetHTTP2(true)
		transport.Protocols.SetUnencryptedHTTP2(true)
		defer transport.CloseIdleConnections()
		peer := peerv1connect.NewPeerServiceClient(&http.Client{Transport: transport, Timeout: wait.Timeout}, scheme+"://"+c.Node("us-1").PeerAddr())
		_, err := peer.Probe(t.Context(), &peerv1.ProbeRequest{})
		require.NotErrorIs(t, err, context.DeadlineExceeded, "the node must accept or refuse the call, not ignore it")
		return err
	}

	clusterCert, err := tls.LoadX509KeyPair(filepath.Join(certDir, "eu-1.pem"), filepath.Join(certDir, "eu-1-key.pem"))
	require.NoError(t, err)
	require.NoError(t, probe("https", &clusterCert), "a certificate of the cluster's CA")
	require.Error(t, probe("https", foreignCertificate(t)), "a certificate of another CA")
	require.Error(t, probe("https", &tls.Certificate{}), "no certificate")
	require.Error(t, probe("http", &clusterCert), "plaintext")
}

// foreignCertificate returns a certificate for the node eu-1 from a CA that the cluster does not trust.
func foreignCertificate(t *testing.T) *tls.Certificate {
	authority, err := certs.NewAuthority()
	require.NoError(t, err)
	files, err := authority.Write(t.TempDir(), "eu-1")
	require.NoError(t, err)
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(t, err)
	return &cert
}
