package nodetest

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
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
	cases := []accessCase{
		{likewisev1connect.AdminServiceSetVideoStateProcedure, `{"videoId":"cat","state":"ACTIVE"}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceListVideoStatesProcedure, `{}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceListReactionsProcedure, `{"videoId":"cat"}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceEraseUserProcedure, `{"userId":"bob"}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceListTopVideosProcedure, `{"limit":-1}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceListNetworksProcedure, `{"continuationToken":"\u0000"}`, auth.AccessAdmin},
		// The next two bodies are invalid on purpose, so that an administrator gets 400. A valid body would get 403
		// because the test node has no reconciler, and the test would mistake that 403 for denied access.
		{likewisev1connect.AdminServiceVerifyVideoProcedure, `{}`, auth.AccessAdmin},
		{likewisev1connect.AdminServiceListRepairsProcedure, `{"pageSize":-1}`, auth.AccessAdmin},
		{likewisev1connect.ChangeServiceListChangesProcedure, `{"start":"NOW"}`, auth.AccessChanges},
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
