package workload

import (
	"slices"
	"sync"
	"time"
)

// History records operations in the order in which they end. Its methods may be called concurrently.
type History struct {
	began time.Time

	mu           sync.Mutex
	ops          []Op          // guarded by mu
	countReads   []CountRead   // guarded by mu
	stateChanges []StateChange // guarded by mu
}

// NewHistory returns an empty history that begins now.
func NewHistory() *History { return &History{began: time.Now()} }

// Began returns the start of the history. All recorded times are relative to this start.
func (h *History) Began() time.Time { return h.began }

// Now returns the time since the history began.
func (h *History) Now() time.Duration { return time.Since(h.began) }

// Add records a finished Set or Get.
func (h *History) Add(op Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
}

func (h *History) addCountReads(reads ...CountRead) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.countReads = append(h.countReads, reads...)
}

func (h *History) addStateChange(change StateChange) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stateChanges = append(h.stateChanges, change)
}

// Ops returns a copy of the recorded Sets and Gets.
func (h *History) Ops() []Op { return h.OpsSince(0) }

// OpsSince is like Ops, but omits the first n operations.
func (h *History) OpsSince(n int) []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops[n:])
}

// CountReads returns a copy of the recorded count reads, including the failed reads.
func (h *History) CountReads() []CountRead {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.countReads)
}

// StateChanges returns a copy of the recorded calls that enabled or disabled a video.
func (h *History) StateChanges() []StateChange {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.stateChanges)
}

// Keys returns the distinct keys of ops, sorted.
func Keys(ops []Op) []Key {
	keys := make([]Key, len(ops))
	for i := range ops {
		keys[i] = ops[i].Key
	}
	slices.SortFunc(keys, Key.Compare)
	return slices.Compact(keys)
}

// Summary counts Sets by outcome.
type Summary struct {
	Acknowledged int // Changed + Unchanged
	// Changed is the number of acknowledged Sets that changed a reaction. If a Set was sent several times with one
	// idempotency key, its change counts once, and the duplicates count as Unchanged.
	Changed   int
	Unchanged int
	Failed    int // includes the Sets that the service rejected
	Unknown   int
}

// Summarize counts the Sets in ops.
func Summarize(ops []Op) Summary {
	type change struct {
		key     Key
		version int64
	}

	var s Summary
	changes := map[change]bool{}
	for _, op := range ops {
		switch {
		case op.Kind != Set:
		case op.Outcome == OK:
			s.Acknowledged++
			if op.Result.Changed {
				changes[change{op.Key, op.Result.Version}] = true
			}
		case op.Outcome == Unknown:
			s.Unknown++
		default:
			s.Failed++
		}
	}

	s.Changed = len(changes)
	s.Unchanged = s.Acknowledged - len(changes)
	return s
}
