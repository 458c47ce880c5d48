package regions

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"likewise/regions/internal/gateway"
)

// HTTPConfig configures CORS, the Host check, HTTP caching and TLS on the users' and the operators' listener.
type HTTPConfig struct {
	// CORSOrigins lists the origins whose pages may call from a browser, each as scheme://host or
	// scheme://host:port. A host may start with the label "*", which matches one label.
	// The entry "loopback" matches every loopback origin. An empty list allows no other origin.
	CORSOrigins []string

	// AllowedHosts lists the names that a request's Host header may have, besides localhost and IP addresses.
	// The node checks Host on the operators' listener, if that listener is bound to loopback.
	AllowedHosts []string
	// CheckPublicHost makes the users' listener refuse unknown Host headers (see AllowedHosts), if it is bound to
	// loopback. Set it if the secret that signs tokens is publicly known. Otherwise a web page could forge a token and
	// call the node through DNS rebinding.
	CheckPublicHost bool

	// CountsMaxAge is how long HTTP caches may serve public counts, in whole seconds.
	// 0 forbids caching.
	CountsMaxAge time.Duration

	// TLSCert and TLSKey are the certificate chain and its private key, in PEM.
	// If both are empty, the node serves HTTP/1.1 and HTTP/2 in plaintext.
	TLSCert, TLSKey []byte

	// IndexPage is the HTML document at the path "/". If it is nil, that path returns 404.
	IndexPage []byte
}

func (c HTTPConfig) validate() error {
	var errs []error
	if err := gateway.Origins(c.CORSOrigins).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("--cors-origins: %w", err))
	}
	for _, name := range c.AllowedHosts {
		if err := validateHostName(name); err != nil {
			errs = append(errs, fmt.Errorf("--allowed-hosts: %w", err))
		}
	}
	if c.CountsMaxAge < 0 || c.CountsMaxAge%time.Second != 0 {
		errs = append(errs, fmt.Errorf("--counts-http-max-age: want whole seconds, or 0 to forbid caching, have %s", c.CountsMaxAge))
	}
	_, err := c.tlsConfig()
	return errors.Join(append(errs, err)...)
}

// tlsConfig returns nil if the node serves plaintext.
func (c HTTPConfig) tlsConfig() (*tls.Config, error) {
	if len(c.TLSCert) == 0 && len(c.TLSKey) == 0 {
		return nil, nil
	}
	cert, err := tls.X509KeyPair(c.TLSCert, c.TLSKey)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert: want a PEM certificate whose private key is in --tls-key: %w", err)
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert}}, nil
}
