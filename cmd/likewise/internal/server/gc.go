package server

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// The garbage that a node allows between two collections.
const (
	baseGarbageBytes = 32 << 20
	// videoGarbageBytes is added for each cached video, because each collection must scan the whole cache.
	videoGarbageBytes = 2 << 10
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

		garbage := float64(baseGarbageBytes + videoGarbageBytes*n.server.CachedVideos())
		debug.SetGCPercent(int(min(max(100*garbage/live, 50), 300)))

		select {
		case <-collected:
		case <-ctx.Done():
		}
	}
}
