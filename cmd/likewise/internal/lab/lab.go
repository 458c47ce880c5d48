// Package lab serves the Lab, the page of "likewise demo" that shows the running system.
//
// The page calls only this server. The server calls the nodes as an ordinary client,
// and runs the naive counters in the same database. Each panel has one TypeScript file in src,
// which "make generate" bundles into web/lab.js. Each panel that calls this server has one Go file here.
package lab

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/deploy/local/cluster"
	"likewise/storage/sqlstore"
)

// callTimeout bounds one call of the page, and the clean-up at the end.
const callTimeout = 30 * time.Second

// Config describes the running demo. All fields are required.
type Config struct {
	Regions []string
	Nodes   []*cluster.Node
	// Primary is the region of the primary database. It is empty if the demo cannot disconnect the database.
	Primary     string
	DatabaseURL string
	Store       *sqlstore.Store
	// Client calls the nodes.
	Client *http.Client
	// Token returns a user's bearer token.
	Token func(user string) (string, error)
	// Isolate disconnects a region from the other regions. Reconnect restores the connections.
	Isolate, Reconnect func(ctx context.Context, region string) error
	// Restarts is locked during a fault, so that the demo does not restart the nodes that the Lab has killed.
	Restarts sync.Locker
}

type lab struct {
	Config
	db *naive.LabDB

	// Each mutex lets one call of its panel run at a time.
	clicksMu, measureMu, repairMu, faultMu sync.Mutex

	fault atomic.Pointer[fault] // nil without a fault
}

// Serve serves the Lab until ctx ends. It then ends any injected fault, and repairs any count that an experiment
// has corrupted, so that the demo's final check can pass.
func Serve(ctx context.Context, listener net.Listener, cfg Config) error {
	db, err := naive.OpenLab(ctx, cfg.DatabaseURL)
	if err != nil {
		if ctx.Err() != nil {
			return nil // the demo was stopped during the start
		}
		return err
	}
	defer db.Close()

	l := &lab{Config: cfg, db: db}
	var seeding sync.WaitGroup
	seeding.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_ = l.seed(ctx, countsVideo, earlierUsers) // after a failure, the count only starts lower
	})

	server := &http.Server{
		Handler:     l.handler(rand.Text()),
		ReadTimeout: callTimeout,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()

	if err = server.Serve(listener); errors.Is(err, http.ErrServerClosed) {
		err = nil
	}
	seeding.Wait()

	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	return errors.Join(err, l.cleanUp(cleanupCtx))
}

// cleanUp waits for running calls, and keeps their locks, so that no later call starts a fault or changes a count.
func (l *lab) cleanUp(ctx context.Context) error {
	for _, panel := range []*sync.Mutex{&l.clicksMu, &l.measureMu, &l.repairMu, &l.faultMu} {
		panel.Lock()
	}

	faultErr := l.endFault(ctx)
	if faultErr != nil {
		l.Restarts.Unlock()
	}

	_, err := l.reconciler().Reconcile(ctx, RepairVideo)
	return errors.Join(faultErr, err)
}
