package auth

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"
)

const (
	// urlCooldown is the minimum time between two fetches of Config.JWKSURL. A failed fetch and a token with an unknown
	// key each cause an early fetch, and the cooldown limits their rate.
	urlCooldown = 10 * time.Second
	// fetchTimeout limits one fetch of Config.JWKSURL. It is also the longest time that a request waits for a reload of
	// the keys, if its token names an unknown key.
	fetchTimeout = 5 * time.Second

	// A file is cheap to read, so it is reloaded more often than a URL.
	fileRefresh  = 5 * time.Second
	fileCooldown = time.Second
)

var errNoUsableKeys = errors.New("no key of the set can verify tokens: " +
	"want signature keys of type RSA (at least 2048 bits), P-256, P-384, P-521 or Ed25519")

// keyring holds the current public keys of all key sources. It is safe for concurrent use.
//
// The HTTP client of jwkset, which keyfunc wraps, cannot replace keyring. That client keeps revoked keys if the new
// set has one invalid key. It also reports an unknown key, and not an outage, while the issuer is down.
type keyring struct {
	sources   []*keySource
	transport *http.Transport
	loads     *prometheus.CounterVec

	ctx  context.Context //nolint:containedctx // requests share a reload, so a reload ends with Run and not with a request
	stop context.CancelFunc

	mu      sync.Mutex             // held to replace current
	current atomic.Pointer[keySet] // a new pointer means that the keys have changed
}

// keySource is a file or URL with a key set.
type keySource struct {
	ring     *keyring
	required bool   // a node does not start without this source's keys
	kind     string // the metric label: "file" or "url"
	location string // the path or URL, without secrets
	read     func(context.Context) ([]byte, error)
	interval time.Duration // between periodic loads
	cooldown time.Duration // the minimum between the starts of two loads
	log      *zap.Logger
	keys     []publicKey // guarded by ring.mu
	loaded   bool        // keys has been set; guarded by ring.mu
	lastErr  error       // of the last load; written inside flight, with ring.mu held
	// [rescheduled] carries each new value of nextLoad to keySource.run, which then resets its timer. Without it, run
	// would not learn of the loads that requests start.
	rescheduled chan time.Time

	// [flight] lets only one load of the keys run at a time. The fields below need no mutex, because only functions that
	// run inside [flight] access them.
	flight   singleflight.Group
	lastLoad time.Time // start of the last load
	nextLoad time.Time // when the next periodic load is due
	document []byte    // the last valid key set; nil before the first
}

func newKeyring(cfg Config, log *zap.Logger, reg prometheus.Registerer) *keyring {
	r := &keyring{transport: newKeyTransport()}
	r.ctx, r.stop = context.WithCancel(context.Background()) //nolint:forbidigo // Run cancels it
	r.current.Store(&keySet{incomplete: cfg.hasKeySet()})

	r.loads = promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "likewise_regions_key_loads_total",
		Help: "Loads of the key sets that verify tokens, by source (file or url) and outcome (ok or error). " +
			"While loads fail, the node rejects new keys and still accepts revoked keys.",
	}, []string{"source", "outcome"})

	if cfg.JWKSFile != "" {
		r.sources = append(r.sources, &keySource{
			required: true,
			kind:     "file",
			location: cfg.JWKSFile,
			read:     fileReader(cfg.JWKSFile),
			interval: min(fileRefresh, cfg.JWKSRefresh),
			cooldown: min(fileCooldown, cfg.JWKSRefresh),
		})
	}
	if cfg.JWKSURL != "" {
		r.sources = append(r.sources, &keySource{
			kind:     "url",
			location: redactURL(cfg.JWKSURL),
			read:     urlReader(r.transport, cfg.JWKSURL),
			interval: cfg.JWKSRefresh,
			cooldown: min(urlCooldown, cfg.JWKSRefresh),
		})
	}

	for _, s := range r.sources {
		s.ring = r
		s.log = log.With(zap.String("keys_from", s.location))
		s.rescheduled = make(chan time.Time, 1)
	}

	if cfg.hasKeySet() && len(cfg.Audience) == 0 {
		log.Warn("no audience is configured: this node also accepts tokens that were issued for other services")
	}
	return r
}

// LoadKeys loads the key sets before the first request. It returns a *KeysError if Config.JWKSFile cannot be loaded.
//
// A failed fetch of Config.JWKSURL is no error, because a node must serve public counts while the issuer is down.
// Run repeats the fetch. Until a fetch succeeds, a token that needs the issuer's keys gets ErrKeysUnavailable.
func (a *Authenticator) LoadKeys(ctx context.Context) error {
	for _, s := range a.keys.sources {
		_, err, _ := s.flight.Do("", func() (any, error) {
			if s.document != nil {
				return s.nextLoad, nil
			}
			if s.required || s.lastLoad.IsZero() {
				s.load(ctx)
			}
			return s.nextLoad, s.lastErr
		})
		if err != nil && s.required {
			return &KeysError{Path: s.location, Cause: err}
		}
	}
	return nil
}

// KeyLoadError returns the error of a key set's last load, or nil if the last load of every key set succeeded.
// The error's text holds no secret.
func (a *Authenticator) KeyLoadError() error { return a.keys.loadError() }

func (r *keyring) loadError() error {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, source := range r.sources {
		if source.lastErr != nil {
			return source.lastErr
		}
	}
	return nil
}

// Run reloads the key sets periodically until ctx ends. It then cancels the loads in flight and
// waits for them. After Run has returned, the Authenticator keeps its last keys. Call Run once.
func (a *Authenticator) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, s := range a.keys.sources {
		wg.Go(s.run)
	}

	<-ctx.Done()
	a.keys.stop()
	wg.Wait()
}

// verify checks a token's signature, and returns the key set that verified it. If the token's key
// is unknown, the issuer may have added the key recently. verify then reloads the keys and tries again.
//
// While loads fail, the node cannot tell a new key from a forged key, so verify returns ErrKeysUnavailable.
// It does not wait for a reload then: Run retries in the background.
func (r *keyring) verify(ctx context.Context, method jwt.SigningMethod, token signedToken) (*keySet, error) {
	keys := r.current.Load()
	err := keys.verify(method, token)
	switch {
	case err != nil && keys.incomplete:
		return nil, ErrKeysUnavailable
	case !errors.Is(err, errUnknownKey):
		return keys, err
	case r.loadError() != nil:
		return nil, ErrKeysUnavailable
	}

	reloadErr := r.reload(ctx)

	// One source may have delivered the key although another source failed.
	if reloaded := r.current.Load(); reloaded != keys {
		keys = reloaded
		err = keys.verify(method, token)
	}
	if err != nil {
		return nil, cmp.Or(reloadErr, err)
	}
	return keys, nil
}

// reload refreshes all sources concurrently. It returns ErrKeysUnavailable if a load fails or exceeds fetchTimeout.
func (r *keyring) reload(ctx context.Context) error {
	var loads []<-chan singleflight.Result
	for _, s := range r.sources {
		loads = append(loads, s.refresh())
	}

	timeout := time.After(fetchTimeout)
	for _, load := range loads {
		select {
		case <-load:
		case <-timeout:
			return ErrKeysUnavailable
		case <-ctx.Done():
			return fmt.Errorf("wait for the issuer's keys: %w", ctx.Err())
		}
	}

	if r.loadError() != nil {
		return ErrKeysUnavailable
	}
	return nil
}

// setKeys replaces the keys of one source, and publishes the keys of all sources as a new keySet.
func (r *keyring) setKeys(source *keySource, keys []publicKey) {
	r.mu.Lock()
	defer r.mu.Unlock()

	source.keys = keys
	source.loaded = true

	all := &keySet{}
	for _, s := range r.sources {
		all.keys = append(all.keys, s.keys...)
		all.incomplete = all.incomplete || !s.loaded
	}
	r.current.Store(all)
}

// refresh starts a load of the keys, or joins the load in flight. The result's Val is the time of the next periodic
// load.
//
// refresh skips the load if the last one began less than s.cooldown ago. Otherwise an attacker could make the node
// flood the issuer, by sending tokens with unknown keys.
func (s *keySource) refresh() <-chan singleflight.Result {
	return s.flight.DoChan("", func() (any, error) {
		if s.ring.ctx.Err() == nil && time.Since(s.lastLoad) >= s.cooldown {
			s.load(s.ring.ctx)
		}
		return s.nextLoad, s.lastErr
	})
}

// run refreshes the source periodically until the keyring stops.
func (s *keySource) run() {
	var next time.Time
	for s.ring.ctx.Err() == nil {
		select {
		case next = <-s.rescheduled:
		case <-time.After(time.Until(next)):
			result := <-s.refresh()
			next, _ = result.Val.(time.Time)
		case <-s.ring.ctx.Done():
		}
	}

	<-s.refresh() // wait for a load that a request has started
}

// load reads the source once and schedules the next load. After a failure, the previous keys stay in use. Of
// consecutive failures, only the first is logged.
func (s *keySource) load(ctx context.Context) {
	s.lastLoad = time.Now()
	err := s.update(ctx)

	switch {
	case err != nil && s.lastErr == nil && s.document != nil:
		s.log.Warn("cannot load the issuer's keys; the previous keys stay in use", zap.Error(err))
	case err != nil && s.lastErr == nil && !s.required:
		s.log.Warn("cannot load the issuer's keys; calls with the issuer's tokens get status 503 until a retry succeeds", zap.Error(err))
	case err == nil && s.lastErr != nil:
		s.log.Info("loading the issuer's keys works again")
	}

	outcome := "ok"
	delay := s.interval
	if err != nil {
		outcome = "error"
		delay = s.cooldown * 5 / 4 // longer than the cooldown even with jitter
	}
	s.ring.loads.WithLabelValues(s.kind, outcome).Inc()

	s.ring.mu.Lock()
	s.lastErr = err
	s.ring.mu.Unlock()

	s.nextLoad = time.Now().Add(max(jitter(delay), s.cooldown))
	select {
	case <-s.rescheduled: // drop an outdated time
	default:
	}
	s.rescheduled <- s.nextLoad
}

// update reads the key set, and puts its keys into use if the set has changed. A set without usable keys is an error
// until one load has succeeded. After that, update accepts such a set and drops the source's previous keys.
func (s *keySource) update(ctx context.Context) error {
	document, err := s.read(ctx)
	if err != nil {
		return err
	}

	keys, err := parseKeySet(document)
	switch {
	case err != nil:
		return err
	case bytes.Equal(document, s.document):
		return nil // a new keySet would invalidate the cached tokens
	case len(keys) > 0:
		s.log.Info("loaded the issuer's keys", zap.Int("keys", len(keys)))
	case s.document == nil:
		return errNoUsableKeys
	default:
		s.log.Warn("the issuer has revoked all its keys: this node rejects the issuer's tokens")
	}

	s.document = document
	s.ring.setKeys(s, keys)
	return nil
}

// jitter varies d by up to 10 % in either direction, so that nodes do not fetch at the same moment.
func jitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (0.9 + 0.2*rand.Float64())) //nolint:gosec // jitter needs no secure randomness
}
