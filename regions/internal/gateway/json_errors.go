package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"likewise/regions/internal/rpc"
)

// maxBrackets limits the nesting that explainJSON parses, because encoding/json allocates memory for each level.
const maxBrackets = 500

// explainJSON finds out why protojson rejected data. It parses data again, because
// protojson's errors are unstable text and do not identify the field.
func explainJSON(data []byte, desc protoreflect.MessageDescriptor) *decodeError {
	if len(bytes.TrimSpace(data)) == 0 {
		return requestError("the body is empty: send a JSON object with %s", fieldList(desc))
	}
	if offset := invalidUTF8Offset(data); offset >= 0 {
		return requestError("the body is not UTF-8 at byte %d: send JSON in UTF-8", offset)
	}

	if bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")) > maxBrackets {
		return requestError("the body is not a valid %s: see /openapi.yaml", desc.Name())
	}

	var object json.RawMessage
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, &object)); ok {
		return requestError("the body is invalid JSON at byte %d: send a JSON object", syntax.Offset)
	}

	if err := checkObject(object, desc); err != nil {
		return err
	}
	return requestError("the body is not a valid %s: see /openapi.yaml", desc.Name())
}

// invalidUTF8Offset returns the offset of the first invalid byte, or -1.
func invalidUTF8Offset(data []byte) int {
	if utf8.Valid(data) {
		return -1
	}

	for offset := 0; ; {
		r, size := utf8.DecodeRune(data[offset:])
		if r == utf8.RuneError && size == 1 {
			return offset
		}
		offset += size
	}
}

// checkObject returns the first error in raw, which must be well-formed JSON.
func checkObject(raw json.RawMessage, desc protoreflect.MessageDescriptor) *decodeError {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if first, _ := dec.Token(); first != json.Delim('{') {
		return requestError("the body is not a JSON object: send an object with %s", fieldList(desc))
	}

	seen := make(map[protoreflect.Name]bool)
	for dec.More() {
		key, _ := dec.Token()
		name, _ := key.(string)
		var value json.RawMessage
		_ = dec.Decode(&value)

		field := fieldByName(desc, name)
		switch {
		case field == nil:
			return &decodeError{field: truncate(name), message: "is unknown: the request accepts " + fieldList(desc)}
		case seen[field.Name()]:
			return fieldError(field, "appears twice: send it once")
		}
		seen[field.Name()] = true

		if err := checkField(value, field); err != nil {
			return err
		}
	}
	return nil
}

func checkField(raw json.RawMessage, field protoreflect.FieldDescriptor) *decodeError {
	if string(raw) == "null" {
		return nil // null means that the field is absent
	}
	if !field.IsList() {
		return checkValue(raw, field)
	}

	dec := json.NewDecoder(bytes.NewReader(raw))
	if first, _ := dec.Token(); first != json.Delim('[') {
		return fieldError(field, "must be a JSON array")
	}

	var items []json.RawMessage
	for dec.More() {
		if len(items) == rpc.MaxBatch { // stopping here keeps a long list cheap to reject
			return tooManyIDs(field)
		}

		var item json.RawMessage
		_ = dec.Decode(&item) // raw is well-formed
		items = append(items, item)
	}

	for i, item := range items {
		if err := checkValue(item, field); err != nil {
			err.field += fmt.Sprintf("[%d]", i)
			return err
		}
	}
	return nil
}

func tooManyIDs(field protoreflect.FieldDescriptor) *decodeError {
	return fieldError(field, fmt.Sprintf("must hold 1 to %d ids", rpc.MaxBatch))
}

// checkValue returns an error if the JSON value raw does not fit the field's type. To find out, it lets protojson decode
// the value into a wrapper message for that type, such as wrapperspb.Int64Value.
func checkValue(raw json.RawMessage, field protoreflect.FieldDescriptor) *decodeError {
	decodeInto := func(wrapper proto.Message, message string) *decodeError {
		if protojson.Unmarshal(raw, wrapper) != nil {
			return fieldError(field, message)
		}
		return nil
	}

	switch field.Kind() {
	case protoreflect.EnumKind:
		return checkEnum(raw, field)
	case protoreflect.StringKind:
		return decodeInto(&wrapperspb.StringValue{}, "must be a string of valid Unicode")
	case protoreflect.Int64Kind:
		return decodeInto(&wrapperspb.Int64Value{}, "must be a whole number of 64 bits")
	case protoreflect.Int32Kind:
		return decodeInto(&wrapperspb.Int32Value{}, "must be a whole number of 32 bits")
	case protoreflect.BoolKind:
		return decodeInto(&wrapperspb.BoolValue{}, "must be true or false")
	case protoreflect.MessageKind:
		if field.Message().Name() == "Timestamp" {
			return decodeInto(&timestamppb.Timestamp{}, `must be a time with a zone, such as "2026-12-01T00:00:00Z"; in a URL, write + as %2B`)
		}
		return decodeInto(&durationpb.Duration{}, `must be a duration in seconds, such as "1.5s"`)
	default:
		return nil // no request has a field of another kind
	}
}

func checkEnum(raw json.RawMessage, field protoreflect.FieldDescriptor) *decodeError {
	values := field.Enum().Values()
	var name protoreflect.Name
	if json.Unmarshal(raw, &name) == nil && values.ByName(name) != nil {
		return nil
	}

	var names []string
	for i := 1; i < values.Len(); i++ { // the first value means "unspecified"
		names = append(names, string(values.Get(i).Name()))
	}

	last := len(names) - 1
	return fieldError(field, "must be "+strings.Join(names[:last], ", ")+" or "+names[last])
}

// fieldByName returns the field with a JSON name or a .proto name, or nil.
func fieldByName(desc protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := desc.Fields().ByJSONName(name); field != nil {
		return field
	}
	return desc.Fields().ByTextName(name)
}

func jsonNames(desc protoreflect.MessageDescriptor) []string {
	names := make([]string, desc.Fields().Len())
	for i := range names {
		names[i] = desc.Fields().Get(i).JSONName()
	}
	return names
}

func fieldList(desc protoreflect.MessageDescriptor) string {
	return strings.Join(jsonNames(desc), ", ")
}
