package tlsreload

import (
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestSourceKeepsLastValidFilesAndLogsEachChangeOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		validFor := func(days byte) *tls.Config {
			leaf := &x509.Certificate{NotAfter: time.Now().AddDate(0, 0, int(days))}
			return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{{days}}, Leaf: leaf}}}
		}
		early := validFor(60)
		early.Certificates[0].Leaf.NotBefore = time.Now().Add(time.Hour)
		files, readErr := validFor(30), error(nil)
		core, logs := observer.New(zap.InfoLevel)
		registry := prometheus.NewRegistry()
		_, err := New("api", func() (*tls.Config, error) { return files, readErr }, zap.New(core), registry)
		require.NoError(t, err)
		for _, step := range []struct {
			name        string
			files       *tls.Config
			err         error
			days, lines int
		}{
			{"unchanged", validFor(30), nil, 30, 0},
			{"unreadable", nil, fs.ErrNotExist, 30, 1},
			{"still unusable", &tls.Config{}, nil, 30, 0},
			{"restored", validFor(30), nil, 30, 1},
			{"expired", validFor(0), nil, 30, 1},
			{"not valid yet", early, nil, 30, 0},
			{"renewed", validFor(90), nil, 90, 1},
		} {
			files, readErr = step.files, step.err
			<-time.After(interval)
			require.InDelta(t, step.days, testutil.ToFloat64(registry), 0.01, step.name)
			require.Len(t, logs.TakeAll(), step.lines, step.name)
		}
	})
}

func TestNewWarnsOfExpiredCertificate(t *testing.T) {
	t.Parallel()
	expired := &tls.Config{Certificates: []tls.Certificate{{Leaf: &x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}}}}
	core, logs := observer.New(zap.WarnLevel)
	_, err := New("api", func() (*tls.Config, error) { return expired, nil }, zap.New(core), nil)
	require.NoError(t, err)
	require.Equal(t, 1, logs.FilterField(zap.Error(errNotValid)).Len())
}
