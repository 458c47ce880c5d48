package auth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const (
	defaultCooldown = 10 * time.Second
	// maxRefreshDelay is the default refresh interval plus its largest jitter.
	maxRefreshDelay = 330 * time.Second
)

func TestKeyRefreshRevokesCachedToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keys := testSigners()
		issuer := startIssuer(t, keys.rsa.jwk(t, "old"))
		a := run(t, issuer.connect(t, Config{Secret: testSecret}))
		oldToken, newToken, secretToken := keys.rsa.issue(t, "old"), keys.ec.issue(t, "new"), userToken(t, "alice")
		sleep(defaultCooldown)
		require.True(t, a.accepts(t, oldToken))
		require.True(t, a.accepts(t, secretToken))
		require.Len(t, issuer.takeFetches(), 1, "a known key causes no fetch")

		issuer.publish(t, keys.ec.jwk(t, "new"))
		require.True(t, a.accepts(t, newToken), "an unknown key causes a fetch")
		_, err := a.Identify(t.Context(), bearer(oldToken))
		requireGuard(t, errors.Is(err, errUnknownKey), "a cached token is rejected after its key is revoked")
		require.True(t, a.accepts(t, secretToken))
	})
}

func TestKeyRefreshRetriesInBackgroundAfterFetchForUnknownKeyFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keys := testSigners()
		issuer := startIssuer(t, keys.rsa.jwk(t, "old"))
		a := run(t, issuer.connect(t, Config{}))
		sleep(defaultCooldown)
		issuer.respond(withStatus(http.StatusInternalServerError))
		requireRejected(t, ErrKeysUnavailable, a, keys.ec.issue(t, "new"))
		require.ErrorContains(t, a.KeyLoadError(), "status 500")

		issuer.publish(t, keys.ec.jwk(t, "new"))
		issuer.takeFetches()
		sleep(2 * defaultCooldown)
		require.Len(t, issuer.takeFetches(), 1, "the node must fetch the keys again without another request")
		require.NoError(t, a.KeyLoadError())
		requireRejected(t, errUnknownKey, a, keys.ec.issue(t, "forged"))
	})
}

func TestKeyRefreshIsPeriodic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		key := testSigners().ed
		issuer := startIssuer(t, key.jwk(t, "k"))
		a, token := run(t, issuer.connect(t, Config{})), key.issue(t, "k")

		before := a.keys.current.Load()
		sleep(maxRefreshDelay)
		require.Len(t, issuer.takeFetches(), 2)
		require.Same(t, before, a.keys.current.Load(), "an unchanged key set keeps the cached tokens valid")

		issuer.publish(t) // an empty set revokes all keys
		start := time.Now()
		require.Equal(t, errUnknownKey, a.AuthorizeStream(t.Context(), AccessUser, bearer(token), serveUntilCanceled))
		require.LessOrEqual(t, time.Since(start), maxRefreshDelay+streamCheckInterval)

		issuer.publish(t, key.jwk(t, "k"))
		sleep(defaultCooldown)
		require.True(t, a.accepts(t, token))
	})
}

func TestKeyRefreshKeepsTimeBetweenFetchesWithinBounds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		refresh           time.Duration
		failing, unknown  bool // the issuer fails; a token with an unknown key arrives every second
		shortest, longest time.Duration
	}{
		"idle":                         {shortest: 270 * time.Second, longest: maxRefreshDelay},
		"interval equal to cooldown":   {refresh: defaultCooldown, shortest: defaultCooldown, longest: 11 * time.Second},
		"failing issuer":               {failing: true, shortest: 11 * time.Second, longest: 14 * time.Second},
		"unknown keys":                 {unknown: true, shortest: defaultCooldown, longest: 11 * time.Second},
		"unknown keys, failing issuer": {unknown: true, failing: true, shortest: 11 * time.Second, longest: 14 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				key := testSigners().ed
				issuer := startIssuer(t, key.jwk(t, "k"))
				a := run(t, issuer.connect(t, Config{JWKSRefresh: c.refresh}))
				known, unknown := key.issue(t, "k"), key.issue(t, "unknown")
				issuer.takeFetches()
				if c.failing {
					issuer.respond(withStatus(http.StatusInternalServerError))
				}
				for range 20 * 60 {
					sleep(time.Second)
					require.True(t, a.accepts(t, known))
					if c.unknown {
						require.False(t, a.accepts(t, unknown))
					}
				}
				fetches := issuer.takeFetches()
				require.Greater(t, len(fetches), 2)
				for i := 1; i < len(fetches); i++ {
					require.WithinRange(t, fetches[i], fetches[i-1].Add(c.shortest), fetches[i-1].Add(c.longest))
				}
			})
		})
	}
}

// A request starts a fetch of the keys, and the request's deadline passes before the issuer replies. The fetch must
// continue, and must deliver the new key to other requests.
func TestKeyRefreshIsSharedByRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		key := testSigners().ed
		issuer := startIssuer(t, key.jwk(t, "old"))
		a, token := run(t, issuer.connect(t, Config{})), key.issue(t, "new")
		sleep(defaultCooldown)
		issuer.takeFetches()
		document := keySetJSON(t, key.jwk(t, "old"), key.jwk(t, "new"))
		issuer.respond(func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(time.Second)
			_, _ = w.Write(document)
		})

		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := a.Identify(ctx, bearer(token))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.True(t, a.accepts(t, key.issue(t, "old")))
		require.Equal(t, 20*time.Millisecond, time.Since(start), "a token with a known key does not wait")

		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { assert.True(t, a.accepts(t, token)) })
		}
		wg.Wait()
		require.Len(t, issuer.takeFetches(), 1)
	})
}

func TestKeyRefreshStopsWhenRunIsCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		key := testSigners().ed
		issuer := startIssuer(t, key.jwk(t, "k"))
		a, unknown := issuer.connect(t, Config{}), key.issue(t, "unknown")
		require.NoError(t, a.LoadKeys(t.Context()))
		issuer.respond(neverRespond)
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { a.Run(ctx) })
		sleep(defaultCooldown)
		wg.Go(func() { assert.False(t, a.accepts(t, unknown)) })
		synctest.Wait()
		require.Len(t, issuer.takeFetches(), 2)

		start := time.Now()
		stop()
		wg.Wait()
		require.Zero(t, time.Since(start), "Run cancels the fetch in flight")
		sleep(maxRefreshDelay)
		requireRejected(t, ErrKeysUnavailable, a, unknown)
		require.True(t, a.accepts(t, key.issue(t, "k")))
		require.Empty(t, issuer.takeFetches())
	})
}

// If the issuer sends a bad response at startup, the node starts without keys and retries. After startup, a bad
// response leaves the keys unchanged.
func TestKeyFetchWithBadResponseIsRetriedAndKeepsOldKeys(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		respond http.HandlerFunc
		want    string
	}{
		"server error":    {withStatus(http.StatusInternalServerError), "status 500"},
		"not found":       {withStatus(http.StatusNotFound), "status 404"},
		"no content":      {withStatus(http.StatusNoContent), "status 204"},
		"redirect":        {http.RedirectHandler("/elsewhere", http.StatusFound).ServeHTTP, "redirects (status 302)"},
		"HTML":            {withBody("<html>"), errNotKeySet.Error()},
		"truncated JSON":  {withBody(`{"keys":[{"kty":`), errNotKeySet.Error()},
		"other JSON":      {withBody(`{"error":"keys"}`), errNotKeySet.Error()},
		"endless body":    {endlessBody, "larger than 262144 bytes"},
		"no response":     {neverRespond, "took longer than 5s"},
		"stalled body":    {stalledBody, "took longer than 5s"},
		"lost connection": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
		"long header":     {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X", strings.Repeat("x", maxHeaderBytes)) }, "headers exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				keys, issuer := testSigners(), startIssuer(t)
				issuer.respond(c.respond)
				a := issuer.connect(t, Config{Secret: testSecret})
				require.NoError(t, a.LoadKeys(t.Context()))
				run(t, a)
				start := time.Now()
				requireRejected(t, ErrKeysUnavailable, a, keys.ec.issue(t, "k"))
				require.Zero(t, time.Since(start), "a call does not wait for the issuer")
				require.True(t, a.accepts(t, userToken(t, "alice")), "the secret needs no issuer")
				require.Len(t, issuer.takeFetches(), 1, "no redirect is followed")
				atStartup := issuer.logs.FilterMessageSnippet("status 503").All()
				require.Len(t, atStartup, 1)
				require.Contains(t, atStartup[0].ContextMap()["error"], c.want)

				issuer.publish(t, keys.ec.jwk(t, "k"))
				sleep(2 * defaultCooldown)
				require.True(t, a.accepts(t, keys.ec.issue(t, "k")))
				issuer.respond(c.respond)
				for range 3 {
					sleep(2 * defaultCooldown)
					requireRejected(t, ErrKeysUnavailable, a, keys.otherEC.issue(t, "new"))
					synctest.Wait()
				}
				require.GreaterOrEqual(t, len(issuer.takeFetches()), 4)
				require.True(t, a.accepts(t, keys.ec.issue(t, "k")))
				warnings := issuer.logs.FilterMessageSnippet("the previous keys stay in use").All()
				require.Len(t, warnings, 1)
				require.Contains(t, warnings[0].ContextMap()["error"], c.want)
			})
		})
	}
}

func endlessBody(w http.ResponseWriter, _ *http.Request) {
	_, err := w.Write([]byte(`{"keys":[`))
	for err == nil {
		_, err = w.Write([]byte(strings.Repeat("{},", 1000)))
	}
}

func stalledBody(w http.ResponseWriter, r *http.Request) {
	_, _ = w.Write([]byte(`{"keys":[`))
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

func TestKeyFetchHidesSecretsOfURL(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.DebugLevel)
	a, err := New(Config{JWKSURL: "http://me:sesame@localhost/jwks.json?key=sesame"}, zap.New(core), nil)
	require.NoError(t, err)
	a.keys.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("connection refused") }
	require.NoError(t, a.LoadKeys(t.Context()))
	failures := logs.FilterFieldKey("error").All()
	require.Len(t, failures, 1)
	require.Equal(t, map[string]any{"keys_from": "http://localhost/jwks.json", "error": "fetch the key set: connection refused"}, failures[0].ContextMap())
	require.NotContains(t, fmt.Sprint(logs.All()), "sesame")
}

func TestKeyFileIsReloaded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keys, path := testSigners(), filepath.Join(t.TempDir(), "keys.json")
		write := func(content []byte) { require.NoError(t, os.WriteFile(path, content, 0o600)) }
		a := newAuthenticator(t, Config{JWKSFile: path})
		err := a.LoadKeys(t.Context())
		require.ErrorContains(t, err, "--jwks-file: no keys from "+path)
		require.ErrorIs(t, err, os.ErrNotExist)
		write(keySetJSON(t))
		require.ErrorIs(t, a.LoadKeys(t.Context()), errNoUsableKeys)

		write(keySetJSON(t, keys.rsa.jwk(t, "old")))
		run(t, a)
		oldToken := keys.rsa.issue(t, "old")
		require.True(t, a.accepts(t, oldToken))

		write([]byte(`{"keys":[`))
		sleep(2 * fileRefresh)
		require.Greater(t, testutil.ToFloat64(a.keys.loads.WithLabelValues("file", "error")), 2.0)
		require.True(t, a.accepts(t, oldToken), "an invalid file leaves the keys unchanged")

		write(keySetJSON(t, keys.ec.jwk(t, "new")))
		sleep(fileRefresh)
		require.False(t, a.accepts(t, oldToken))
		require.True(t, a.accepts(t, keys.ec.issue(t, "new")))
	})
}

func TestKeyFileIsReloadedWhileKeyURLFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keys, path := testSigners(), filepath.Join(t.TempDir(), "keys.json")
		require.NoError(t, os.WriteFile(path, keySetJSON(t, keys.rsa.jwk(t, "k")), 0o600))
		issuer := startIssuer(t, keys.ec.jwk(t, "k"))
		a := run(t, issuer.connect(t, Config{JWKSFile: path}))
		require.True(t, a.accepts(t, keys.rsa.issue(t, "k")))
		require.True(t, a.accepts(t, keys.ec.issue(t, "k")))

		issuer.respond(withStatus(http.StatusNotFound))
		require.NoError(t, os.WriteFile(path, keySetJSON(t, keys.ed.jwk(t, "k")), 0o600))
		sleep(maxRefreshDelay)
		require.False(t, a.accepts(t, keys.rsa.issue(t, "k")), "the file's key is revoked")
		require.True(t, a.accepts(t, keys.ed.issue(t, "k")))
		require.True(t, a.accepts(t, keys.ec.issue(t, "k")), "the key of the failing URL stays in use")
	})
}
