package peer

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// outcome classifies one attempt at a write by its error. It tells whether the node may have applied the
// write.
type outcome uint8

const (
	served     outcome = iota
	rejected           // not applied; the error is meant for the client
	notApplied         // not applied; another node may serve the write
	unknown            // possibly applied
)

// label returns the outcome's value for the label "outcome" of likewise_regions_forwarded_total.
func (o outcome) label() string {
	return [...]string{served: "served", rejected: "refused", notApplied: "elsewhere", unknown: "unknown"}[o]
}

func classify(err error) outcome {
	if err == nil {
		return served
	}
	if errors.Is(err, storage.ErrOutcomeUnknown) {
		return unknown
	}

	_, staleMap := errors.AsType[*rpc.StaleMapError](err)
	if staleMap || isUnanswered(err) || errors.Is(err, rpc.ErrDraining) || errors.Is(err, rpc.ErrPeerTimeout) ||
		errors.Is(err, storage.ErrClosing) || errors.Is(err, storage.ErrStaleMap) {
		return notApplied
	}

	return rejected // includes overload, which a retry at another node would spread
}

// unansweredError means that a peer has not reported how an attempt ended. Create it with notSent or replyLost.
type unansweredError struct {
	node  string
	cause error
}

func (e *unansweredError) Error() string {
	return fmt.Sprintf("no answer from node %q: %v", e.node, e.cause)
}
func (e *unansweredError) Unwrap() error { return e.cause }

func isUnanswered(err error) bool {
	_, ok := errors.AsType[*unansweredError](err)
	return ok
}

// notSent returns the error for an attempt of which no byte has reached the peer.
func notSent(node routing.Node, cause error) error {
	return fmt.Errorf("not sent: %w", &unansweredError{node.Name, cause})
}

// replyLost returns the error for an attempt that may have reached the peer, and got no reply.
func replyLost(node routing.Node, cause error) error {
	return fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, &unansweredError{node.Name, cause})
}

// badReply returns an "outcome unknown" error for a write. Use it if the peer replied, but the write's answer is
// missing or cannot be decoded.
func badReply(node routing.Node, cause error) error {
	return fmt.Errorf("%w: node %q: %w", storage.ErrOutcomeUnknown, node.Name, cause)
}

// callError converts the error of a call to a peer into an error that says whether the peer may have applied the
// call. [sent] is true if the request got a connection, and so may have reached the peer.
func callError(node routing.Node, err error, sent bool) error {
	switch reply := errorReply(err); {
	case reply != nil:
		return fmt.Errorf("node %q: %w", node.Name, rpc.FromPeer(reply))
	case sent:
		return replyLost(node, err)
	default:
		return notSent(node, err)
	}
}

// errorReply returns the error that the peer has sent, or nil if err arose at this node.
func errorReply(err error) *connect.Error {
	if reply, ok := errors.AsType[*connect.Error](err); ok && connect.IsWireError(reply) {
		return reply
	}
	return nil
}

var errNoNode = errors.New("no node accepted the call")

// noNodeError returns the error for a call that no node has served. lastErr is the error of the last attempt.
func noNodeError(ctx context.Context, lastErr error) error {
	if _, unavailable := errors.AsType[*storage.UnavailableError](lastErr); unavailable {
		return lastErr
	}
	if ctx.Err() != nil {
		return fmt.Errorf("no node accepted the call in time: %w", context.Cause(ctx))
	}
	return &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: errors.Join(errNoNode, lastErr)}
}
