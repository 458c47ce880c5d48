package regions

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// writeFields holds the idempotency key and the expected version, which SetReaction, DeleteReaction and CastVote
// accept.
type writeFields struct {
	key      string
	expected *int64
}

// writeCalls returns the three calls that can set a reaction to NONE.
func writeCalls() map[string]func(context.Context, likewisev1connect.ReactionServiceClient, writeFields) error {
	return map[string]func(context.Context, likewisev1connect.ReactionServiceClient, writeFields) error{
		"SetReaction": func(ctx context.Context, c likewisev1connect.ReactionServiceClient, f writeFields) error {
			_, err := c.SetReaction(ctx, &likewisev1.SetReactionRequest{
				VideoId: "cat", Reaction: likewisev1.Reaction_NONE, IdempotencyKey: f.key, ExpectedVersion: f.expected,
			})
			return err
		},
		"DeleteReaction": func(ctx context.Context, c likewisev1connect.ReactionServiceClient, f writeFields) error {
			_, err := c.DeleteReaction(ctx, &likewisev1.DeleteReactionRequest{
				VideoId: "cat", IdempotencyKey: f.key, ExpectedVersion: f.expected,
			})
			return err
		},
		"CastVote": func(ctx context.Context, c likewisev1connect.ReactionServiceClient, f writeFields) error {
			_, err := c.CastVote(ctx, &likewisev1.CastVoteRequest{
				ContentId: "cat", Action: "none", IdempotencyKey: f.key, ExpectedVersion: f.expected,
			})
			return err
		},
	}
}

type preconditionCase struct {
	writeFields
	header      http.Header
	wantKey     string   // the idempotency key that the store receives
	wantVersion *int64   // the expected version that the store receives
	wantError   []string // parts of the error message
}

func preconditionCases() map[string]preconditionCase {
	const key, match, none = "Idempotency-Key", "If-Match", "If-None-Match"
	return map[string]preconditionCase{
		"no precondition":               {},
		"a key by field":                {writeFields: writeFields{key: "k1"}, wantKey: "k1"},
		"a key by header":               {header: http.Header{key: {"k1"}}, wantKey: "k1"},
		"a key by both":                 {writeFields: writeFields{key: "k1"}, header: http.Header{key: {"k1"}}, wantKey: "k1"},
		"an empty key":                  {header: http.Header{key: {""}}, wantError: []string{"Idempotency-Key"}},
		"two keys that differ":          {writeFields: writeFields{key: "k1"}, header: http.Header{key: {"k2"}}, wantError: []string{"idempotency_key", key}},
		"two key headers":               {header: http.Header{key: {"k1", "k1"}}, wantError: []string{key, "once"}},
		"a key with a space":            {header: http.Header{key: {"k 1"}}, wantError: []string{key, "printable ASCII"}},
		"a key not ASCII":               {header: http.Header{key: {"kö"}}, wantError: []string{key, "printable ASCII"}},
		"an over-long key":              {header: http.Header{key: {strings.Repeat("k", 129)}}, wantError: []string{key, "128"}},
		"a version by field":            {writeFields: writeFields{expected: new(int64(7))}, wantVersion: new(int64(7))},
		"a version by header":           {header: http.Header{match: {`"7"`}}, wantVersion: new(int64(7))},
		"a version by both":             {writeFields: writeFields{expected: new(int64(7))}, header: http.Header{match: {`"7"`}}, wantVersion: new(int64(7))},
		"version 0":                     {header: http.Header{match: {`"0"`}}, wantVersion: new(int64(0))},
		"the largest version":           {header: http.Header{match: {`"9223372036854775807"`}}, wantVersion: new(int64(1<<63 - 1))},
		"no reaction yet":               {header: http.Header{none: {"*"}}, wantVersion: new(int64(0))},
		"no reaction yet, by both":      {writeFields: writeFields{expected: new(int64(0))}, header: http.Header{none: {"*"}}, wantVersion: new(int64(0))},
		"a key and a version":           {header: http.Header{key: {"k1"}, match: {`"7"`}}, wantKey: "k1", wantVersion: new(int64(7))},
		"versions that differ":          {writeFields: writeFields{expected: new(int64(6))}, header: http.Header{match: {`"7"`}}, wantError: []string{"expected_version", match}},
		"If-None-Match and a version":   {writeFields: writeFields{expected: new(int64(6))}, header: http.Header{none: {"*"}}, wantError: []string{"expected_version", none}},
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
		"a bad header and a good field": {writeFields: writeFields{expected: new(int64(7))}, header: http.Header{match: {"*"}}, wantError: []string{match, `"7"`}},
	}
}

// R9, R10
func TestPreconditions(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	seen := make(chan storage.Set, 1)
	n.store.BeforeSet = func(_ context.Context, set storage.Set) error { seen <- set; return nil }
	for call, do := range writeCalls() {
		for name, c := range preconditionCases() {
			t.Run(call+", "+name, func(t *testing.T) { // not parallel: the subtests share the channel seen
				n.store.DB = testkit.NewDatabase()
				if c.wantVersion != nil {
					n.store.DB.PutState("cat", "alice", storage.State{Version: *c.wantVersion})
				}
				var options []connect.ClientOption
				for header, values := range c.header {
					for _, value := range values {
						options = append(options, connect.WithInterceptors(withHeader(header, value)))
					}
				}
				err := do(t.Context(), n.as(t, "alice", options...), c.writeFields)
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

// R12: the ETag header of a reply holds the version of the user's reaction, in the RPC protocols as well as in REST.
func TestETagIsTheVersion(t *testing.T) {
	t.Parallel()
	for protocol, option := range map[string]connect.ClientOption{
		"connect":  connect.WithProtoJSON(),
		"gRPC-Web": connect.WithGRPCWeb(),
	} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n1")
			alice := n.as(t, "alice", option)
			etagOf := func(t *testing.T, do func(context.Context) error) string {
				t.Helper()
				ctx, call := connect.NewClientContext(t.Context())
				require.NoError(t, do(ctx))
				return call.ResponseHeader().Get("ETag")
			}
			get := func(ctx context.Context) error {
				_, err := alice.GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: "cat"})
				return err
			}
			require.Equal(t, `"0"`, etagOf(t, get), "a missing reaction has version 0")
			require.Equal(t, `"1"`, etagOf(t, func(ctx context.Context) error {
				_, err := alice.SetReaction(ctx, like("cat"))
				return err
			}))
			require.Equal(t, `"1"`, etagOf(t, get))
			require.Equal(t, `"2"`, etagOf(t, func(ctx context.Context) error {
				_, err := alice.DeleteReaction(ctx, &likewisev1.DeleteReactionRequest{VideoId: "cat"})
				return err
			}))
			require.Equal(t, `"3"`, etagOf(t, func(ctx context.Context) error {
				_, err := alice.CastVote(ctx, &likewisev1.CastVoteRequest{ContentId: "cat", Action: "dislike"})
				return err
			}))

			n.store.BeforeSet = func(context.Context, storage.Set) error {
				return &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Dislike, Version: 3}}
			}
			_, err := alice.SetReaction(t.Context(), like("cat"))
			require.Equal(t, `"3"`, requireCode(t, connect.CodeFailedPrecondition, err).Meta().Get("ETag"))
		})
	}
}
