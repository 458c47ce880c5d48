package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/caddyserver/certmagic"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
	"likewise/regions/tlsreload"
	"likewise/storage"
)

// maxRedirectBytes limits the URL that port 80 redirects. An HTTP/2 connection keeps a buffer as large as its largest
// response header, and the node's memory budget does not count that buffer.
const maxRedirectBytes = 1 << 10

// domain gets and renews the certificate of --domain by ACME.
//
// Only the node's start and a timer order a certificate. A handshake or a request only reads memory. So a client cannot
// use up the CA's rate limits, and never waits for the CA.
type domain struct {
	name    string
	log     *zap.Logger
	cache   *certmagic.Cache // renews its certificate until Stop
	manager *certmagic.Config
}

// defaultListen returns the default of --listen for a value of --domain.
func defaultListen(domainName string) string {
	if domainName != "" {
		return ":443"
	}
	return "127.0.0.1:8080"
}

func (c *Serve) checkDomain() error {
	switch {
	case c.Domain == "":
		return nil
	case !regexp.MustCompile(`^([a-z0-9-]+\.)+[a-z][a-z0-9-]*$`).MatchString(c.Domain):
		return cli.FlagErrorf("domain", "want one name in lower-case ASCII, such as likes.example.com, have %q%s",
			c.Domain, regions.PunycodeHint(c.Domain))
	case c.TLSCert != "":
		return cli.FlagErrorf("domain", "cannot be used with --tls-cert: remove one of the two")
	case c.Data == "":
		return cli.FlagErrorf("domain", "needs a folder for its certificates: add --data")
	default:
		return nil
	}
}

// openDomain loads the stored certificate, and listens on port 80 if the node has port 443. It does not call the CA.
func (n *node) openDomain(ctx context.Context) error {
	if n.cfg.Domain == "" {
		return nil
	}

	addr, addrErr := netip.ParseAddrPort(n.apiListener.Addr().String())
	roots, err := cli.ReadCA("acme-ca", n.cfg.ACMECA)
	if err := cmp.Or(addrErr, err); err != nil {
		return err
	}

	if addr.Port() == certmagic.TLSALPNChallengePort {
		plain := net.JoinHostPort(addr.Addr().String(), "80")
		if n.plainListener, err = regions.Listen(ctx, plain); err != nil {
			return listenError("domain", plain, err)
		}
	}

	folder := n.cfg.Data.Path("certificates")
	n.domain = newDomain(n.cfg.Domain, folder, n.log, certmagic.ACMEIssuer{
		CA:           n.cfg.ACMEDirectory,
		TrustedRoots: roots,
		Logger:       zap.NewNop(), // it would repeat each error with a stack trace

		// For a challenge, certmagic opens its own listener without limits, unless the address is in use. So certmagic
		// gets only addresses on which the node listens.
		ListenHost:           addr.Addr().String(),
		AltTLSALPNPort:       int(addr.Port()),
		DisableHTTPChallenge: n.plainListener == nil,
	})
	tlsreload.ReportDaysLeft("domain", n.domain.certificate, n.registry)

	_, err = n.domain.manager.CacheManagedCertificate(ctx, n.cfg.Domain)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.FlagErrorf("domain", "the stored certificate is unusable: delete %s to get a new one (%w)", folder, err)
	}

	return nil
}

func newDomain(name, folder string, log *zap.Logger, issuer certmagic.ACMEIssuer) *domain {
	d := &domain{name: name, log: log.With(zap.String("domain", name))}
	onlyErrors := d.log.WithOptions(zap.IncreaseLevel(zap.ErrorLevel))

	d.cache = certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert:   func(certmagic.Certificate) (*certmagic.Config, error) { return d.manager, nil },
		RenewCheckInterval: time.Minute, // short, because the certificate may have expired while the node was stopped
		Logger:             onlyErrors,
	})

	d.manager = certmagic.New(d.cache, certmagic.Config{
		Storage:          &certmagic.FileStorage{Path: folder},
		ReusePrivateKeys: true, // otherwise a crash could leave a new key beside the old certificate
		OCSP:             certmagic.OCSPConfig{DisableStapling: true},
		OnEvent:          d.logEvent,
		Logger:           onlyErrors,
	})
	d.manager.Issuers = []certmagic.Issuer{certmagic.NewACMEIssuer(d.manager, issuer)}

	return d
}

// obtain returns when the domain has a certificate, or when ctx ends. The node must already accept connections.
// A failure does not stop the node, because a service manager's restarts would use up the CA's rate limits.
func (d *domain) obtain(ctx context.Context) {
	for ctx.Err() == nil && d.certificate() == nil {
		err := d.manager.ObtainCertAsync(ctx, d.name) // blocks, and retries most errors with backoff
		if err == nil {
			_, err = d.manager.CacheManagedCertificate(ctx, d.name)
		}

		if err != nil && ctx.Err() == nil {
			d.log.Error("cannot get a certificate: the next attempt is in an hour", zap.Error(err))
			storage.Sleep(ctx, time.Hour)
		}
	}
}

func (d *domain) logEvent(_ context.Context, event string, data map[string]any) error {
	switch event {
	case "cert_obtained":
		d.log.Info("got a certificate")
	case "cert_failed":
		d.log.Error("cannot get a certificate: check that the domain's DNS records (A and AAAA) point to this machine, "+
			"that no firewall closes the ports 80 and 443, and that this machine reaches --acme-directory", zap.Any("error", data["error"]))
	}
	return nil
}

// certificate returns the current certificate, or nil before the CA has issued one.
func (d *domain) certificate() *tls.Certificate {
	cached := d.cache.AllMatchingCertificates(d.name)
	if len(cached) == 0 {
		return nil
	}
	return &cached[0].Certificate
}

// GetCertificate implements regions.Domain. It calls certmagic only during a challenge. At other times, certmagic would
// read a file and log an error for each client that poses as the CA.
func (d *domain) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if _, pending := certmagic.GetACMEChallenge(hello.ServerName); pending {
		return d.manager.GetCertificate(hello)
	}
	return d.certificate(), nil // nil fails the handshake
}

// ServeHTTP implements regions.Domain. It answers the CA's challenge, and redirects other requests to HTTPS.
func (d *domain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if challenge, pending := certmagic.GetACMEChallenge(d.name); pending {
		answered := certmagic.SolveHTTPChallenge(d.manager.Logger, w, r, challenge.Challenge)
		if answered {
			return
		}
	}

	target := r.URL.RequestURI()
	if len(target) > maxRedirectBytes || !strings.HasPrefix(target, "/") {
		http.Error(w, "use HTTPS", http.StatusBadRequest)
		return
	}

	w.Header().Set("Location", "https://"+d.name+target)
	w.WriteHeader(http.StatusPermanentRedirect)
}
