package server

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// A node allows this much garbage between two collections, within a GOGC of 50 to 300.
	usualGarbageBytes = 128 << 20
	// reducedGarbageBytes applies during an attack, and while the node has more than manyGoroutines.
	reducedGarbageBytes = 16 << 20
	// manyGoroutines means many open connections or streams, each of which has a goroutine or two.
	manyGoroutines = 2000
)

// limitGarbage sets GOGC after each collection from the measured live memory, until ctx ends. A call makes much garbage,
// so a high GOGC saves CPU. But a fixed high GOGC would also multiply all memory that clients hold.
func (n *node) limitGarbage(ctx context.Context) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}

	for ctx.Err() == nil {
		collected := make(chan struct{})
		runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, collected)

		metrics.Read(samples)
		var live float64
		for _, sample := range samples {
			live += float64(sample.Value.Uint64())
		}

		garbage := float64(usualGarbageBytes)
		if n.server.UnderPressure() || runtime.NumGoroutine() > manyGoroutines {
			garbage = reducedGarbageBytes
		}
		debug.SetGCPercent(int(min(max(100*garbage/live, 50), 300)))

		select {
		case <-collected:
		case <-ctx.Done():
		}
	}
}
