package nodetest

import (
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

// invalidRequests returns JSON requests that each break a validation rule for a field. The outer map key is the
// procedure, and the inner key names the test case.
func invalidRequests() map[string]map[string]string {
	batches := map[string]string{
		"no ids":        `{"videoIds":[]}`,
		"101 ids":       `{"videoIds":["` + strings.Join(batchOf(101), `","`) + `"]}`,
		"101 equal ids": `{"videoIds":["cat"` + strings.Repeat(`,"cat"`, 100) + `]}`,
		"id with a tab": `{"videoIds":["cat","a\tb"]}`,
		"empty id":      `{"videoIds":["","cat"]}`,
		"long id":       `{"videoIds":["` + strings.Repeat("é", 128) + `"]}`,
		"C1 control":    `{"videoIds":["a\u0085"]}`,
	}
	return map[string]map[string]string{
		likewisev1connect.ReactionServiceBatchGetCountsProcedure:    batches,
		likewisev1connect.ReactionServiceBatchGetReactionsProcedure: batches,
		likewisev1connect.ReactionServiceSetReactionProcedure: {
			"no reaction":      `{"videoId":"cat"}`,
			"reaction zero":    `{"videoId":"cat","reaction":0}`,
			"unknown name":     `{"videoId":"cat","reaction":"LOVE"}`,
			"unknown number":   `{"videoId":"cat","reaction":7}`,
			"no video":         `{"reaction":"LIKE"}`,
			"DEL":              `{"videoId":"a\u007f","reaction":"LIKE"}`,
			"NUL":              `{"videoId":"a\u0000b","reaction":"LIKE"}`,
			"line break":       `{"videoId":"cat\n","reaction":"LIKE"}`,
			"lone surrogate":   `{"videoId":"\ud800","reaction":"LIKE"}`,
			"long id":          `{"videoId":"` + strings.Repeat("é", 128) + `","reaction":"LIKE"}`,
			"negative version": `{"videoId":"cat","reaction":"LIKE","expectedVersion":"-1"}`,
			"key with a space": `{"videoId":"cat","reaction":"LIKE","idempotencyKey":"a b"}`,
			"long key":         `{"videoId":"cat","reaction":"LIKE","idempotencyKey":"` + strings.Repeat("k", 129) + `"}`,
		},
		likewisev1connect.ReactionServiceCastVoteProcedure: {
			"no action":     `{"content_id":"cat"}`,
			"upper case":    `{"content_id":"cat","action":"LIKE"}`,
			"no content":    `{"action":"like"}`,
			"id with a tab": `{"content_id":"a\tb","action":"like"}`,
		},
		likewisev1connect.ReactionServiceDeleteReactionProcedure: {
			"no video":         `{}`,
			"tab":              `{"videoId":"a\tb"}`,
			"negative version": `{"videoId":"cat","expectedVersion":"-1"}`,
		},
		likewisev1connect.ReactionServiceGetReactionProcedure: {"no video": `{}`},
		likewisev1connect.ReactionServiceGetCountsProcedure: {
			"no video":           `{}`,
			"negative staleness": `{"videoId":"cat","maxStaleness":"-1s"}`,
		},
		likewisev1connect.AdminServiceListVideoStatesProcedure: {
			"tab":                `{"videoId":"a\tb"}`,
			"page too large":     `{"pageSize":1001}`,
			"zero byte in token": `{"pageToken":"\u0000"}`,
		},
		likewisev1connect.AdminServiceSetVideoStateProcedure: {
			"no state":      `{"videoId":"cat"}`,
			"unknown state": `{"videoId":"cat","state":4}`,
			"no video":      `{"state":"DELETED"}`,
			"tab":           `{"videoId":"a\tb","state":"DELETED"}`,
		},
	}
}

// R1, R12: the node rejects each invalid request with 400. In particular, a SetReaction request without the field
// "reaction" is an error, and must not undo the user's reaction.
func TestInvalidRequestsNeverReachTheStore(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		header := map[string]string{"Authorization": "Bearer " + mintClaims(t, auth.Claims{Subject: "ops", Scopes: []string{auth.ScopeAdmin}})}
		for procedure, requests := range invalidRequests() {
			for name, body := range requests {
				code, got := curl(t, n.url(procedure), body, header)
				require.Equal(t, http.StatusBadRequest, code, "%s, %s", procedure, name)
				require.Equal(t, "invalid_argument", got["code"], "%s, %s", procedure, name)
				require.Len(t, got["details"], 1, "%s, %s", procedure, name)
				if strings.Contains(procedure, "Batch") {
					require.Contains(t, got["message"], "video_ids", name)
				}
			}
		}
		_, err := n.admin(t).SetVideoState(t.Context(), toState(4)) // only protobuf can carry an unknown number to the validator
		requireOnlyCode(t, connect.CodeInvalidArgument, err)
		require.Zero(t, n.store.Sets.Load()+n.store.Gets.Load()+n.store.Counts.Load()+n.store.States.Load())
	})
}
