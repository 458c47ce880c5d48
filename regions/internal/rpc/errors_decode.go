package rpc

import (
	"cmp"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// ErrPeerTimeout means that a peer ran out of time, and has certainly not applied the write.
var ErrPeerTimeout = errors.New("the peer ran out of time, and changed nothing")

// These errors stand for failures that a peer has reported. They carry no cause: the cause is only in the peer's
// log.
var (
	errPeerFailed      = &NothingChangedError{errors.New("the peer failed, and changed nothing")}
	errPeerUnavailable = errors.New("the peer's database is unavailable")
	errPeerUnknown     = fmt.Errorf("%w: reported by the peer, which logs the cause", storage.ErrOutcomeUnknown)
)

// FromPeer is the inverse of ToConnect: it turns a peer's error reply back into a domain error. It recognizes the
// error by its protobuf detail. A reply without a known detail, such as a panic's, becomes storage.ErrOutcomeUnknown.
func FromPeer(public *connect.Error) error {
	return FromItemError(ToItemError(public))
}

// FromItemError is FromPeer for one item of a batch.
func FromItemError(item *likewisev1.ItemError) error {
	var code connect.Code
	if err := code.UnmarshalText([]byte(item.GetCode())); err != nil {
		code = connect.CodeUnknown // a code from a newer release
	}

	for _, encoded := range item.GetDetails() {
		if detail, err := encoded.UnmarshalNew(); err == nil { // fails for a type from a newer release
			if decoded := decodeDetail(code, item.GetMessage(), detail); decoded != nil {
				return decoded
			}
		}
	}

	return fmt.Errorf("%w: the peer replied with the code %s", storage.ErrOutcomeUnknown, code)
}

// decodeDetail returns the domain error for one error detail from a peer. It returns nil if it does not
// recognize the detail in combination with the code.
//
// Several rows of errorTable can share a code and a type of detail. The message then selects the row.
// If another release has changed the message, the first of these rows applies.
func decodeDetail(code connect.Code, message string, detail proto.Message) error {
	var first error
	for _, row := range errorTable {
		if row.problem.Code != code || row.decode == nil {
			continue
		}

		decoded := row.decode(detail)
		if decoded != nil && row.message == message {
			return decoded
		}
		first = cmp.Or(first, decoded)
	}

	switch detail.(type) { // these two details can come with any code
	case *likewisev1.OutcomeUnknown:
		return errPeerUnknown
	case *likewisev1.NothingChanged:
		if code == connect.CodeDeadlineExceeded {
			return ErrPeerTimeout
		}
		return errPeerFailed
	default:
		return first
	}
}
