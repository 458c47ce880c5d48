package server

import (
	"context"
	"slices"

	"likewise/regions"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/retention"
)

// newJobs creates the node's background jobs and registers their metrics. Each job runs until its context ends.
func (n *node) newJobs() []func(context.Context) {
	// One node of the cluster runs the erasures. An incomplete erasure wakes an idle node.
	runsErasures := func() bool { return !n.store.DB.Heartbeat.Idle() && slices.Contains(n.homeSlots(), 0) }
	jobs := []func(context.Context){
		projection.New(n.store.DB, n.homeSlots, n.log, n.registry).Run,
		erasure.NewJob(n.eraser(), runsErasures, n.log, n.log.Named(regions.AuditLogger), n.registry).Run,
	}

	if n.cfg.ReconcileRate > 0 {
		jobs = append(jobs, reconcile.NewJob(n.reconciler(), n.cfg.ReconcileRate, n.homeSlots, n.log, n.registry).Run)
	}

	if n.cfg.Retention.Rate > 0 {
		cfg := n.cfg.Retention
		cfg.Slots = n.homeSlots
		cfg.Log = n.log
		cfg.Registerer = n.registry
		jobs = append(jobs, retention.New(n.store.DB, cfg).Run)
	}

	if n.cfg.DeletedRetention > 0 {
		jobs = append(jobs, retention.VideoCleanup{Store: n.store, Retention: n.cfg.DeletedRetention, Slots: n.homeSlots, Log: n.log}.Run)
	}

	return jobs
}

func (n *node) eraser() erasure.Eraser {
	eraser := erasure.Eraser{Store: n.store, Keep: n.cfg.Data.KeepReceipt}
	if cfg := n.cfg.Retention; cfg.Rate > 0 {
		eraser.Retention = max(cfg.Changes, cfg.Tombstones, cfg.Idempotency)
	}

	return eraser
}

func (n *node) reconciler() reconcile.Reconciler {
	return reconcile.Reconciler{Store: n.store.DB, Actor: "node " + n.cfg.Server.Node}
}

// homeSlots returns the slots whose home node is this node.
func (n *node) homeSlots() (slots []storage.Slot) {
	current := n.routes.Map()
	for slot := range routing.Slots {
		if home, ok := current.HomeNode(routing.Slot(slot)); ok && home.Name == n.cfg.Server.Node {
			slots = append(slots, storage.Slot(slot))
		}
	}

	return slots
}
