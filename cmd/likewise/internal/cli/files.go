package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"

	"go.uber.org/zap"

	"likewise/regions/tlsreload"
)

// ReadFile reads a file of settings, keys or certificates. It refuses a file of more than 1 MiB.
func ReadFile(path string) ([]byte, error) {
	const maxSize = 1 << 20

	file, err := os.Open(path) //nolint:gosec // the operator names the file
	if err != nil {
		return nil, err
	}
	defer file.Close()

	raw, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if len(raw) > maxSize {
		return nil, fmt.Errorf("%s is larger than 1 MiB", path)
	}

	return raw, err
}

// DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// TLSDialer returns a function that opens TLS connections, and offers the given application protocols. Each connection
// trusts the CAs that are currently in the file that a flag names.
func TLSDialer(flag, path string, protocols ...string) (DialFunc, error) {
	source, err := tlsreload.New(flag, func() (*tls.Config, error) {
		roots, err := ReadCA(flag, path)
		return &tls.Config{RootCAs: roots, NextProtos: protocols, MinVersion: tls.VersionTLS12}, err
	}, zap.NewNop(), nil)
	if err != nil {
		return nil, err
	}

	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: CallTimeout}, Config: source.Config()}
		return dialer.DialContext(ctx, network, addr)
	}, nil
}

// ReadCA reads the PEM certificates in the file that a flag names. For an empty path it returns nil, which
// makes TLS trust the machine's CAs.
func ReadCA(flag, path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}

	raw, err := ReadFile(path)
	if err != nil {
		return nil, Usagef("--%s: %w", flag, err)
	}

	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(raw) {
		return nil, Usagef("--%s: %s holds no PEM certificate", flag, path)
	}

	return pool, nil
}
