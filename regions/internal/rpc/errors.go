package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

var (
	// ErrDraining means that a peer rejected a call without executing it, because the peer is shutting down.
	ErrDraining = errors.New("this node is draining")
	// ErrPanic means that the code that served a call panicked.
	ErrPanic = errors.New("panicked")
)

// InvalidError rejects a request for a reason that the rules in the .proto files cannot express. Field and
// Message are sent to the client, and must not contain text copied from the request.
type InvalidError struct{ Field, Message string }

func (e *InvalidError) Error() string { return e.Field + " " + e.Message }

// NothingChangedError wraps the error of a write that was certainly not applied.
type NothingChangedError struct{ Cause error }

func (e *NothingChangedError) Error() string { return e.Cause.Error() }
func (e *NothingChangedError) Unwrap() error { return e.Cause }

// StaleMapError means that a peer rejected a call without executing it, because the calling node's topology (its
// map of the cluster) is outdated. Epoch is the version of the peer's topology.
type StaleMapError struct{ Epoch int64 }

func (e *StaleMapError) Error() string {
	return fmt.Sprintf("stale map: the topology's epoch is %d", e.Epoch)
}

// Problem classifies a public error for all protocols. RPC clients get the Code. REST clients
// also get an RFC 9457 problem with the HTTP Status, the Title, and a type that ends with the Slug.
type Problem struct {
	Code   connect.Code
	Status int
	Slug   string
	Title  string
}

// problemError is the cause inside every public error. It remembers the Problem for ProblemOf.
type problemError struct {
	problem Problem
	message string
}

func (e *problemError) Error() string { return e.message }

// NewError returns a public error. It also sets the headers that HTTP clients expect with the
// code and the details: WWW-Authenticate, Retry-After and ETag.
func NewError(problem Problem, message string, details ...proto.Message) *connect.Error {
	public := connect.NewError(problem.Code, &problemError{problem, message})
	if problem.Code == connect.CodeUnauthenticated {
		public.Meta().Set("WWW-Authenticate", "Bearer")
	}

	for _, detail := range details {
		if encoded, err := connect.NewErrorDetail(detail); err == nil { // fails only for invalid UTF-8
			public.AddDetail(encoded)
		}

		switch detail := detail.(type) {
		case *likewisev1.RetryAfter:
			public.Meta().Set("Retry-After", strconv.Itoa(int(math.Ceil(detail.GetDelay().AsDuration().Seconds()))))
		case *likewisev1.VersionMismatch:
			public.Meta().Set("ETag", ETag(detail.GetVersion()))
		}
	}
	return public
}

// ProblemOf returns the Problem of an error from NewError or ToConnect. For any other error it returns ProblemInternal.
func ProblemOf(public *connect.Error) Problem {
	if cause, ok := errors.AsType[*problemError](public); ok {
		return cause.problem
	}
	return ProblemInternal
}

// ToConnect returns the public error for err, from the first row of errorTable that matches. It
// returns an error from NewError unchanged. Any other error becomes an internal error, whose
// message reveals nothing of err.
func ToConnect(err error) *connect.Error {
	for _, row := range errorTable {
		details, matched := row.encode(err)
		if matched == nil {
			continue
		}

		if _, unchanged := errors.AsType[*NothingChangedError](err); unchanged && len(details) == 0 {
			details = []proto.Message{&likewisev1.NothingChanged{}}
		}
		return NewError(row.problem, cmp.Or(row.message, matched.Error()), details...)
	}

	if public, ok := errors.AsType[*connect.Error](err); ok {
		if _, own := public.Unwrap().(*problemError); own { //nolint:errorlint // only an error that NewError built itself is public
			return public
		}
	}

	return NewError(ProblemInternal, "internal error; a write may or may not have been applied")
}

// publicError is like ToConnect, but uses connect.CodeCanceled for every error once ctx is canceled. The error
// still says whether a write may have been applied. A client can read it: an HTTP/1.1 client that closes only the
// sending side of its connection cancels ctx, but still receives the reply.
func publicError(ctx context.Context, err error) *connect.Error {
	if !errors.Is(ctx.Err(), context.Canceled) {
		return ToConnect(err)
	}

	if errors.Is(err, storage.ErrOutcomeUnknown) {
		problem := problemOutcomeUnknown
		problem.Code = connect.CodeCanceled
		return NewError(problem, "the caller went away, outcome unknown; repeat with an idempotency key", &likewisev1.OutcomeUnknown{})
	}

	if _, unchanged := errors.AsType[*NothingChangedError](err); unchanged {
		return ToConnect(&NothingChangedError{context.Canceled})
	}
	return ToConnect(context.Canceled)
}
