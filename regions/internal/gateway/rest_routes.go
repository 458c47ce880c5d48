package gateway

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"likewise/regions/internal/rpc"
)

// restRoutes returns the routes that the google.api.http options in the .proto files declare.
func restRoutes(chain rpc.Chain, methods []serviceMethod) []*restRoute {
	var routes []*restRoute
	for _, method := range methods {
		rule, _ := proto.GetExtension(method.desc.Options(), annotations.E_Http).(*annotations.HttpRule)
		if rule == nil {
			continue
		}

		handler := chain.Then(method.directHandler())
		routes = append(routes, newRoute(method.desc, rule, handler))
		for _, additional := range rule.GetAdditionalBindings() {
			routes = append(routes, newRoute(method.desc, additional, handler))
		}
	}
	return routes
}

// directHandler returns a Handler that calls the Go method of a unary RPC. The generated interface of the service
// guarantees that the method exists, and that it has the form func(ctx, *Request) (*Response, error).
func (m serviceMethod) directHandler() rpc.Handler {
	service := reflect.ValueOf(m.service)
	method, _ := service.Type().MethodByName(string(m.desc.Name()))

	return func(ctx context.Context, call *rpc.Call) error {
		if err := ctx.Err(); err != nil { // Connect's handlers make the same check
			return err
		}

		// With reflect.ValueOf(ctx), each call would check again that the value implements context.Context.
		results := method.Func.Call([]reflect.Value{service, reflect.ValueOf(&ctx).Elem(), reflect.ValueOf(call.Request)})

		call.Response, _ = reflect.TypeAssert[proto.Message](results[0])
		err, _ := reflect.TypeAssert[error](results[1])
		return err
	}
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

// newRoute returns the route for one HTTP rule of an RPC. A variable in the rule's path, such as {video_id}, must be a
// whole segment, and must name a string field of the request.
func newRoute(method protoreflect.MethodDescriptor, rule *annotations.HttpRule, handler rpc.Handler) *restRoute {
	input := method.Input()
	inputType, _ := protoregistry.GlobalTypes.FindMessageByName(input.FullName()) // the generated code registers the type
	verb, path := patternOf(rule)

	rt := &restRoute{
		method:    verb,
		hasBody:   rule.GetBody() != "",
		procedure: rpc.ProcedureOf(method),
		input:     inputType,
		handler:   handler,
	}

	for text := range strings.SplitSeq(path, "/") {
		segment := pathSegment{text: text}
		if name := strings.Trim(text, "{}"); name != text {
			segment.field = input.Fields().ByName(protoreflect.Name(name))
		}
		rt.segments = append(rt.segments, segment)
	}

	outsidePath := slices.DeleteFunc(jsonNames(input), func(name string) bool { return rt.inPath(fieldByName(input, name)) })
	rt.fieldNames = strings.Join(outsidePath, ", ")
	return rt
}

// patternOf returns the HTTP method and the path of a rule. The API uses only these four methods.
func patternOf(rule *annotations.HttpRule) (verb, path string) {
	switch {
	case rule.GetPut() != "":
		return http.MethodPut, rule.GetPut()
	case rule.GetPost() != "":
		return http.MethodPost, rule.GetPost()
	case rule.GetDelete() != "":
		return http.MethodDelete, rule.GetDelete()
	default:
		return http.MethodGet, rule.GetGet()
	}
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
