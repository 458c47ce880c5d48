package gateway

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/rpc"
)

// serviceMethod is one RPC that a listener serves.
type serviceMethod struct {
	desc    protoreflect.MethodDescriptor
	service any          // has a Go method with the RPC's name
	connect http.Handler // serves the RPC in Connect, gRPC and gRPC-Web
}

// serviceMethods lists the RPCs of the services in cfg.
func serviceMethods(cfg Config) []serviceMethod {
	// connect.WithReadMaxBytes is not used, because its error code, resource_exhausted, would tell the client that the
	// node is overloaded. exchange.Read limits the body's size instead.
	options := connect.WithHandlerOptions(withStrictCodecs(), withGzip(), connect.WithInterceptors(cfg.Chain))

	var methods []serviceMethod
	add := func(file protoreflect.FileDescriptor, service any, handler http.Handler) {
		for _, desc := range rpc.MethodsOf(file) {
			methods = append(methods, serviceMethod{desc, service, methodHandler(cfg.Observer, desc, handler)})
		}
	}

	_, reactions := likewisev1connect.NewReactionServiceHandler(cfg.Reactions, options)
	add(likewisev1.File_likewise_v1_reaction_proto, cfg.Reactions, reactions)

	if cfg.Admin != nil {
		_, admin := likewisev1connect.NewAdminServiceHandler(cfg.Admin, options)
		add(likewisev1.File_likewise_v1_admin_proto, cfg.Admin, admin)
	}
	if cfg.Changes != nil {
		_, changes := likewisev1connect.NewChangeServiceHandler(cfg.Changes, options)
		add(likewisev1.File_likewise_v1_changes_proto, cfg.Changes, changes)
	}
	return methods
}

const contentTypes = "application/json or application/proto (Connect), " +
	"application/grpc+proto (gRPC) or application/grpc-web+proto (gRPC-Web)"

// methodHandler passes the requests for one RPC to Connect's handler. It first rejects
// the requests that Connect would misread, or would answer with status 500.
func methodHandler(observer *rpc.Observer, method protoreflect.MethodDescriptor, next http.Handler) http.Handler {
	readOnly := rpc.IsReadOnly(method)
	usage := "send POST with the content type " + contentTypes
	if readOnly {
		usage = "send GET without a body, or POST with the content type " + contentTypes
	}
	errorWriter := connect.NewErrorWriter()

	return observed(observer, rpc.ProcedureOf(method), func(x *exchange, r *http.Request) {
		var err error
		switch {
		case r.ProtoMajor == 1 && isGRPC(r):
			// gRPC over HTTP/1.1 means that a proxy has downgraded the request. Such a proxy drops the
			// trailers that hold gRPC's status, so a successful write would look like a failure. Reject
			// the request before it changes anything.
			x.code = connect.CodeUnimplemented
			writeConnectError(x, http.StatusHTTPVersionNotSupported, x.code,
				"gRPC needs HTTP/2, nothing was changed: use grpc_pass in nginx, or call by Connect or gRPC-Web")
			return
		case r.ContentLength > MaxBodyBytes+envelopeBytes:
			err = tooLarge()
		case r.Method == http.MethodGet && readOnly:
			err = checkConnectQuery(r.URL.RawQuery)
		}
		if err != nil {
			x.code = connect.CodeOf(err)
			_ = errorWriter.Write(x, r, err) // fails only if the client has disconnected
			return
		}

		x.usage = usage
		r = r.WithContext(rpc.WithCall(r.Context(), &x.call))
		if r.Body != http.NoBody {
			r.Body = x
		}
		next.ServeHTTP(x, r)
	})
}

// isGRPC reports whether r is a gRPC request. It is false for gRPC-Web.
func isGRPC(r *http.Request) bool {
	variant, found := strings.CutPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/grpc")
	return found && !strings.HasPrefix(variant, "-web")
}

var connectParameters = []string{"connect", "encoding", "message", "base64", "compression"} //nolint:gochecknoglobals // never modified

// checkConnectQuery checks the query of a GET request in the Connect protocol.
func checkConnectQuery(raw string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return malformedQuery()
	}

	for name, values := range query {
		switch {
		case !slices.Contains(connectParameters, name):
			return invalidf("unknown query parameter %q: a GET accepts %s", truncate(name), strings.Join(connectParameters, ", "))
		case len(values) > 1:
			return repeatedParameter(name)
		case name != "message" && values[0] != truncate(values[0]): // Connect would quote the whole value
			return invalidf("the query parameter %q is too long: send one word", name)
		}
	}

	switch {
	case !query.Has("encoding"):
		return invalidf(`the query parameter "encoding" is missing: set it to json or proto`)
	case !query.Has("message"):
		return invalidf(`the query parameter "message" is missing: set it to the encoded request`)
	case len(query.Get("message")) > base64.URLEncoding.EncodedLen(MaxBodyBytes):
		return tooLarge()
	case query.Get("base64") == "" || query.Get("base64") == "0":
		return nil
	case query.Get("base64") != "1":
		return invalidf(`the query parameter "base64" must be 1 or absent`)
	}

	if _, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(query.Get("message"), "=")); err != nil {
		return invalidf(`the query parameter "message" is not base64: encode it with the characters A-Z a-z 0-9 - _`)
	}
	return nil
}

// writeConnectError writes an error in Connect's JSON format. Unlike connect.ErrorWriter, it accepts any status.
func writeConnectError(w http.ResponseWriter, status int, code connect.Code, message string) {
	body, _ := json.Marshal(map[string]string{"code": code.String(), "message": message}) // strings cannot fail

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has disconnected
}

const (
	// unknownProcedure is the metric label of requests for paths that do not exist.
	unknownProcedure = "unknown"

	notFoundMessage = "this path does not exist: RPCs are at /likewise.v1.ReactionService/<Method>, " +
		"and REST is under /v1/ (see /openapi.yaml); " +
		"AdminService, ChangeService (/v1/changes), /metrics, /debug/pprof/, reflection and Health/Watch are only on --ops-listen"
)

// unknownPathHandler returns "not found" in the protocol that the request appears to use.
func unknownPathHandler(cfg Config) http.Handler {
	errorWriter := connect.NewErrorWriter()

	return observed(cfg.Observer, unknownProcedure, func(x *exchange, r *http.Request) {
		x.code = connect.CodeUnimplemented
		switch {
		case strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
			_ = errorWriter.Write(x, r, rpc.NewError(problemNotServed, notFoundMessage)) // fails only if the client has disconnected
		case isConnect(r):
			writeConnectError(x, http.StatusNotFound, x.code, notFoundMessage)
		default:
			writeProblem(x, rpc.NewError(problemNotFound, notFoundMessage))
		}
	})
}

// isConnect reports whether r appears to use the Connect protocol.
func isConnect(r *http.Request) bool {
	contentType := r.Header.Get("Content-Type")
	hasCodec := strings.HasPrefix(contentType, "application/json") || strings.HasPrefix(contentType, "application/proto")
	return r.Method == http.MethodPost && hasCodec || r.Header.Get("Connect-Protocol-Version") != "" || r.URL.Query().Get("connect") != ""
}
