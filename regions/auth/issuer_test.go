package auth

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// issuer publishes keys over HTTP, or answers something else.
type issuer struct {
	*httptest.Server
	asked  atomic.Int64
	answer atomic.Pointer[http.HandlerFunc]
}

func newIssuer(tb testing.TB, keys ...jwkset.JWKMarshal) *issuer {
	tb.Helper()
	i := &issuer{}
	i.publish(tb, keys...)
	i.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.asked.Add(1)
		(*i.answer.Load())(w, r)
	}))
	tb.Cleanup(i.Close)
	return i
}

func (i *issuer) publish(tb testing.TB, keys ...jwkset.JWKMarshal) {
	tb.Helper()
	i.answerText(string(keySetJSON(tb, keys...)))
}

func (i *issuer) answerText(text string) {
	i.answerBy(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(text)) })
}

func (i *issuer) answerBy(handler http.HandlerFunc) { i.answer.Store(&handler) }

func newLoggingAuthenticator(tb testing.TB, cfg Config, log *zap.Logger) *Authenticator {
	tb.Helper()
	a, err := New(cfg, log, nil)
	require.NoError(tb, err)
	return a
}

func startAuthenticator(t *testing.T, cfg Config, log *zap.Logger) *Authenticator {
	t.Helper()
	a := newLoggingAuthenticator(t, cfg, log)
	require.NoError(t, a.keys.load(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { _ = a.keys.run(t.Context()) })
	t.Cleanup(running.Wait) // t's context ends before
	return a
}

func eventually(t *testing.T, ok func() bool, within, every time.Duration, promise ...any) {
	t.Helper()
	for end := time.After(within); !ok(); {
		select {
		case <-end:
			require.Fail(t, "timed out", promise...)
		case <-time.After(every):
		}
	}
}
