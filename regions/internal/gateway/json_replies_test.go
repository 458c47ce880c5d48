package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
)

// The test takes the fields from each message's descriptor, so it fails if appendJSON omits a new field.
func TestAppendJSONEqualsProtojson(t *testing.T) {
	t.Parallel()
	for _, method := range rpc.MethodsOf(likewisev1.File_likewise_v1_reaction_proto, likewisev1.File_likewise_v1_changes_proto) {
		name := method.Output().FullName()
		reply, err := protoregistry.GlobalTypes.FindMessageByName(name)
		require.NoError(t, err)
		t.Run(string(name.Name()), rapid.MakeCheck(func(t *rapid.T) {
			message := reply.New()
			fill(t, message, rapid.Bool().Draw(t, "every field"))
			want, err := jsonOptions.Marshal(message.Interface())
			require.NoError(t, err)
			got, err := appendJSON(nil, message.Interface())
			require.NoError(t, err)
			require.JSONEq(t, string(want), string(got))
		}))
	}
}

// fill sets random values in m: in every field if the parameter all is true, otherwise in a random subset of the fields.
// In a oneof, it sets at most one field.
func fill(t *rapid.T, m protoreflect.Message, all bool) {
	switch m := m.Interface().(type) {
	case *timestamppb.Timestamp:
		unit := rapid.SampledFrom([]int32{1, 10, 1e3, 1e6, 1e9}).Draw(t, "unit")
		m.Seconds = rapid.OneOf(rapid.Just[int64](0), rapid.Int64Range(-62135596800, 253402300799)).Draw(t, "seconds")
		m.Nanos = rapid.Int32Range(0, 1e9-1).Draw(t, "nanos") / unit * unit
		return
	case *anypb.Any:
		require.NoError(t, anypb.MarshalFrom(m, &likewisev1.VideoNotActive{State: likewisev1.VideoState_DELETED}, proto.MarshalOptions{}))
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		switch chosen := field.ContainingOneof() != nil && m.WhichOneof(field.ContainingOneof()) != nil; {
		case (chosen || !all) && rapid.Bool().Draw(t, "skip"):
		case field.IsList():
			list := m.Mutable(field).List()
			for range rapid.IntRange(1, 3).Draw(t, "length") {
				list.Append(randomValue(t, field, list.NewElement(), all))
			}
		default:
			m.Set(field, randomValue(t, field, m.NewField(field), all))
		}
	}
}

// randomValue returns a random value for field. If the field's type is a message, randomValue populates the blank
// message empty by calling fill, and returns that message.
func randomValue(t *rapid.T, field protoreflect.FieldDescriptor, empty protoreflect.Value, all bool) protoreflect.Value {
	switch name := string(field.Name()); field.Kind() {
	case protoreflect.MessageKind:
		fill(t, empty.Message(), all)
		return empty
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(rapid.Int32Range(0, 5).Draw(t, name))) // includes unknown values
	case protoreflect.StringKind:
		return protoreflect.ValueOf(rapid.String().Draw(t, name))
	case protoreflect.BoolKind:
		return protoreflect.ValueOf(rapid.Bool().Draw(t, name))
	case protoreflect.Int32Kind:
		return protoreflect.ValueOf(rapid.Int32().Draw(t, name))
	default: // Set panics if the field is no int64
		return protoreflect.ValueOf(rapid.Int64().Draw(t, name))
	}
}
