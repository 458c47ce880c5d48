// Command likewise is the one binary of Likewise: a node, the tools around it,
// and a demo of three regions on one machine.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"
)

func main() {
	// A write to an output that nobody reads is an error and not the end: what was
	// started must be stopped.
	signal.Ignore(syscall.SIGPIPE)
	if os.Getenv("GOGC") == "" {
		go tuneGC()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) //nolint:forbidigo // the root
	// The first signal asks; after it signals have their usual effect again, so
	// that the second one ends the process at once.
	context.AfterFunc(ctx, stop)
	code := run(ctx, os.Args[1:], streams{out: os.Stdout, err: os.Stderr})
	stop()
	os.Exit(code)
}

// tuneGC sets GOGC to 300, because a call makes much garbage, and Go's default would collect many times a second.
// Open streams hold much memory and make little garbage, and each has two goroutines. So GOGC falls as the goroutines
// exceed 3,000, down to 50. At GOGC=300, garbage would take twice as much memory as the streams.
func tuneGC() {
	for current, tick := 0, time.Tick(time.Second); ; <-tick {
		if percent := min(max(300*3000/runtime.NumGoroutine(), 50), 300); percent != current { // SetGCPercent pauses all goroutines
			debug.SetGCPercent(percent)
			current = percent
		}
	}
}
