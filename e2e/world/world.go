package world

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/harness/pgproxy"
	"likewise/storage/sqlstore"
)

// World is everything that runs. Its methods are safe for concurrent use.
type World struct {
	config   Config
	dir      string
	builds   map[string]string // of the nodes that do not run Config.Binary
	network  *netsim.Network
	primary  *postgres.Server // the one that was started
	standbys map[string]*postgres.Standby
	proxies  map[string]*pgproxy.Proxy
	store    *sqlstore.Store
	cluster  *cluster.Cluster
	clients  map[string]*http.Client
	probes   probes

	closers []func(context.Context) error // in the order of what was started

	mu     sync.Mutex
	writer *postgres.Server // the one that takes writes; guarded by mu
	closed bool             // guarded by mu
}

// Start builds a world and returns once it is healthy: see AwaitHealthy. It works
// inside of netsim.RunInNamespace, for one world at a time. On an error nothing is left,
// save logs in Config.Dir. Cancelling ctx stops the start, and changes nothing
// afterwards.
func Start(ctx context.Context, config Config) (*World, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("world: %w", err)
	}
	w := &World{config: config.withDefaults()}
	if err := w.start(ctx); err != nil {
		return nil, errors.Join(err, w.Close(context.WithoutCancel(ctx)))
	}
	return w, nil
}

const (
	startTimeout = 3 * time.Minute
	closeTimeout = time.Minute
)

var (
	errStartTimeout = errors.New("the world did not start in time")
	errCloseTimeout = errors.New("the world did not close in time")
)

func (w *World) start(ctx context.Context) error {
	if err := w.makeDir(); err != nil {
		return err
	}
	if err := w.findBuilds(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, errStartTimeout)
	defer cancel()
	for _, step := range []func(context.Context) error{
		w.openNetwork, w.startDatabase, w.openProxies, w.startNodes, w.openStore, w.AwaitHealthy,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (w *World) makeDir() (err error) {
	w.dir = w.config.Dir
	if w.dir == "" {
		if w.dir, err = os.MkdirTemp("", "likewise-world-"); err != nil {
			return fmt.Errorf("making a temporary folder: %w", err)
		}
		w.onClose(func(context.Context) error { return os.RemoveAll(w.dir) })
	}
	if err := os.MkdirAll(w.dir, 0o700); err != nil {
		return fmt.Errorf("making the world's folder: %w", err)
	}
	if w.dir, err = filepath.Abs(w.dir); err != nil {
		return fmt.Errorf("finding the world's folder: %w", err)
	}
	return nil
}

// onClose has Close call a function, before those that it was told earlier.
func (w *World) onClose(do func(context.Context) error) { w.closers = append(w.closers, do) }

// Close ends everything that was started, and kills what takes too long or longer
// than ctx. Faults need not be healed. The error names what did not end in order.
// Closing again does nothing.
func (w *World) Close(ctx context.Context) error {
	w.mu.Lock()
	closed := w.closed
	w.closed = true
	w.mu.Unlock()
	if closed {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, closeTimeout, errCloseTimeout)
	defer cancel()
	var errs []error
	for _, do := range slices.Backward(w.closers) {
		errs = append(errs, do(ctx))
	}
	return errors.Join(errs...)
}

// Dir returns the folder of the logs.
func (w *World) Dir() string { return w.dir }

// Network returns the network, to break it.
func (w *World) Network() *netsim.Network { return w.network }

// Regions returns the names of the regions. The first has the primary.
func (w *World) Regions() []string { return slices.Clone(w.config.Regions) }
