package sqldb

import (
	"context"
	"time"

	"likewise/storage"
)

// idleInterval is the pause between an idle node's checks of the primary. If the primary hangs, one check and then one
// heartbeat time out, so the node reports the outage after about 4 s.
const idleInterval = 2 * time.Second

// Idle reports whether the node has paused its heartbeats. Background jobs then pause too.
// Calls do not depend on the heartbeats or on these jobs, so an idle node serves calls as usual.
func (h *Heartbeat) Idle() bool { return h.paused.Load() && !h.woken.Load() }

// Wake makes the node active for at least IdleAfter.
func (h *Heartbeat) Wake() { h.woken.Store(true) }

// AwaitActive waits until the node is not idle. It returns false as soon as ctx ends.
func (h *Heartbeat) AwaitActive(ctx context.Context) bool {
	for h.Idle() && ctx.Err() == nil {
		storage.Sleep(ctx, heartbeatInterval)
	}
	return ctx.Err() == nil
}

// SleepWhileIdle waits for a duration. It returns false as soon as the node is not idle, or ctx ends.
func (h *Heartbeat) SleepWhileIdle(ctx context.Context, d time.Duration) bool {
	limited, cancel := context.WithTimeout(ctx, d)
	defer cancel()

	return !h.AwaitActive(limited) && ctx.Err() == nil
}

// pauseIfIdle makes the node idle if the last call of Wake was IdleAfter ago. It then blocks until Wake is called, or the
// database's state changes. The state reveals the work of other processes, such as an import or a restore.
func (h *Heartbeat) pauseIfIdle(ctx context.Context) {
	woken := h.woken.Swap(false)
	if woken || h.clockBehind {
		h.activeAt = time.Now()
	}
	if h.IdleAfter == 0 || time.Since(h.activeAt) < h.IdleAfter {
		return
	}
	defer h.Wake()

	state := h.readIdleState(ctx)
	if state == "" {
		return
	}

	h.paused.Store(true)
	defer h.paused.Store(false)

	for h.SleepWhileIdle(ctx, idleInterval) {
		if h.readIdleState(ctx) != state {
			return
		}
		h.markUp()
	}
}

// readIdleState returns a text that changes when the database is written or replaced.
// It returns "" if the node must be active: a job has work, or the query failed.
func (db *DB) readIdleState(ctx context.Context) (state string) {
	ctx, cancel := context.WithTimeout(ctx, db.Timeouts.Heartbeat)
	defer cancel()

	var now time.Time
	if err := db.HeartbeatPool.QueryRow(ctx, db.SQL.Text("read_idle_state")).Scan(&now, &state); err != nil {
		return "" // the next heartbeat reports an outage
	}

	db.clock.Observe(now)
	return state
}
