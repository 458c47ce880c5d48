package rpc

import (
	"errors"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// errorCodec converts between one domain error and the details of its public error.
// Build it with withDetail, sentinel or aboutCall.
type errorCodec struct {
	// encode finds the domain error in the chain of err, and returns it with its details.
	// It returns nil if the chain does not hold the domain error.
	encode func(err error) (details []proto.Message, matched error)
	// decode returns the domain error for a detail from a peer, or nil for a detail of another type.
	decode func(detail proto.Message) error
}

// withDetail returns the codec for errors of type E, which are sent as an error detail of type D. If D has a
// field retry_after, the codec also sends that delay as a second detail, of type RetryAfter.
func withDetail[E error, D proto.Message](encode func(E) D, decode func(D) error) errorCodec {
	return errorCodec{
		encode: func(err error) ([]proto.Message, error) {
			matched, ok := errors.AsType[E](err)
			if !ok {
				return nil, nil
			}

			details := []proto.Message{encode(matched)}
			if d, ok := details[0].(interface{ GetRetryAfter() *durationpb.Duration }); ok {
				details = append(details, retryAfter(d.GetRetryAfter().AsDuration()))
			}
			return details, matched
		},
		decode: func(detail proto.Message) error {
			if d, ok := detail.(D); ok {
				return decode(d)
			}
			return nil
		},
	}
}

// sentinel returns the codec for a sentinel error, such as ErrDraining. The codec encodes target as the protobuf
// message detail, and decodes that message back to target.
func sentinel(target error, detail proto.Message) errorCodec {
	return sentinelAs(target, target, detail)
}

// sentinelAs is like [sentinel], but decoding the detail from a peer returns the parameter decoded instead
// of target. The error decoded must wrap target.
func sentinelAs(target, decoded error, detail proto.Message) errorCodec {
	match := is(target)
	details := []proto.Message{detail}

	return errorCodec{
		encode: func(err error) ([]proto.Message, error) { return details, match(err) },
		decode: func(received proto.Message) error {
			if proto.MessageName(received) == proto.MessageName(detail) {
				return decoded
			}
			return nil
		},
	}
}

// aboutCall returns an encode-only codec for an error such as an invalid request or a timeout. match finds that
// error in a chain of wrapped errors. There is no decoder, because such an error from a peer describes the call
// between the two nodes, and must not reach the client.
func aboutCall(match func(error) error) errorCodec {
	return errorCodec{encode: func(err error) ([]proto.Message, error) { return nil, match(err) }}
}

// onlyIf restricts a codec to the errors for which condition is true.
func (c errorCodec) onlyIf(condition func(error) bool) errorCodec {
	encode := c.encode
	c.encode = func(err error) ([]proto.Message, error) {
		if !condition(err) {
			return nil, nil
		}
		return encode(err)
	}
	return c
}

// asType returns the first error of type E in the chain of err, or nil.
func asType[E error](err error) error {
	if matched, ok := errors.AsType[E](err); ok {
		return matched
	}
	return nil
}

// is returns a function that returns target if its argument wraps target, and nil otherwise.
func is(target error) func(error) error {
	return func(err error) error {
		if errors.Is(err, target) {
			return target
		}
		return nil
	}
}
