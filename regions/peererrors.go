package regions

import (
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// errPeerUnavailable is the cause of an UnavailableError that a peer answered:
// its own log has the rest.
var errPeerUnavailable = errors.New("the node that was asked cannot reach the database")

// fromPeer turns an answer of another node back into the domain error that its
// toConnect was given. Only typed details are believed. What carries none, such
// as a panic over there, says nothing of whether the call had an effect.
func fromPeer(answer *connect.Error) error {
	details := answer.Details()
	return fromDetails(answer.Code(), len(details), func(i int) (proto.Message, error) { return details[i].Value() })
}

// fromItem is fromPeer for what one item of a call was answered.
func fromItem(answer *likewisev1.ItemError) error {
	var code connect.Code
	if code.UnmarshalText([]byte(answer.GetCode())) != nil {
		code = connect.CodeUnknown // of a newer version
	}
	details := answer.GetDetails()
	return fromDetails(code, len(details), func(i int) (proto.Message, error) { return details[i].UnmarshalNew() })
}

func fromDetails(code connect.Code, n int, detail func(int) (proto.Message, error)) error {
	for i := range n {
		message, err := detail(i)
		if err != nil {
			continue // of a newer version
		}
		if known := fromDetail(code, message); known != nil {
			return known
		}
	}
	return fmt.Errorf("%w: another node answered %s", storage.ErrOutcomeUnknown, code)
}

func fromDetail(code connect.Code, detail proto.Message) error {
	switch detail := detail.(type) {
	case *likewisev1.VersionMismatch:
		return fromMismatch(detail)
	case *likewisev1.VideoNotActive:
		return fromNotActive(code, detail)
	case *likewisev1.IdempotencyKeyReused:
		return &storage.KeyReusedError{Key: detail.GetIdempotencyKey()}
	case *likewisev1.LimitExceeded:
		return &storage.LimitError{Limit: storage.Limit(detail.GetLimit()), RetryAfter: detail.GetRetryAfter().AsDuration()}
	case *likewisev1.RetryAfter:
		return fromRetryAfter(code, detail.GetDelay().AsDuration())
	case *peerv1.Leaving:
		return errLeaving
	case *likewisev1.NothingChanged:
		return fromNothingApplied(code)
	case *peerv1.StaleMap:
		return &staleMapError{Epoch: detail.GetTopologyEpoch()}
	case *likewisev1.OutcomeUnknown:
		return errPeerUnknown
	default:
		return nil
	}
}

var (
	errPeerFailed  = &nothingAppliedError{errors.New("the node that was asked failed, and changed nothing")}
	errPeerUnknown = fmt.Errorf("%w: the other node reports it, and logs the cause", storage.ErrOutcomeUnknown)
	errPeerLate    = errors.New("the node that was asked had no time for it, and changed nothing")
)

func fromNothingApplied(code connect.Code) error {
	if code == connect.CodeDeadlineExceeded {
		return errPeerLate
	}
	return errPeerFailed
}

func fromRetryAfter(code connect.Code, after time.Duration) error {
	switch code {
	case connect.CodeResourceExhausted:
		return &storage.OverloadedError{RetryAfter: after}
	case connect.CodeUnavailable:
		return &storage.UnavailableError{RetryAfter: after, Cause: errPeerUnavailable}
	default:
		return nil
	}
}

// fromMismatch is nil for a reaction that this version does not know.
func fromMismatch(detail *likewisev1.VersionMismatch) error {
	reaction, err := reactionFromProto(detail.GetReaction())
	if err == nil {
		return &storage.VersionMismatchError{Current: storage.State{Reaction: reaction, Version: detail.GetVersion()}}
	}
	return nil
}

// fromNotActive tells the refusal of a write from the answer to a read.
func fromNotActive(code connect.Code, detail *likewisev1.VideoNotActive) error {
	if code == connect.CodeNotFound {
		return &storage.VideoDeletedError{}
	}
	return &storage.VideoStateError{State: refusingStateFromPeer(detail.GetState())}
}
