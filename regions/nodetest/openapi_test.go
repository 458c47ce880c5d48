package nodetest

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/internal/gateway"
	"likewise/regions/internal/testkit"
	"likewise/regions/limits"
	"likewise/storage"
)

// R12: every documented status can occur, and every response matches the document.
func TestOpenAPIDocumentMatchesResponses(t *testing.T) {
	t.Parallel()
	doc := readOpenAPI(t)
	require.NotEmpty(t, doc.operations())
	for _, op := range doc.operations() {
		service, name, _ := strings.Cut(op.OperationID, "_")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			call := restCall{Method: op.method, Path: op.path, Body: sampleBodies[name]}
			call.Path += map[string]string{"BatchGetCountsByQuery": "?videoIds=cat", "ListChanges": "?start=NOW"}[name]
			if op.RequestBody != nil {
				var body map[string]any
				require.NoError(t, json.Unmarshal([]byte(call.Body), &body))
				schema := op.RequestBody.Content["application/json"].Schema
				require.Empty(t, doc.check(schema, body, name))
				require.Len(t, body, len(doc.Components.Schemas[path.Base(schema.Ref)].Properties), "the sample lacks a field")
			}
			statuses := map[string]bool{"499": true} // a client that has canceled reads no response
			if name == "GetCounts" || strings.HasPrefix(name, "Batch") {
				statuses["500"] = true // no error of the store causes 500 here
			}
			inFakeTime(t, func(t *testing.T) {
				for _, got := range provokeStatuses(t, service, name, call) {
					doc.requireDocumented(t, op, got)
					statuses[strconv.Itoa(got.Status)] = true
				}
			})
			require.ElementsMatch(t, slices.Collect(maps.Keys(op.Responses)), slices.Collect(maps.Keys(statuses)))
		})
	}
}

// provokeStatuses tries to make one OpenAPI operation return each of its HTTP statuses, and returns the responses. It
// sends broken variants of the valid call, makes the store fail, and exhausts a rate limit.
func provokeStatuses(t *testing.T, service, name string, valid restCall) (responses []answer) {
	t.Helper()
	valid.Header = map[string]string{}
	if service != "ReactionService" {
		valid.Header["Authorization"] = "Bearer " + opsToken(t)
	}
	send := func(n *node, call restCall) { responses = append(responses, n.rest(t, call)) }
	withHeader := func(name, value string) restCall {
		call := valid
		call.Header = maps.Clone(valid.Header)
		call.Header[name] = value
		return call
	}

	n := startNode(t, "private", func(cfg *Config, _ *Deps) { cfg.PrivateCounts = true })
	route, _, _ := strings.Cut(valid.Path, "?")
	send(n, restCall{Method: valid.Method, Path: route + "?nonsense=1", Body: valid.Body})
	send(n, withHeader("Authorization", ""))
	send(n, withHeader("X-Server-Timeout", "0"))
	if valid.Body != "" {
		send(n, restCall{Method: valid.Method, Path: valid.Path, Body: strings.Repeat(" ", gateway.MaxBodyBytes+1)})
		send(n, withHeader("Content-Type", "text/plain"))
	}
	if strings.Contains(name, "GetCounts") || service != "ReactionService" {
		send(n, withHeader("Authorization", "Bearer "+mintClaims(t, auth.Claims{Scopes: []string{"other"}})))
	}
	for _, err := range storeErrors(name) {
		n.fail(err)
		send(n, valid)
		time.Sleep(time.Minute) // the count cache forgets the failure
	}
	n.fail(nil)
	send(n, valid)

	limited := startNode(t, "limited", func(cfg *Config, _ *Deps) {
		cfg.HTTP.CountsMaxAge, cfg.Limits, cfg.TrustedProxies = time.Second, limits.Config{Calls: 1, Erasures: 1}, []netip.Prefix{}
	})
	if valid.Method == http.MethodGet {
		send(limited, withHeader("If-None-Match", "*"))
	}
	for range 5 { // empties the user's token bucket
		limited.rest(t, restCall{Method: http.MethodGet, Path: catReaction})
	}
	for range 4 {
		send(limited, valid)
	}
	return responses
}

// storeErrors returns the errors that the store can return for an operation.
func storeErrors(name string) []error {
	errs := []error{testkit.ErrDatabaseDown, storage.ErrClosing}
	switch name {
	case "SetReaction", "DeleteReaction", "CastVote":
		return append(errs,
			&storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 7}},
			&storage.VideoStateError{State: storage.VideoDisabled},
			&storage.VideoStateError{State: storage.VideoDeleted},
			&storage.KeyReusedError{Key: "k"},
			&storage.OverloadedError{RetryAfter: time.Second},
			storage.ErrOutcomeUnknown,
		)
	case "GetReaction", "GetCounts":
		return append(errs, &storage.VideoDeletedError{})
	case "ListChanges":
		return append(errs, &storage.CursorExpiredError{Oldest: changeTime}, &storage.CursorRewoundError{AsOf: changeTime})
	default:
		return errs
	}
}
