// Package tlsreload gives each new connection the certificate and the CAs that are currently in their files.
//
// It reads the files again instead of watching them. So it needs no goroutine, and it notices every kind of
// replacement, including the swap of a symbolic link by Kubernetes.
package tlsreload

import (
	"bytes"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
)

// interval is the shortest time between two reads, so that a flood of handshakes causes no flood of file reads.
const interval = time.Second

// ReadFunc reads and checks the files. It returns a configuration with at most one certificate, and with the CAs in
// RootCAs.
type ReadFunc func() (*tls.Config, error)

// Source holds the last valid result of a ReadFunc. It is safe for concurrent use.
type Source struct {
	read ReadFunc
	log  *zap.Logger

	mu      sync.Mutex
	current *tls.Config
	readAt  time.Time
	failing bool
}

// New reads the files for the first time. The name in use labels the log lines and the metric. The registerer may be nil.
func New(use string, read ReadFunc, log *zap.Logger, registerer prometheus.Registerer) (*Source, error) {
	first, err := read()
	if err != nil {
		return nil, err
	}

	s := &Source{read: read, log: log.With(zap.String("use", use)), current: first, readAt: time.Now()}
	if !isValid(first) {
		s.log.Warn("TLS connections will fail until the certificate's file is replaced", zap.Error(errNotValid))
	}

	if len(first.Certificates) > 0 {
		ReportDaysLeft(use, s.Certificate, registerer)
	}
	return s, nil
}

// ReportDaysLeft registers the metric of a certificate's expiry. The metric is 0 while current returns nil.
func ReportDaysLeft(use string, current func() *tls.Certificate, registerer prometheus.Registerer) {
	promauto.With(registerer).NewGaugeFunc(prometheus.GaugeOpts{ //nolint:promlinter // operators plan renewals in days
		Name: "likewise_certificate_days_left",
		Help: "Days until the certificate that new connections use expires. " +
			"Low: the certificate was not renewed, or the node refuses the new files.",
		ConstLabels: prometheus.Labels{"use": use},
	}, func() float64 {
		certificate := current()
		if certificate == nil {
			return 0
		}
		return time.Until(certificate.Leaf.NotAfter).Hours() / 24
	})
}

// Config returns what the files held at most a second ago. While the files are unusable, it returns their last
// valid content. The caller must not modify the result.
func (s *Source) Config() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Since(s.readAt) >= interval {
		s.reload()
		s.readAt = time.Now()
	}
	return s.current
}

// Certificate returns the certificate of [Source.Config], which must have one.
func (s *Source) Certificate() *tls.Certificate { return &s.Config().Certificates[0] }

func (s *Source) reload() {
	next, err := s.read()
	if err == nil && len(next.Certificates) < len(s.current.Certificates) {
		err = errNoCertificate
	}
	if err == nil && isValid(s.current) && !isValid(next) {
		err = errNotValid
	}

	switch {
	case err != nil && !s.failing:
		s.log.Warn("the TLS files are unusable: new connections use the previous certificate and CAs", zap.Error(err))
	case err == nil && (s.failing || !equal(s.current, next)):
		s.current = next
		s.log.Info("reloaded the TLS files")
	}
	s.failing = err != nil
}

// errNoCertificate occurs if a default file disappears, such as ~/.postgresql/postgresql.crt.
var errNoCertificate = errors.New("the certificate's file is missing")

var errNotValid = errors.New("the certificate has expired, or is not valid yet")

// isValid reports whether the certificate of cfg, if there is one, is valid now.
func isValid(cfg *tls.Config) bool {
	return !slices.ContainsFunc(cfg.Certificates, func(c tls.Certificate) bool {
		return time.Now().Before(c.Leaf.NotBefore) || time.Now().After(c.Leaf.NotAfter)
	})
}

func equal(a, b *tls.Config) bool {
	return a.RootCAs.Equal(b.RootCAs) && slices.EqualFunc(a.Certificates, b.Certificates, func(a, b tls.Certificate) bool {
		return slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal)
	})
}
