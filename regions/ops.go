package regions

import (
	"net/http"
	"net/http/pprof"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"
	"connectrpc.com/grpcreflect"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/console"
	"likewise/regions/internal/api"
	"likewise/regions/internal/gateway"
	"likewise/regions/internal/rpc"
	"likewise/regions/status"
)

// opsEndpoints returns the endpoints of the operators' listener. They include the users' endpoints, so that a tool such
// as grpcurl can call every service that gRPC reflection lists on this listener.
func (s *Server) opsEndpoints() gateway.Config {
	cfg := s.publicEndpoints()
	cfg.Admin = api.NewAdminService(s.apiConfig())
	if s.deps.ReadChanges != nil {
		cfg.Changes = s.deps.ReadChanges
	}
	cfg.Handlers = s.streamServices()

	// The node does not serve /debug/pprof/cmdline, because the command-line flags may contain secrets.
	cfg.Pages["/debug/pprof/"] = s.untilDrain(http.HandlerFunc(pprof.Index))
	cfg.Pages["/debug/pprof/profile"] = s.untilDrain(http.HandlerFunc(pprof.Profile))
	cfg.Pages["/debug/pprof/trace"] = s.untilDrain(http.HandlerFunc(pprof.Trace))
	cfg.Pages["/debug/routes"] = http.HandlerFunc(s.router.ServeRoutes)
	cfg.Pages[status.Path] = s.statusPage()

	toConsole := http.RedirectHandler(console.Path, http.StatusFound)
	cfg.Pages["/"] = toConsole
	cfg.Pages["/console"] = toConsole
	cfg.Pages[console.Path] = console.Handler()

	if s.deps.Gatherer != nil {
		cfg.Pages["/metrics"] = promhttp.HandlerFor(s.deps.Gatherer, promhttp.HandlerOpts{})
	}

	return cfg
}

// streamServices returns gRPC's health and reflection services, by path. Their streams have no time limit.
func (s *Server) streamServices() map[string]http.Handler {
	options := connect.WithHandlerOptions(connect.WithReadMaxBytes(gateway.MaxBodyBytes), connect.WithCompressMinBytes(rpc.MinCompress))
	reflector := grpcreflect.NewStaticReflector(
		likewisev1connect.ReactionServiceName,
		likewisev1connect.AdminServiceName,
		likewisev1connect.ChangeServiceName,
		grpchealth.HealthV1ServiceName,
	)

	services := make(map[string]http.Handler)
	mount := func(path string, handler http.Handler) { services[path] = s.untilDrain(handler) }
	mount(grpchealth.NewHandler(s.health, options))
	mount(grpcreflect.NewHandlerV1(reflector, options))
	mount(grpcreflect.NewHandlerV1Alpha(reflector, options))

	return services
}

// untilDrain lets a handler's requests run without a write timeout, and cancels them when the node drains. Without the
// cancellation, one open stream could keep the drain waiting until DrainTimeout.
func (s *Server) untilDrain(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, stop := rpc.CancelOnDrain(r.Context(), s.streams, w)
		defer stop()

		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // after a failure, the write timeout still applies
		handler.ServeHTTP(w, r.WithContext(ctx))
	})
}
