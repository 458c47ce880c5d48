package workload

import (
	"fmt"
	"slices"
	"sync"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
)

type (
	// Key names one reaction.
	Key struct{ Video, User string }

	// State is what a reaction was at some version. The zero value is that of a
	// key without a row, except that its Reaction is unspecified; see [None].
	State struct {
		Reaction likewisev1.Reaction
		Version  int64
	}
)

// None is the state of a key that nobody has reacted to.
func None() State { return State{Reaction: likewisev1.Reaction_NONE} }

// Kind is what an operation asks for.
type Kind uint8

// The kinds of operations that are recorded. Count reads name no key and are
// measured only.
const (
	Set Kind = iota
	Get
)

// String returns the kind's name in logs and histories.
func (k Kind) String() string {
	switch k {
	case Set:
		return "set"
	case Get:
		return "get"
	default:
		return fmt.Sprintf("Kind(%d)", uint8(k))
	}
}

// Outcome is what the client knows at the end of an operation.
type Outcome uint8

const (
	// OK means that the operation was acknowledged.
	OK Outcome = iota
	// Failed means that the operation surely had no effect.
	Failed
	// Unknown means that it may or may not have had its effect, once.
	Unknown
)

// String returns the outcome's name in logs and histories.
func (o Outcome) String() string {
	switch o {
	case OK:
		return "ok"
	case Failed:
		return "failed"
	case Unknown:
		return "unknown"
	default:
		return fmt.Sprintf("Outcome(%d)", uint8(o))
	}
}

// Refusal is why the service refused an operation on its merits. Such an
// operation had no effect: its outcome is Failed.
type Refusal uint8

const (
	// NotRefused means that the service decided nothing, or not against it.
	NotRefused Refusal = iota
	// VersionMismatch means that the reaction has another version than expected:
	// State is what it is.
	VersionMismatch
	// KeyReused means that the idempotency key stands for another request.
	KeyReused
	// VideoShut means that the video takes no reactions.
	VideoShut
)

// Op is one operation of one client, with all its attempts.
type Op struct {
	Kind Kind
	Key  Key
	// Client numbers the client, Region is the front door that it asked.
	Client int
	Region string
	// Door is the node that was asked last, as in eu-1: the region, and which of
	// its addresses.
	Door string

	// Desired and IdempotencyKey are what a Set asked for. An empty
	// IdempotencyKey means that the Set carried none, and then it was never
	// sent again after an unknown outcome.
	Desired        likewisev1.Reaction
	Expected       *int64
	IdempotencyKey string

	// Start and End are monotonic times since the history began. The effect,
	// if there was one, lies between them, unless the outcome is Unknown: then
	// it may still come after End.
	Start, End time.Duration
	Attempts   int

	Outcome Outcome
	// Refused says why, if the service refused the operation.
	Refused Refusal
	// State is the acknowledged state; Previous and Changed belong to a Set.
	// They mean nothing unless Outcome is OK, but for the State of a
	// VersionMismatch.
	State    State
	Previous likewisev1.Reaction
	Changed  bool
	// Err is the last error of an operation that was not acknowledged.
	Err error
}

// Receipt is an acknowledged Set, and the consistency token that it gave.
type Receipt struct {
	Key        Key
	Reaction   likewisev1.Reaction
	Token      string
	Start, End time.Duration
}

// Look is one answer, or none, to somebody who asked for the counts of a video,
// or who was told them beside the reply to a Set. A batch is one for each video.
type Look struct {
	Client       int
	Region, Door string
	Video        string
	Start, End   time.Duration

	// MaxAge and With are what was asked for.
	MaxAge time.Duration
	With   *Receipt
	// Beside means that the counts came beside the reply to a Set, and Own is that
	// Set, if they are said to include it.
	Beside bool
	Own    *Receipt

	Outcome Outcome // OK or Failed
	Shown   Tally
	AsOf    time.Time
	Source  likewisev1.CountSource
	// Err is why there was no answer.
	Err error
	// Again means that another front door was asked then.
	Again bool
}

// Change is what an administrator asked for of a video.
type Change struct {
	Video      string
	State      likewisev1.VideoState
	Start, End time.Duration
	Outcome    Outcome
	Err        error
}

// History is a record of operations. Its methods may be called concurrently.
type History struct {
	began time.Time

	mu      sync.Mutex
	ops     []Op     // guarded by mu
	looks   []Look   // guarded by mu
	changes []Change // guarded by mu
}

// Began is when the history began, by the wall clock and the monotonic one.
func (h *History) Began() time.Time { return h.began }

// AddLooks records answers.
func (h *History) AddLooks(looks ...Look) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.looks = append(h.looks, looks...)
}

// AddChange records what an administrator did.
func (h *History) AddChange(change Change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changes = append(h.changes, change)
}

// Looks returns a copy of the answers that were recorded so far, in the order in
// which they came, without the first n.
func (h *History) Looks(n int) []Look {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.looks[min(n, len(h.looks)):])
}

// Changes returns a copy of what administrators did so far.
func (h *History) Changes() []Change {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.changes)
}

// OpsSince returns a copy of what was recorded so far without the first n, in the
// order of completion: for one who watches.
func (h *History) OpsSince(n int) []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops[min(n, len(h.ops)):])
}

// NewHistory starts an empty history at the present time.
func NewHistory() *History { return &History{began: time.Now()} }

// Now is the time since the history began.
func (h *History) Now() time.Duration { return time.Since(h.began) }

// Add records one finished operation.
func (h *History) Add(op Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
}

// Ops returns a copy of what was recorded so far, in the order of completion.
func (h *History) Ops() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]Op(nil), h.ops...)
}

// Keys returns each key that a history names once, in the order of appearance.
func Keys(ops []Op) []Key {
	seen := make(map[Key]struct{})
	var keys []Key
	for _, op := range ops {
		if _, ok := seen[op.Key]; !ok {
			seen[op.Key] = struct{}{}
			keys = append(keys, op.Key)
		}
	}
	return keys
}

// Summary counts the Sets of a history.
type Summary struct {
	// Acknowledged is Changed + Unchanged.
	Acknowledged int
	// Changed counts the distinct changes that were acknowledged. Several
	// copies of one request under one idempotency key are told of the same
	// change; it counts once, and the others are Unchanged.
	Changed   int
	Unchanged int
	Failed    int
	Unknown   int
}

// Summarize counts the Sets in ops.
func Summarize(ops []Op) Summary {
	type change struct {
		key     Key
		version int64
	}
	var s Summary
	changes := make(map[change]struct{})
	for _, op := range ops {
		if op.Kind != Set {
			continue
		}
		switch op.Outcome {
		case OK:
			s.Acknowledged++
			if op.Changed {
				changes[change{op.Key, op.State.Version}] = struct{}{}
			}
		case Failed:
			s.Failed++
		case Unknown:
			s.Unknown++
		}
	}
	s.Changed = len(changes)
	s.Unchanged = s.Acknowledged - s.Changed
	return s
}
