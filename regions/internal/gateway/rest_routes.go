package gateway

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"likewise/regions/internal/rpc"
)

// restRoutes lists the REST API. Each route needs a matching google.api.http annotation in its .proto file.
func restRoutes(cfg Config) []*restRoute {
	routes := []*restRoute{
		route("PUT /v1/videos/{video_id}/reaction", cfg.Reactions.SetReaction),
		route("DELETE /v1/videos/{video_id}/reaction", cfg.Reactions.DeleteReaction),
		route("GET /v1/videos/{video_id}/reaction", cfg.Reactions.GetReaction),
		route("GET /v1/videos/{video_id}/reaction-counts", cfg.Reactions.GetCounts),
		route("POST /v1/votes", cfg.Reactions.CastVote),
		route("POST /v1/reactions:batchGet", cfg.Reactions.BatchGetReactions),
		route("POST /v1/reaction-counts:batchGet", cfg.Reactions.BatchGetCounts),
		route("GET /v1/reaction-counts:batchGet", cfg.Reactions.BatchGetCounts),
		route("GET /v1/me/reactions", cfg.Reactions.ListMyReactions),
		route("GET /v1/me/data", cfg.Reactions.ExportMyData),
		route("DELETE /v1/me", cfg.Reactions.EraseMe),
	}
	if cfg.Changes != nil {
		routes = append(routes, route("GET /v1/changes", cfg.Changes.ListChanges))
	}
	if cfg.Admin == nil {
		return routes
	}
	return append(routes,
		route("PUT /v1/videos/{video_id}/state", cfg.Admin.SetVideoState),
		route("GET /v1/videos/{video_id}/reactions", cfg.Admin.ListReactions),
		route("DELETE /v1/users/{user_id}", cfg.Admin.EraseUser),
	)
}

// restRoute binds an HTTP method and a path to an RPC.
type restRoute struct {
	method   string
	segments []pathSegment
	hasBody  bool // the fields outside the path are in the body; otherwise they are in the query

	procedure  string
	input      protoreflect.MessageType
	fieldNames string // lists the fields outside the path, for error messages
	handler    rpc.Handler
}

// pathSegment is either fixed text or a variable.
type pathSegment struct {
	text  string
	field protoreflect.FieldDescriptor // receives the variable's value; nil for fixed text
}

// route binds a pattern such as "GET /v1/videos/{video_id}" to a service method. A variable in braces must be a whole
// path segment, and must name a string field of the request message. route derives the RPC from the request's type:
// FooRequest must belong to the RPC Foo, and its .proto file must define exactly one service.
func route[Req, Resp proto.Message](pattern string, serve func(context.Context, Req) (Resp, error)) *restRoute {
	var zero Req
	input := zero.ProtoReflect().Descriptor()
	rpcName := protoreflect.Name(strings.TrimSuffix(string(input.Name()), "Request"))
	method, path, _ := strings.Cut(pattern, " ")
	rt := &restRoute{
		method:    method,
		hasBody:   method == http.MethodPut || method == http.MethodPost,
		procedure: procedureOf(input.ParentFile().Services().Get(0).Methods().ByName(rpcName)),
		input:     zero.ProtoReflect().Type(),
		handler: func(ctx context.Context, call *rpc.Call) (err error) {
			if err := ctx.Err(); err != nil { // Connect's handlers make the same check
				return err
			}
			req, _ := call.Request.(Req)
			call.Response, err = serve(ctx, req)
			return err
		},
	}
	for text := range strings.SplitSeq(path, "/") {
		segment := pathSegment{text: text}
		if name := strings.Trim(text, "{}"); name != text {
			segment.field = input.Fields().ByName(protoreflect.Name(name))
		}
		rt.segments = append(rt.segments, segment)
	}
	rt.fieldNames = strings.Join(slices.DeleteFunc(jsonNames(input), func(name string) bool {
		return rt.inPath(fieldByName(input, name))
	}), ", ")
	return rt
}

// matches reports whether the segments of a request's path fit the route's pattern. A variable matches any segment.
// Fixed text must equal the segment as sent, without percent-decoding.
func (rt *restRoute) matches(segments []string) bool {
	return slices.EqualFunc(rt.segments, segments, func(want pathSegment, got string) bool {
		return want.field != nil || want.text == got
	})
}

func (rt *restRoute) inPath(field protoreflect.FieldDescriptor) bool {
	return slices.ContainsFunc(rt.segments, func(s pathSegment) bool { return s.field == field })
}
