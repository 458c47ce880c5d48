package regions

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"likewise/regions/internal/gateway"
	"likewise/regions/internal/peer"
	"likewise/regions/tlsreload"
)

// HTTPConfig configures CORS, the Host check, HTTP caching and TLS on the users' and the operators' listener.
type HTTPConfig struct {
	// CORSOrigins lists the origins whose pages may call from a browser, each as scheme://host or
	// scheme://host:port. A host may start with the label "*", which matches one label.
	// The entry "loopback" matches every loopback origin. An empty list allows no other origin.
	CORSOrigins []string `name:"cors-origins" placeholder:"ORIGIN" help:"Allow calls from pages of these origins, such as https://*.example.app, or \"loopback\". Never put * before a shared hosting domain, such as vercel.app."`

	AllowedHosts []string `placeholder:"NAME" group:"HTTP:" help:"Accept these Host names besides localhost and IP addresses. Applies on loopback, to --ops-listen, and with --dev-secret to --listen."`

	// CheckPublicHost makes the users' listener refuse unknown Host headers (see AllowedHosts), if it is bound to
	// loopback. Set it if the secret that signs tokens is publicly known. Otherwise a web page could forge a token and
	// call the node through DNS rebinding.
	CheckPublicHost bool `kong:"-"`

	CountsMaxAge time.Duration `name:"counts-http-max-age" default:"1s" zero:"" placeholder:"DURATION" group:"Counts:" help:"Let browsers and CDNs cache public counts for this many whole seconds. 0 turns it off."`

	// ReadTLS reads the certificate of both listeners. The node calls it again for new connections.
	// If it is nil, the node serves HTTP/1.1 and HTTP/2 in plaintext.
	ReadTLS tlsreload.ReadFunc `kong:"-"`

	// IndexPage is the HTML document at the path "/". If it is nil, that path returns 404.
	IndexPage []byte `kong:"-"`
}

func (c HTTPConfig) validate() error {
	var errs []error
	for _, origin := range c.CORSOrigins {
		if err := gateway.ValidateOrigin(origin); err != nil {
			errs = append(errs, fmt.Errorf("--cors-origins: %w, have %q%s", err, origin, PunycodeHint(origin)))
		}
	}

	for _, name := range c.AllowedHosts {
		if err := validateHostName(name); err != nil {
			errs = append(errs, fmt.Errorf("--allowed-hosts: %w", err))
		}
	}

	if c.CountsMaxAge%time.Second != 0 {
		errs = append(errs, fmt.Errorf("--counts-http-max-age: want whole seconds, or 0 to forbid caching, have %s", c.CountsMaxAge))
	}

	if c.ReadTLS != nil {
		_, err := c.ReadTLS()
		errs = append(errs, err)
	}

	return errors.Join(errs...)
}

// tlsConfig returns nil if the node serves plaintext.
func (c HTTPConfig) tlsConfig(deps Deps) (*tls.Config, error) {
	if c.ReadTLS == nil {
		return nil, nil
	}

	source, err := tlsreload.New("api", c.ReadTLS, deps.Log, deps.Registerer)
	if err != nil {
		return nil, err
	}

	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return source.Certificate(), nil },
	}, nil
}

// VerifyPeer returns nil if a node that trusts roots accepts the certificate chain of another node for the given usage.
func VerifyPeer(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	return peer.Verify(chain, roots, usage)
}
