package workload

import (
	"cmp"
	"fmt"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// Key identifies one user's reaction to one video.
type Key struct {
	Video storage.VideoID
	User  storage.UserID
}

func (k Key) String() string { return fmt.Sprintf("(%s, %s)", k.Video, k.User) }

// Compare orders keys by video, then by user.
func (k Key) Compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Video, other.Video), cmp.Compare(k.User, other.User))
}

// Kind is the API method that an operation calls.
type Kind uint8

// The kinds of operation.
const (
	Set Kind = iota // SetReaction
	Get             // GetReaction, a strongly consistent read
)

func (k Kind) String() string { return [...]string{"Set", "Get"}[k] }

// Outcome tells whether an operation took effect, as far as the client knows after the last attempt.
type Outcome uint8

const (
	// OK means that the service acknowledged the operation.
	OK Outcome = iota
	// Failed means that the operation ended with an error and had no effect.
	Failed
	// Unknown means that the client cannot tell whether the write took effect. The write might have been applied
	// already, might be applied later, or might never be applied. It is applied at most once.
	Unknown
	// VersionMismatch means that the service rejected the Set, because its expected version was not current.
	VersionMismatch
	// KeyReused means that the service rejected the Set, because a different request had used its idempotency key.
	KeyReused
	// VideoDisabled means that the service rejected the Set, because the video was disabled or deleted.
	VideoDisabled
)

func (o Outcome) String() string {
	return [...]string{"ok", "failed", "unknown", "version mismatch", "idempotency key reused", "video disabled"}[o]
}

// Served reports whether the service processed the operation: the service acknowledged or rejected it.
func (o Outcome) Served() bool { return o != Failed && o != Unknown }

// Op is one Set or Get as its client saw it, including all retries.
type Op struct {
	Kind   Kind
	Key    Key
	Client int
	Region string // the region that the client sent the operation to
	Node   string // the node that received the last attempt, such as "eu-1"

	// Call and Return are the times since the history began. The operation takes effect between the two.
	// If the outcome is Unknown, the operation may also take effect after Return.
	Call, Return time.Duration

	// Desired, Expected and IdempotencyKey are the arguments of a Set.
	Desired        storage.Reaction
	Expected       *int64
	IdempotencyKey string

	Attempts int
	Outcome  Outcome
	Result   Result // valid only if HasResult returns true
	Err      error  // the error of the last attempt
}

// Result is the service's reply to an operation. Only an acknowledged Set has Previous and Changed.
type Result struct {
	Previous storage.Reaction
	Reaction storage.Reaction
	Version  int64
	Changed  bool
}

// HasResult reports whether the reply contained the key's reaction and version.
func (o Op) HasResult() bool { return o.Outcome == OK || o.Outcome == VersionMismatch }

// String formats the request and its outcome as one line.
func (o Op) String() string {
	end := o.Return.String()
	if o.Outcome == Unknown {
		end = "?"
	}

	request := o.Kind.String()
	if o.Kind == Set {
		request += " " + o.Desired.String()
	}
	if o.Expected != nil {
		request += fmt.Sprintf(" if version %d", *o.Expected)
	}
	if o.IdempotencyKey != "" {
		request += fmt.Sprintf(" with idempotency key %q", o.IdempotencyKey)
	}

	return fmt.Sprintf("client %d, %s to %s: %s → %s", o.Client, o.Call, end, request, o.reply())
}

func (o Op) reply() string {
	state := o.Result.state()
	switch {
	case o.Outcome == VersionMismatch:
		return "version mismatch, found " + state
	case o.Outcome != OK:
		return o.Outcome.String()
	case o.Kind == Get:
		return state
	case o.Result.Changed:
		return fmt.Sprintf("%s, was %s", state, o.Result.Previous)
	default:
		return state + ", unchanged"
	}
}

func (r Result) state() string { return fmt.Sprintf("%s at version %d", r.Reaction, r.Version) }

// AckedWrite is an acknowledged Set and the consistency token in its reply.
type AckedWrite struct {
	Key          Key
	Reaction     storage.Reaction
	Call, Return time.Duration
	Token        string
}

// CountRead is one attempt to read one video's counts. A batch request yields a CountRead for each video.
type CountRead struct {
	Video        storage.VideoID
	Client       int
	Region, Node string
	Call, Return time.Duration

	MaxStaleness time.Duration // zero if the request set no maximum
	TokenOf      *AckedWrite   // the write whose consistency token the request carried, or nil
	InSetReply   bool          // the counts came in the reply to a Set, and not from a request for counts
	Includes     *AckedWrite   // with InSetReply: the Set, if the reply claimed that the counts include it

	Outcome Outcome // OK or Failed
	Shown   storage.Tally
	// AsOf is the time at which the counts were current, measured from the history's start. It comes from the
	// database's clock, so compare it with Call and Return only if the database runs on this machine.
	AsOf    time.Duration
	Source  likewisev1.CountSource
	Err     error
	Retried bool // the attempt failed, and the client then tried another node
}

func (r CountRead) String() string {
	return fmt.Sprintf("%s returned %d likes, %d dislikes as of %s to client %d at %s",
		r.Node, r.Shown.Likes, r.Shown.Dislikes, r.AsOf, r.Client, r.Return)
}

// MustSucceed reports whether a node is required to answer this read, even during a fault. A node is allowed to refuse
// only a read with a maximum staleness, a read with a consistency token, or a read of a deleted video.
func (r CountRead) MustSucceed() bool {
	return r.MaxStaleness == 0 && r.TokenOf == nil && connect.CodeOf(r.Err) != connect.CodeNotFound
}

// StateChange is one call of the admin API that enables or disables a video.
type StateChange struct {
	Video        storage.VideoID
	Active       bool // true enables the video, false disables it
	Call, Return time.Duration
	// Outcome is OK, Failed or Unknown. If it is Unknown, the state change might still take effect at any later time.
	Outcome Outcome
}
