package workload

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// Dial returns a client for the node at addr, a host:port. The client asks for uncompressed
// replies, because compression costs more than it saves on loopback.
func Dial(client connect.HTTPClient, addr string) likewisev1connect.ReactionServiceClient {
	return likewisev1connect.NewReactionServiceClient(client, "http://"+addr, connect.WithAcceptCompression("gzip", nil, nil))
}

// Send sends a Set or Get once, and returns op with its times, outcome, result and error.
// The times are relative to began. ctx must carry the user's token; see verify.WithToken.
func Send(ctx context.Context, node likewisev1connect.ReactionServiceClient, began time.Time, op Op) Op {
	op.Call = time.Since(began)
	op.Attempts = 1
	attempt(ctx, node, &op)
	op.Return = time.Since(began)
	return op
}

// attempt sends op once and sets its Outcome, Result and Err. It returns the reply to a successful Set, or nil.
func attempt(ctx context.Context, node likewisev1connect.ReactionServiceClient, op *Op) *likewisev1.SetReactionResponse {
	if op.Kind == Get {
		reply, err := node.GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: string(op.Key.Video)})
		op.Outcome = OK
		op.Result = resultOf(reply)
		op.Err = err
		if err != nil {
			op.Outcome = Failed // a read has no effect, so its outcome is never unknown
		}
		return nil
	}

	ctx, outcomeOf := traceWrite(ctx)
	reply, err := node.SetReaction(ctx, &likewisev1.SetReactionRequest{
		VideoId:         string(op.Key.Video),
		Reaction:        reactionToProto(op.Desired),
		IdempotencyKey:  op.IdempotencyKey,
		ExpectedVersion: op.Expected,
	})

	op.Outcome = outcomeOf(err)
	op.Result = resultOf(reply)
	op.Err = err
	op.Result.Previous = reactionFromProto(reply.GetPreviousReaction())
	op.Result.Changed = reply.GetChanged()
	if current := ErrorDetail[*likewisev1.VersionMismatch](err); current != nil {
		op.Result = resultOf(current)
	}

	return reply
}

// traceWrite returns a context with which to send one write, and a function that converts the write's error to an
// [Outcome]. The context records whether the HTTP client obtained a connection. Without a connection the write cannot
// have reached a node, so the outcome is then Failed even if [OutcomeOf] says Unknown.
func traceWrite(ctx context.Context) (context.Context, func(error) Outcome) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	return httptrace.WithClientTrace(ctx, trace), func(err error) Outcome {
		if outcome := OutcomeOf(err); outcome != Unknown || connected.Load() {
			return outcome
		}
		return Failed
	}
}

// OutcomeOf classifies the error of one write. The outcome is Unknown unless the error proves that the write had no effect.
func OutcomeOf(err error) Outcome {
	switch code := connect.CodeOf(err); {
	case err == nil:
		return OK
	case !connect.IsWireError(err):
		if netErr, ok := errors.AsType[*net.OpError](err); ok && netErr.Op == "dial" {
			return Failed
		}
		return Unknown
	case ErrorDetail[*likewisev1.VersionMismatch](err) != nil:
		return VersionMismatch
	case ErrorDetail[*likewisev1.IdempotencyKeyReused](err) != nil:
		return KeyReused
	case ErrorDetail[*likewisev1.VideoNotActive](err) != nil:
		return VideoDisabled
	case !retryable(err), code == connect.CodeResourceExhausted, ErrorDetail[*likewisev1.NothingChanged](err) != nil:
		return Failed
	case code == connect.CodeUnavailable && ErrorDetail[*likewisev1.RetryAfter](err) != nil &&
		ErrorDetail[*likewisev1.OutcomeUnknown](err) == nil:
		return Failed
	default:
		return Unknown
	}
}

// retryable reports whether a request failed with an error that a second attempt may avoid.
func retryable(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeInvalidArgument, connect.CodeUnauthenticated, connect.CodePermissionDenied,
		connect.CodeFailedPrecondition, connect.CodeAlreadyExists, connect.CodeNotFound,
		connect.CodeOutOfRange, connect.CodeUnimplemented:
		return !connect.IsWireError(err) || ErrorDetail[*likewisev1.NothingChanged](err) != nil
	default:
		return err != nil
	}
}

// ErrorDetail returns the first error detail of type T that the server sent with err, or nil.
func ErrorDetail[T any](err error) (none T) {
	if connectErr, ok := errors.AsType[*connect.Error](err); ok {
		for _, d := range connectErr.Details() {
			message, _ := d.Value() // nil for a type that this client does not know
			if typed, ok := message.(T); ok {
				return typed
			}
		}
	}
	return none
}

// reactionMessage is any API message that holds a reaction and its version.
type reactionMessage interface {
	GetReaction() likewisev1.Reaction
	GetVersion() int64
}

func resultOf(m reactionMessage) Result {
	return Result{Reaction: reactionFromProto(m.GetReaction()), Version: m.GetVersion()}
}

func reactionFromProto(r likewisev1.Reaction) storage.Reaction {
	switch r {
	case likewisev1.Reaction_LIKE:
		return storage.Like
	case likewisev1.Reaction_DISLIKE:
		return storage.Dislike
	default:
		return storage.None
	}
}

func reactionToProto(r storage.Reaction) likewisev1.Reaction {
	return likewisev1.Reaction(likewisev1.Reaction_value[r.String()])
}
