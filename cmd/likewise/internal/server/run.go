package server

import (
	"context"
	"net"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/routing"
)

// warmUpTimeout limits how long a node opens database connections before it serves.
const warmUpTimeout = 3 * time.Second

// run serves until ctx ends or a part of the node fails. After ctx ends, the node waits for --drain-delay. Then it has
// --drain-timeout to leave the cluster, finish calls in flight and commit accepted writes. The server stops first,
// then the store, then gossip.
func (n *node) run(ctx context.Context, onServing func(net.Addr)) error {
	detached := context.WithoutCancel(ctx)
	storeCtx, stopStore := context.WithCancel(detached)
	defer stopStore()
	drainCtx, abortDrain := context.WithCancel(detached)
	defer abortDrain()
	routesCtx, stopRoutes := context.WithCancel(detached)
	defer stopRoutes()

	opened := make(chan struct{})
	delayed, stopServing := n.withDrainDelay(ctx, opened)
	defer stopServing()
	group, serveCtx := errgroup.WithContext(delayed)
	context.AfterFunc(serveCtx, func() { time.AfterFunc(n.cfg.Server.DrainTimeout, abortDrain) })

	jobs := n.newJobs()
	if os.Getenv("GOGC") == "" {
		jobs = append(jobs, n.limitGarbage)
	}

	group.Go(func() error {
		defer stopStore()

		n.warmUp(serveCtx)
		if err := n.server.Open(); err != nil {
			return err
		}
		close(opened)

		return n.server.Run(serveCtx)
	})
	group.Go(func() error {
		defer stopRoutes()
		return n.store.Run(storeCtx, drainCtx)
	})
	group.Go(func() error { return n.routes.Run(routesCtx) })

	var background sync.WaitGroup
	for _, job := range jobs {
		background.Go(func() { job(serveCtx) })
	}
	background.Go(func() {
		n.announce(serveCtx, opened, onServing)
		if n.domain != nil {
			n.domain.obtain(serveCtx)
		}
	})

	err := group.Wait()
	background.Wait()

	n.log.Info("stopped", zap.Error(err))
	return err
}

// warmUp opens the database connections, so that the first calls need not wait for them.
func (n *node) warmUp(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, warmUpTimeout)
	defer cancel()

	if err := n.store.Prewarm(limited); err != nil && ctx.Err() == nil {
		n.log.Warn("could not open all database connections in advance", zap.Error(err))
	}
}

// announce waits until opened is closed. Then it marks the node as ready in gossip, and logs the line "serving".
func (n *node) announce(ctx context.Context, opened <-chan struct{}, onServing func(net.Addr)) {
	select {
	case <-opened:
	case <-ctx.Done():
		return
	}

	fields := []zap.Field{zap.Stringer("listen", n.apiListener.Addr()), zap.Stringer("ops_listen", n.opsListener.Addr())}
	if n.cfg.usesDevSecret() {
		n.log.Warn("the development secret is publicly known: every client that reaches this node can act as any user")
	}

	if n.gossip != nil {
		addr, err := n.gossip.Addr(ctx)
		if err != nil {
			return // the node stopped before gossip started, and run returns the cause
		}

		n.gossip.SetState(routing.Ready)
		fields = append(fields, zap.Stringer("peer_listen", n.peerListener.Addr()), zap.String("gossip_listen", addr))
	}

	n.log.Info("serving", fields...)
	onServing(n.apiListener.Addr())
}

// withDrainDelay returns a context that ends --drain-delay after ctx. Health checks fail during the delay. The caller
// closes opened when the node starts to serve. Before that, the node has no clients and skips the delay.
func (n *node) withDrainDelay(ctx context.Context, opened <-chan struct{}) (context.Context, context.CancelFunc) {
	delay := n.cfg.DrainDelay
	if delay == 0 {
		return context.WithCancel(ctx)
	}

	delayed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		select {
		case <-opened:
			n.server.FailHealthChecks()
			n.log.Info("failing health checks before the drain", zap.Duration("drain_delay", delay))
			time.AfterFunc(delay, cancel)
		default:
			cancel()
		}
	})

	return delayed, func() {
		unregister()
		cancel()
	}
}
