package main

import (
	"context"
	"sync"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/projection"
)

// newJobs creates the node's background jobs and registers their metrics.
func (n *node) newJobs() {
	n.jobs = append(n.jobs, projection.New(n.store, n.homeSlots, n.log, n.registry).Run)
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
