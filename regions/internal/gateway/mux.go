package gateway

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"

	"connectrpc.com/grpchealth"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/guard"
	"likewise/regions/internal/rpc"
)

const (
	// MaxBodyBytes limits the size of a request message, also after decompression, and so limits the cost of
	// decoding. A batch of 100 video ids of 160 bytes fits. A client must split a batch of longer ids.
	MaxBodyBytes = 16 << 10
	// MaxHeaderBytes limits the total size of a request's URL and headers. A JWT with 300 user groups takes about half.
	// Set http.Server.MaxHeaderBytes to a larger value: when an HTTP/2 request exceeds the server's limit, net/http
	// closes the whole connection instead of rejecting only that request.
	MaxHeaderBytes = 32 << 10
	// maxHeaderFields limits the number of a request's headers and declared trailers. A browser behind a CDN sends about 40.
	maxHeaderFields = 128
)

// Config lists the services and pages of one listener.
type Config struct {
	// Reactions is required.
	Reactions likewisev1connect.ReactionServiceHandler
	// Watch implements WatchCounts for Server-Sent Events. It is required.
	Watch func(context.Context, *likewisev1.WatchCountsRequest, rpc.Stream) error
	// Health implements gRPC's Health/Check. It is required.
	Health grpchealth.Checker
	// Admin is the AdminService. Set it only for the operators' listener. If it is set, CORSOrigins is ignored.
	Admin likewisev1connect.AdminServiceHandler
	// Changes is the ChangeService. Set it only for the operators' listener.
	Changes likewisev1connect.ChangeServiceHandler

	// Chain holds the interceptors that run around every method of every service. It must contain RejectUndecodable.
	Chain rpc.Chain
	// Observer records the metrics of requests that are rejected before they reach the interceptors. It is required.
	Observer *rpc.Observer
	// Log is required.
	Log *zap.Logger

	// CORSOrigins lists the origins whose web pages may call the API.
	CORSOrigins Origins
	// PublicCounts lets web pages of every origin read the stream of counts.
	PublicCounts bool
	// IssueVisitorToken returns a new or renewed token for an anonymous user. Nil disables POST /v1/visitors.
	IssueVisitorToken func(*http.Request) (string, error)
	// IndexPage is the HTML document at "/". If it is nil, that path is not found.
	IndexPage []byte

	// Pages and Handlers map additional paths to handlers that run without the interceptors. Pages accept only GET and
	// HEAD, whereas Handlers accept every method. The key "/a/" also matches "/a/b", but not "/a/b/c".
	Pages, Handlers map[string]http.Handler
}

// New returns the handler for one listener.
func New(cfg Config) http.Handler {
	methods := serviceMethods(cfg)
	m := &mux{
		cfg:     cfg,
		paths:   make(map[string]http.Handler),
		rest:    restHandler(cfg.Observer, restRoutes(cfg.Chain, methods)),
		unknown: unknownPathHandler(cfg),
	}

	for _, method := range methods {
		m.paths[rpc.ProcedureOf(method.desc)] = method.connect
	}
	m.paths[healthCheckPath] = healthCheckHandler(cfg.Health)
	m.paths[eventsPath] = eventsHandler(cfg)
	for _, path := range []string{eventsPath, likewisev1connect.ReactionServiceWatchCountsProcedure} {
		m.paths[path] = limitStream(cfg.Observer, m.paths[path])
	}

	m.paths[visitorsPath] = visitorsHandler(cfg)
	maps.Copy(m.paths, pageHandlers(cfg))
	maps.Copy(m.paths, cfg.Handlers)

	if cfg.Admin != nil {
		return noStore(m)
	}
	return noStore(allowOrigins(cfg.CORSOrigins, cfg.Log, m))
}

// noStore sets a Cache-Control header that forbids HTTP caches to store the response. A service method can overwrite
// that header to allow caching.
func noStore(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "private, no-store")
		next.ServeHTTP(w, r)
	})
}

// mux routes a request by its path. http.ServeMux is unsuitable, because it redirects
// a path that contains "..", which is a valid video id.
type mux struct {
	cfg     Config
	paths   map[string]http.Handler
	rest    http.Handler // serves the other paths under /v1/
	unknown http.Handler
}

func (m *mux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer m.recoverPanic(r)

	size, fields := headerSize(r) // before limitEcho shortens headers
	if guard.SmallErrors {
		limitEcho(r)
	}

	if size > MaxHeaderBytes || fields > maxHeaderFields {
		message := fmt.Sprintf("the URL and headers exceed %d bytes or %d fields: send fewer ids, fewer headers or a shorter token",
			MaxHeaderBytes, maxHeaderFields)
		rejectHandler(m.cfg.Observer, unknownProcedure, rpc.NewError(problemHeaders, message)).ServeHTTP(w, r)
		return
	}

	if r.ProtoMajor == 2 {
		w = smallFrames{w}
	}
	m.handlerFor(rawPath(r.URL)).ServeHTTP(w, r)
}

func (m *mux) handlerFor(path string) http.Handler {
	if handler, ok := m.paths[path]; ok {
		return handler
	}
	if path == "/v1" || strings.HasPrefix(path, "/v1/") {
		return m.rest
	}

	// Send a path such as /debug/pprof/heap to the handler of /debug/pprof/. Exclude paths that contain "%": a client
	// could otherwise request /debug/pprof/%68eap to bypass a proxy that blocks /debug/pprof/heap.
	if end := strings.LastIndexByte(path, '/'); end > 0 && !strings.Contains(path, "%") {
		if handler, ok := m.paths[path[:end+1]]; ok {
			return handler
		}
	}
	return m.unknown
}

// recoverPanic logs a panic as an error and aborts the request. It handles the panics that the RPC interceptors do not
// catch. Without recoverPanic, these panics would appear only in net/http's debug-level log.
func (m *mux) recoverPanic(r *http.Request) {
	switch reason := recover(); reason {
	case nil:
		return
	case http.ErrAbortHandler:
	default:
		m.cfg.Observer.CountPanic()
		m.cfg.Log.Error("request panicked", zap.String("path", r.URL.Path), zap.Any("reason", reason), zap.ByteString("stack", debug.Stack()))
	}

	panic(http.ErrAbortHandler) //nolint:forbidigo // net/http recovers from this panic
}

func headerSize(r *http.Request) (size, fields int) {
	size = len(r.RequestURI)
	fields = len(r.Trailer)

	for name, values := range r.Header {
		fields += len(values)
		for _, value := range values {
			size += len(name) + len(value)
		}
	}
	return size, fields
}

// rawPath returns the path exactly as the client sent it, without percent-decoding. If routes matched the decoded path,
// a client could request /%6detrics to bypass a proxy that blocks /metrics. URL.EscapedPath alone is not enough, because
// it re-encodes a path that contains a character such as "|".
func rawPath(u *url.URL) string {
	if !guard.RawPath {
		return u.Path
	}

	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}
