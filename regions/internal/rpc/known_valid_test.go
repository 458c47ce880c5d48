package rpc

import (
	"testing"

	"buf.build/go/protovalidate"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	_ "likewise/e2e/harness/fixedseed"
	likewisev1 "likewise/proto/likewise/v1"
)

func TestKnownValidAcceptsOnlyValidRequests(t *testing.T) {
	t.Parallel()
	text := rapid.OneOf(rapid.Just(""), rapid.Just("cat"), rapid.StringMatching(`[ -~]{1,3}|a{64,65}|a{128,129}`), rapid.String())
	rapid.Check(t, func(t *rapid.T) {
		id, version := text.Draw(t, "id"), rapid.Ptr(rapid.Int64Range(-1, 1), true).Draw(t, "version")
		counts := &likewisev1.GetCountsRequest{VideoId: id, ConsistencyToken: text.Draw(t, "token")}
		if version != nil {
			counts.MaxStaleness = &durationpb.Duration{Seconds: *version}
		}
		reaction := likewisev1.Reaction(rapid.Int32Range(-1, 4).Draw(t, "reaction"))
		set := &likewisev1.SetReactionRequest{VideoId: id, Reaction: reaction, IdempotencyKey: text.Draw(t, "key"), ExpectedVersion: version}
		require.Equal(t, protovalidate.Validate(set) == nil, knownValid(set))
		require.True(t, !knownValid(counts) || protovalidate.Validate(counts) == nil)
		for _, request := range []proto.Message{set, counts} {
			require.Equal(t, 4, request.ProtoReflect().Descriptor().Fields().Len(), "knownValid must check the rules of a new field")
		}
	})
}
