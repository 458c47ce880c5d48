package server

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// attackGarbageBytes is the garbage that a node allows between two collections while clients exceed its memory budget.
const attackGarbageBytes = 16 << 20

// limitGarbage sets GOGC after each collection, until ctx ends. A call makes much garbage, so GOGC=300 saves CPU. But that
// value also quadruples the memory that clients hold. So GOGC falls to as little as 50 during an attack, and as the
// goroutines exceed 700. Each open connection or stream has a goroutine or two.
func (n *node) limitGarbage(ctx context.Context) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}

	for ctx.Err() == nil {
		// The next collection frees this unreachable object, and the cleanup then closes the channel.
		collected := make(chan struct{})
		runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, collected)

		percent := 300 * 700 / float64(runtime.NumGoroutine())
		if n.server.UnderPressure() {
			metrics.Read(live)
			percent = min(percent, 100*attackGarbageBytes/float64(live[0].Value.Uint64()))
		}
		debug.SetGCPercent(int(min(max(percent, 50), 300)))

		select {
		case <-collected:
		case <-ctx.Done():
		}
	}
}
