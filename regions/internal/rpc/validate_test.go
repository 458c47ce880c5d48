package rpc

import (
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"buf.build/go/protovalidate"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	_ "likewise/e2e/harness/fixedseed"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

func TestValidationFastPathAcceptsOnlyRequestsThatProtovalidateAccepts(t *testing.T) {
	t.Parallel()
	text := rapid.OneOf(rapid.Just(""), rapid.Just("cat"), rapid.StringMatching(`[ -~]{1,3}|a{64,65}|a{128,129}|a{255,256}|é{127,128}`), rapid.String())
	rapid.Check(t, func(t *rapid.T) {
		id, version := text.Draw(t, "id"), rapid.Ptr(rapid.Int64Range(-1, 1), true).Draw(t, "version")
		counts := &likewisev1.GetCountsRequest{VideoId: id, ConsistencyToken: text.Draw(t, "token")}
		if version != nil {
			counts.MaxStaleness = &durationpb.Duration{Seconds: *version}
		}
		reaction := likewisev1.Reaction(rapid.Int32Range(-1, 4).Draw(t, "reaction"))
		set := &likewisev1.SetReactionRequest{VideoId: id, Reaction: reaction, IdempotencyKey: text.Draw(t, "key"), ExpectedVersion: version}
		require.Equal(t, protovalidate.Validate(set) == nil, knownValid(set))
		action := rapid.SampledFrom([]string{"like", "dislike", "none", "LIKE", ""}).Draw(t, "action")
		vote := &likewisev1.CastVoteRequest{ContentId: id, Action: action, IdempotencyKey: set.GetIdempotencyKey(), ExpectedVersion: version}
		require.Equal(t, protovalidate.Validate(vote) == nil, knownValid(vote))
		ids := slices.Repeat([]string{id}, rapid.SampledFrom([]int{0, 1, 2, MaxBatch, MaxBatch + 1}).Draw(t, "ids"))
		batch := &likewisev1.BatchGetCountsRequest{VideoIds: ids, MaxStaleness: counts.GetMaxStaleness(), ConsistencyToken: counts.GetConsistencyToken()}
		own, watch := &likewisev1.BatchGetReactionsRequest{VideoIds: ids}, &likewisev1.WatchCountsRequest{VideoIds: ids}
		for request, fields := range map[proto.Message]int{set: 4, vote: 4, counts: 5, batch: 5, own: 1, watch: 1} {
			require.True(t, !knownValid(request) || protovalidate.Validate(request) == nil)
			require.Equal(t, fields, request.ProtoReflect().Descriptor().Fields().Len(), "knownValid must check the rules of a new field")
		}
	})
}

// Video IDs and idempotency keys are validated in two places: by rules in the .proto files, and by Go functions.
// Both must accept exactly the same values.
func FuzzRulesOfIDsAndKeys(f *testing.F) {
	for _, seed := range []string{
		"cat", "", "a/b", "a b", "a%20b", "a\x00", "k\u00f6", "A-z_0.9~:@+=,|", "cat\n",
		"\x1f", "\x7f", "\u0085", "\u009f", "\u00a0", "\u2028", "\ufffd", "\xff", strings.Repeat("€", 85), strings.Repeat("é", 128),
	} {
		f.Add(seed, seed)
	}
	validator, err := protovalidate.New()
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, id, key string) {
		if !utf8.ValidString(id) { // every decoder rejects such a request before it is validated
			require.False(t, storage.VideoID(id).Valid())
			return
		}
		require.Equal(t, id != "" && len(id) <= 255 && !strings.ContainsFunc(id, unicode.IsControl), storage.VideoID(id).Valid())
		set := &likewisev1.SetReactionRequest{VideoId: id, Reaction: likewisev1.Reaction_LIKE}
		require.Equal(t, storage.VideoID(id).Valid(), validator.Validate(set) == nil, "video_id")
		vote := &likewisev1.CastVoteRequest{ContentId: id, Action: "like"}
		require.Equal(t, storage.VideoID(id).Valid(), validator.Validate(vote) == nil, "content_id")
		batch := &likewisev1.BatchGetCountsRequest{VideoIds: []string{"cat", id}}
		require.Equal(t, storage.VideoID(id).Valid(), validator.Validate(batch) == nil, "video_ids")
		named := &likewisev1.DeleteReactionRequest{VideoId: "cat", IdempotencyKey: key}
		require.Equal(t, ValidIdempotencyKey(key), validator.Validate(named) == nil, "idempotency_key")
	})
}
