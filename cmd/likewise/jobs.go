package main

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"likewise/regions"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/cleanup"
	"likewise/storage/erasure"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/retention"
)

// newJobs creates the node's background jobs and registers their metrics.
func (n *node) newJobs() {
	n.jobs = append(n.jobs, projection.New(n.store.DB, n.homeSlots, n.log, n.registry).Run)
	erases := func() bool { return slices.Contains(n.homeSlots(), 0) }
	n.jobs = append(n.jobs, erasure.NewJob(n.eraser(), erases, n.log, n.log.Named(regions.AuditLogger), n.registry).Run)
	if n.flags.ReconcileRate > 0 {
		n.jobs = append(n.jobs, reconcile.NewJob(n.reconciler(), n.flags.ReconcileRate, n.homeSlots, n.log, n.registry).Run)
	}
	if f := n.flags; f.SweepRate > 0 {
		n.jobs = append(n.jobs, retention.New(n.store.DB, retention.Config{
			Changes: f.ChangesRetention, Tombstones: f.TombstoneLifetime, Idempotency: cmp.Or(f.IdempotencyLifetime, 24*time.Hour),
			Rate: f.SweepRate, Slots: n.homeSlots, Log: n.log, Registerer: n.registry,
		}).Run)
	}
	if n.flags.DeletedRetention > 0 {
		n.jobs = append(n.jobs, cleanup.Job{Store: n.store, Retention: n.flags.DeletedRetention, Slots: n.homeSlots, Log: n.log}.Run)
	}
}

func (n *node) eraser() erasure.Eraser {
	eraser := erasure.Eraser{Store: n.store}
	if f := n.flags; f.SweepRate > 0 {
		eraser.Retention = max(f.ChangesRetention, f.TombstoneLifetime, cmp.Or(f.IdempotencyLifetime, 24*time.Hour))
	}
	return eraser
}

func (n *node) reconciler() reconcile.Reconciler {
	return reconcile.Reconciler{Store: n.store.DB, Actor: "node " + n.flags.Name}
}

// runJobs runs the background jobs until ctx ends.
func (n *node) runJobs(ctx context.Context) {
	var running sync.WaitGroup
	for _, job := range n.jobs {
		running.Go(func() { job(ctx) })
	}
	running.Wait()
}

// homeSlots returns the slots whose home node is this node.
func (n *node) homeSlots() (slots []storage.Slot) {
	routes := n.routes.Map()
	for slot := range routing.Slots {
		if home, ok := routes.HomeNode(routing.Slot(slot)); ok && home.Name == n.flags.Name {
			slots = append(slots, storage.Slot(slot))
		}
	}
	return slots
}

// checkSweep checks the sweeper's flags.
func (c *serveCmd) checkSweep() error {
	switch least := cmp.Or(c.MaxDeadline, 30*time.Second) + 10*time.Second; {
	case c.SweepRate <= 0, c.SweepRate > math.MaxInt32:
		return demoRange("sweep-rate", c.SweepRate, 0, math.MaxInt32)
	case c.ChangesRetention < least:
		return wrongf("changes-retention", "want at least %s (--max-deadline plus 10s), because a write with an unknown outcome is looked up in the log; to keep all changes, set --sweep-rate 0", least)
	case c.TombstoneLifetime < time.Second:
		return wrongf("tombstone-lifetime", "want at least 1s, have %s", c.TombstoneLifetime)
	default:
		return nil
	}
}
