package nodetest

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
)

// publicCall is a request in JSON, and the same request as REST calls of the form "METHOD PATH BODY".
type publicCall struct {
	access    auth.Access // on a node without private counts
	json      string
	rest      []string
	hasCounts bool
}

// publicCalls must have an entry for each RPC of the users' listener.
var publicCalls = map[protoreflect.Name][]publicCall{
	"SetReaction":    {{auth.AccessUser, `{"videoId":"cat","reaction":"LIKE"}`, []string{"PUT " + catReaction + ` {"reaction":"LIKE"}`}, true}},
	"DeleteReaction": {{auth.AccessUser, `{"videoId":"cat"}`, []string{"DELETE " + catReaction}, true}},
	"CastVote":       {{auth.AccessUser, `{"content_id":"cat","action":"like"}`, []string{`POST /v1/votes {"content_id":"cat","action":"like"}`}, true}},
	"GetReaction":    {{auth.AccessUser, `{"videoId":"cat"}`, []string{"GET " + catReaction}, false}},
	"GetCounts": {
		{auth.AccessPublic, `{"videoId":"cat"}`, []string{"GET " + catCounts}, true},
		{auth.AccessUser, `{"videoId":"cat","ownReaction":true}`, []string{"GET " + catCounts + "?ownReaction=true"}, true},
	},
	"BatchGetCounts": {
		{auth.AccessPublic, `{"videoIds":["cat"]}`, []string{"GET " + batchCounts + "?videoIds=cat", "POST " + batchCounts + ` {"videoIds":["cat"]}`}, true},
		{auth.AccessUser, `{"videoIds":["cat"],"ownReaction":true}`, []string{"GET " + batchCounts + "?videoIds=cat&ownReaction=true"}, true},
	},
	"BatchGetReactions": {{auth.AccessUser, `{"videoIds":["cat"]}`, []string{`POST /v1/reactions:batchGet {"videoIds":["cat"]}`}, false}},
	"WatchCounts":       {{auth.AccessPublic, `{"videoIds":["cat"]}`, []string{"GET " + watchCat}, true}},
	"ListMyReactions":   {{auth.AccessUser, `{"withCounts":true}`, []string{"GET /v1/me/reactions?withCounts=true"}, true}},
	"ExportMyData":      {{auth.AccessUser, `{}`, []string{"GET /v1/me/data"}, false}},
	"EraseMe":           {{auth.AccessUser, `{}`, []string{"DELETE /v1/me"}, false}},
}

// accessCase is a request, and the access level that the node must demand from the request's caller.
type accessCase struct {
	procedure, body string
	access          auth.Access
}

// accessCases returns at least one request for each procedure. The parameter counts is the access level that count
// reads must demand.
func accessCases(counts auth.Access) []accessCase {
	cases := []accessCase{{likewisev1connect.ChangeServiceListChangesProcedure, `{"start":"NOW"}`, auth.AccessChanges}}
	for _, method := range rpc.MethodsOf(likewisev1.File_likewise_v1_admin_proto) {
		cases = append(cases, accessCase{rpc.ProcedureOf(method), `{}`, auth.AccessAdmin})
	}

	for name, calls := range publicCalls {
		for _, call := range calls {
			if call.access == auth.AccessPublic {
				call.access = counts
			}
			cases = append(cases, accessCase{"/likewise.v1.ReactionService/" + string(name), call.json, call.access})
		}
	}
	return cases
}

// sampleBodies maps each OpenAPI operation that takes a request body to a valid body that sets every field.
var sampleBodies = map[string]string{
	"SetReaction":       `{"reaction":"LIKE","idempotencyKey":"k","expectedVersion":"0"}`,
	"CastVote":          `{"content_id":"cat","action":"like","idempotencyKey":"k","expectedVersion":"0"}`,
	"SetVideoState":     `{"state":"DISABLED"}`,
	"BatchGetReactions": `{"videoIds":["cat","dog"]}`,
	"BatchGetCounts":    `{"videoIds":["cat"],"maxStaleness":"1.5s","consistencyToken":"","ownReaction":false,"allowStaleOwnReaction":false}`,
}
