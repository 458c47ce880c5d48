package nodetest

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

type preconditionCase struct {
	key         string // the field idempotency_key
	expected    *int64 // the field expected_version
	header      http.Header
	wantKey     string   // the idempotency key that the store receives
	wantVersion *int64   // the expected version that the store receives
	wantError   []string // parts of the error message
}

func preconditionCases() map[string]preconditionCase {
	const key, match, none = "Idempotency-Key", "If-Match", "If-None-Match"
	return map[string]preconditionCase{
		"no precondition":               {},
		"a key by field":                {key: "k1", wantKey: "k1"},
		"a key by header":               {header: http.Header{key: {"k1"}}, wantKey: "k1"},
		"a key by both":                 {key: "k1", header: http.Header{key: {"k1"}}, wantKey: "k1"},
		"an empty key":                  {header: http.Header{key: {""}}, wantError: []string{"Idempotency-Key"}},
		"two keys that differ":          {key: "k1", header: http.Header{key: {"k2"}}, wantError: []string{"idempotency_key", key}},
		"two key headers":               {header: http.Header{key: {"k1", "k1"}}, wantError: []string{key, "once"}},
		"a key with a space":            {header: http.Header{key: {"k 1"}}, wantError: []string{key, "printable ASCII"}},
		"a key not ASCII":               {header: http.Header{key: {"kö"}}, wantError: []string{key, "printable ASCII"}},
		"an over-long key":              {header: http.Header{key: {strings.Repeat("k", 129)}}, wantError: []string{key, "128"}},
		"a version by field":            {expected: new(int64(7)), wantVersion: new(int64(7))},
		"a version by header":           {header: http.Header{match: {`"7"`}}, wantVersion: new(int64(7))},
		"a version by both":             {expected: new(int64(7)), header: http.Header{match: {`"7"`}}, wantVersion: new(int64(7))},
		"version 0":                     {header: http.Header{match: {`"0"`}}, wantVersion: new(int64(0))},
		"the largest version":           {header: http.Header{match: {`"9223372036854775807"`}}, wantVersion: new(int64(1<<63 - 1))},
		"no reaction yet":               {header: http.Header{none: {"*"}}, wantVersion: new(int64(0))},
		"no reaction yet, by both":      {expected: new(int64(0)), header: http.Header{none: {"*"}}, wantVersion: new(int64(0))},
		"a key and a version":           {header: http.Header{key: {"k1"}, match: {`"7"`}}, wantKey: "k1", wantVersion: new(int64(7))},
		"versions that differ":          {expected: new(int64(6)), header: http.Header{match: {`"7"`}}, wantError: []string{"expected_version", match}},
		"If-None-Match and a version":   {expected: new(int64(6)), header: http.Header{none: {"*"}}, wantError: []string{"expected_version", none}},
		"both headers":                  {header: http.Header{match: {`"7"`}, none: {"*"}}, wantError: []string{match, none}},
		"any version":                   {header: http.Header{match: {"*"}}, wantError: []string{match, `"7"`}},
		"an unknown suffix":             {header: http.Header{match: {`"7-8"`}}, wantError: []string{match, `"7"`}},
		"a list":                        {header: http.Header{match: {`"7", "8"`}}, wantError: []string{match, `"7"`}},
		"several headers":               {header: http.Header{match: {`"7"`, `"7"`}}, wantError: []string{match, `"7"`}},
		"an unquoted version":           {header: http.Header{match: {"7"}}, wantError: []string{match, `"7"`}},
		"half a quote":                  {header: http.Header{match: {`"7`}}, wantError: []string{match, `"7"`}},
		"two quotes":                    {header: http.Header{match: {`""7""`}}, wantError: []string{match, `"7"`}},
		"an empty tag":                  {header: http.Header{match: {`""`}}, wantError: []string{match, `"7"`}},
		"an empty header":               {header: http.Header{match: {""}}, wantError: []string{match, `"7"`}},
		"a negative version":            {header: http.Header{match: {`"-1"`}}, wantError: []string{match, `"7"`}},
		"a sign":                        {header: http.Header{match: {`"+7"`}}, wantError: []string{match, `"7"`}},
		"a leading zero":                {header: http.Header{match: {`"07"`}}, wantError: []string{match, `"7"`}},
		"no number":                     {header: http.Header{match: {`"seven"`}}, wantError: []string{match, `"7"`}},
		"too large a version":           {header: http.Header{match: {`"9223372036854775808"`}}, wantError: []string{match, `"7"`}},
		"If-None-Match with a version":  {header: http.Header{none: {`"7"`}}, wantError: []string{none, "*"}},
		"a quoted star":                 {header: http.Header{none: {`"*"`}}, wantError: []string{none, "*"}},
		"several none-match":            {header: http.Header{none: {"*", "*"}}, wantError: []string{none, "*"}},
		"an empty none-match":           {header: http.Header{none: {""}}, wantError: []string{none, "*"}},
		"a bad header and a good field": {expected: new(int64(7)), header: http.Header{match: {"*"}}, wantError: []string{match, `"7"`}},
	}
}

// R9, R10
func TestPreconditions(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	seen := make(chan storage.Set, 1)
	n.store.BeforeSet = func(_ context.Context, set storage.Set) error { seen <- set; return nil }
	client := apiclient.RPC(t)[0]
	for name, c := range preconditionCases() {
		for call, message := range map[string]proto.Message{
			"SetReaction":    &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_NONE, IdempotencyKey: c.key, ExpectedVersion: c.expected},
			"DeleteReaction": &likewisev1.DeleteReactionRequest{VideoId: "cat", IdempotencyKey: c.key, ExpectedVersion: c.expected},
			"CastVote":       &likewisev1.CastVoteRequest{ContentId: "cat", Action: "none", IdempotencyKey: c.key, ExpectedVersion: c.expected},
		} {
			t.Run(call+", "+name, func(t *testing.T) { // not parallel: the subtests share the channel seen
				n.store.DB.Clear()
				if c.wantVersion != nil {
					n.store.DB.PutState("cat", "alice", storage.State{Version: *c.wantVersion})
				}
				req := apiclient.NewRequest(mint(t, "alice"), message)
				maps.Copy(req.Header, c.header)
				_, err := client.Send(t.Context(), apiclient.At(n.PublicAddr()), req)
				if c.wantError != nil {
					public := requireCode(t, connect.CodeInvalidArgument, err)
					for _, word := range c.wantError {
						require.Contains(t, public.Message(), word)
					}
					require.Empty(t, seen, "the store was not called")
					return
				}
				require.NoError(t, err)
				set := <-seen
				require.Equal(t, c.wantKey, set.IdempotencyKey)
				require.Equal(t, c.wantVersion, set.ExpectedVersion)
				require.Equal(t, storage.None, set.Desired)
			})
		}
	}
}
