package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"likewise/regions/internal/rpc"
)

// withStrictCodecs replaces Connect's codecs by codecs that reject unknown fields.
func withStrictCodecs() connect.HandlerOption {
	return connect.WithHandlerOptions(
		connect.WithCodec(&codec{"proto", proto.MarshalOptions{}.MarshalAppend, decodeProto}),
		connect.WithCodec(&codec{"json", appendJSON, decodeJSON}),
		connect.WithCodec(&codec{"json; charset=utf-8", appendJSON, decodeJSON}),
	)
}

// codec implements connect.Codec.
type codec struct {
	name   string
	encode func([]byte, proto.Message) ([]byte, error)
	decode func([]byte, proto.Message) *decodeError
}

var errNotProto = errors.New("not a protobuf message")

// Name returns the part of the content type that selects this codec, such as "json" in application/json.
func (c *codec) Name() string { return c.name }

// Marshal encodes message.
func (c *codec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend encodes message into a buffer that Connect reuses.
func (c *codec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	msg, ok := message.(proto.Message)
	if !ok {
		return nil, errNotProto
	}
	if cap(dst) > 2*replyBufferBytes {
		dst = nil // a small reply to a slow client must not hold the buffer of an earlier, large reply
	}
	return c.encode(dst, msg)
}

// Unmarshal decodes data into message. It does not return a decoding error, because Connect would reword the error and
// skip the interceptors. Instead it stores the error inside message, and the interceptor RejectUndecodable fails the
// call.
func (c *codec) Unmarshal(data []byte, message any) error {
	msg, ok := message.(proto.Message)
	if !ok {
		return errNotProto
	}

	if err := c.decode(data, msg); err != nil {
		// The message carries the error to RejectUndecodable, in an unknown protobuf field.
		// A client cannot forge that field, because c.decode rejects unknown fields.
		tag := protowire.AppendTag(nil, protowire.MaxValidNumber, protowire.BytesType)
		proto.Reset(msg)
		msg.ProtoReflect().SetUnknown(protowire.AppendString(tag, err.message+"\x00"+err.field))
	}
	return nil
}

// RejectUndecodable is the interceptor that fails a call whose request could not be decoded.
// It must run before every interceptor that reads the request.
func RejectUndecodable(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
	stored := call.Request.ProtoReflect().GetUnknown() // see codec.Unmarshal
	if len(stored) == 0 {
		return next(ctx, call)
	}

	text, _ := protowire.ConsumeString(stored[protowire.SizeTag(protowire.MaxValidNumber):])
	message, field, _ := strings.Cut(text, "\x00")
	return (&decodeError{field: field, message: message}).toConnect()
}

// decodeError describes why a request cannot be decoded.
type decodeError struct {
	field   string // the JSON name; empty if the error is about the whole request
	message string // continues the sentence `the field "name"`, if there is a field
}

func requestError(format string, args ...any) *decodeError {
	return &decodeError{message: fmt.Sprintf(format, args...)}
}

func fieldError(field protoreflect.FieldDescriptor, message string) *decodeError {
	return &decodeError{field: field.JSONName(), message: message}
}

// toConnect converts e into the error that is sent to the client. An error about one field gets a validate.Violations
// detail, so clients can handle it like a field that failed validation.
func (e *decodeError) toConnect() *connect.Error {
	if e.field == "" {
		return rpc.NewError(rpc.ProblemInvalid, e.message)
	}

	detail := &validate.Violations{Violations: []*validate.Violation{{
		Field:   &validate.FieldPath{Elements: []*validate.FieldPathElement{{FieldName: new(e.field)}}},
		RuleId:  new("readable"),
		Message: new(e.message),
	}}}
	return rpc.NewError(rpc.ProblemInvalid, fmt.Sprintf("the field %q %s", e.field, e.message), detail)
}

// maxQuotes limits the number of quotation marks in a JSON request. The count is a cheap way to reject a huge list of
// strings before decoding it. The longest valid list, 100 video ids, has 200 quotation marks. Escaped quotation
// marks do not count, because an id may contain them.
const maxQuotes = 1000

func decodeJSON(data []byte, msg proto.Message) *decodeError {
	if len(data) > MaxBodyBytes {
		return &decodeError{message: tooLargeMessage}
	}

	quotes := bytes.Count(data, []byte(`"`)) - bytes.Count(data, []byte(`\"`))
	if quotes > maxQuotes || protojson.Unmarshal(data, msg) != nil {
		return explainJSON(data, msg.ProtoReflect().Descriptor())
	}

	return rejectEnumNumbers(data, msg.ProtoReflect().Descriptor())
}

// rejectEnumNumbers requires enum values by name, although protojson also accepts numbers.
// A client might send 1 for a like, but 1 is NONE and removes the like.
func rejectEnumNumbers(data []byte, desc protoreflect.MessageDescriptor) *decodeError {
	if bytes.Count(data, []byte(`:`)) == bytes.Count(data, []byte(`:"`)) {
		return nil // every value is a string, so data need not be parsed again
	}

	var members map[string]json.RawMessage
	for i := range desc.Fields().Len() {
		field := desc.Fields().Get(i)
		if field.Kind() != protoreflect.EnumKind {
			continue
		}

		if members == nil {
			_ = json.Unmarshal(data, &members) // protojson has accepted data
		}
		for _, name := range []string{field.JSONName(), string(field.Name())} {
			if raw := members[name]; len(raw) > 0 && raw[0] != '"' && string(raw) != "null" {
				return checkValue(raw, field)
			}
		}
	}
	return nil
}

// maxProtoFields is the counterpart of maxQuotes for protobuf. A few bytes of gzip can decode to 8,000 empty ids,
// and Connect holds the decoded message until the client ends the body.
const maxProtoFields = 500

// countFields counts the fields of an encoded message. It returns false if the message is malformed or has a group.
// No request has groups, and protobuf skips nested groups by recursion, which can take megabytes of stack.
func countFields(data []byte, desc protoreflect.MessageDescriptor) (fields int, ok bool) {
	for ; len(data) > 0; fields++ {
		number, kind, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 || kind == protowire.StartGroupType {
			return fields, false
		}
		data = data[tagSize:]

		if field := desc.Fields().ByNumber(number); field != nil && field.Message() != nil && kind == protowire.BytesType {
			nested, _ := protowire.ConsumeBytes(data)
			if _, ok := countFields(nested, field.Message()); !ok {
				return fields, false
			}
		}

		size := protowire.ConsumeFieldValue(number, kind, data)
		if size < 0 {
			return fields, false
		}
		data = data[size:]
	}
	return fields, true
}

func decodeProto(data []byte, msg proto.Message) *decodeError {
	if len(data) > MaxBodyBytes {
		return &decodeError{message: tooLargeMessage}
	}
	desc := msg.ProtoReflect().Descriptor()
	fields, wellFormed := countFields(data, desc)
	if fields > maxProtoFields {
		return requestError("the message has more than %d values: send at most %d ids", maxProtoFields, rpc.MaxBatch)
	}
	if !wellFormed || proto.Unmarshal(data, msg) != nil {
		return requestError("the message is not a valid %s in protobuf's wire format: encode it with this service's .proto file", desc.Name())
	}
	return rejectUnknownFields(msg.ProtoReflect())
}

// rejectUnknownFields checks msg and its nested messages. It skips lists and maps, because
// no request has a list or map of messages.
func rejectUnknownFields(msg protoreflect.Message) *decodeError {
	desc := msg.Descriptor()
	if unknown := msg.GetUnknown(); len(unknown) > 0 {
		number, _, _ := protowire.ConsumeTag(unknown)
		if field := desc.Fields().ByNumber(number); field != nil {
			return requestError("the field %s (number %d) of %s has the wrong wire type: encode it with this service's .proto file",
				field.Name(), number, desc.Name())
		}
		return requestError("%s has no field number %d on this server: leave the field out", desc.Name(), number)
	}

	for i := range desc.Fields().Len() {
		field := desc.Fields().Get(i)
		if field.Message() == nil || field.IsList() || field.IsMap() || !msg.Has(field) {
			continue
		}
		if err := rejectUnknownFields(msg.Get(field).Message()); err != nil {
			return err
		}
	}
	return nil
}
