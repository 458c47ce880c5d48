package main

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// withDrainDelay returns a context that ends --drain-delay after ctx. Health checks fail
// during the delay. The caller closes open when the node starts to serve. Before that,
// the node has no clients and skips the delay.
func (n *node) withDrainDelay(ctx context.Context, open <-chan struct{}) (context.Context, context.CancelFunc) {
	if n.flags.DrainDelay == 0 {
		return context.WithCancel(ctx)
	}
	delayed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		select {
		case <-open:
			n.server.FailHealthChecks()
			n.log.Info("failing health checks before the drain", zap.Duration("drain_delay", n.flags.DrainDelay))
			time.AfterFunc(n.flags.DrainDelay, cancel)
		default:
			cancel()
		}
	})
	return delayed, func() {
		unregister()
		cancel()
	}
}
