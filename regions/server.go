package regions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"connectrpc.com/grpchealth"
	"github.com/creasty/defaults"
	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/graceful"
	"likewise/regions/internal/inflight"
	"likewise/regions/internal/peer"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
)

// Server serves the users, the operators and the peers of one node.
type Server struct {
	cfg  Config
	deps Deps

	observer  *rpc.Observer
	auth      *auth.Authenticator
	limiter   *limits.Limiter
	counts    *countcache.Cache
	budget    *inflight.Budget
	router    *peer.Router
	reactions *api.ReactionService

	health     *grpchealth.StaticChecker
	unhealthy  atomic.Bool     // set by FailHealthChecks
	streams    context.Context //nolint:containedctx // endStreams cancels it during the drain, which ends all streams
	endStreams context.CancelFunc

	proxyWarning sync.Once // see warnOfUnknownProxy

	publicHTTP, opsHTTP          *http.Server
	publicListener, peerListener net.Listener // peerListener is nil if this node runs alone

	publicServer *graceful.Server
	plainServer  *graceful.Server // nil if Config.PlainListener is nil
	peerServer   *graceful.Server // nil if this node runs alone
	opsServer    *graceful.Server // nil if Config.OpsListener is nil
}

// New validates cfg and builds a Server. It calls [Listen] for each address that has no listener
// in cfg, and starts no goroutine. The caller must then call Run or Close.
func New(cfg Config, deps Deps) (*Server, error) {
	if err := errors.Join(cfg.Validate(), deps.validate()); err != nil {
		return nil, fmt.Errorf("configure the server:\n%w", err)
	}

	defaults.MustSet(&cfg)
	s := &Server{
		cfg:    cfg,
		deps:   deps.withDefaults(),
		health: grpchealth.NewStaticChecker(likewisev1connect.ReactionServiceName),
	}
	s.streams, s.endStreams = context.WithCancel(context.Background()) //nolint:forbidigo // streams outlive the context of Run

	for _, step := range []func() error{s.listen, s.buildComponents, s.buildServers} {
		if err := step(); err != nil {
			s.Close()
			return nil, fmt.Errorf("create the server: %w", err)
		}
	}

	return s, nil
}

// buildComponents creates the components of the node, each after the components that it depends on.
func (s *Server) buildComponents() (err error) {
	s.observer = rpc.NewObserver(s.deps.Log, s.deps.Registerer)
	s.limiter = limits.New(s.cfg.Limits, s.deps.Registerer)

	if s.auth, err = auth.New(s.cfg.Auth, s.deps.Log, s.deps.Registerer); err != nil {
		return err
	}

	s.budget = inflight.New(s.cfg.TrustedProxies, s.deps.Registerer)
	if s.counts, err = countcache.New(s.cfg.Counts, s.deps.Store, s.deps.Clock, s.deps.Registerer); err != nil {
		return err
	}

	if s.router, err = peer.New(s.cfg.Peers, s.peerDeps()); err != nil {
		return err
	}

	s.reactions = api.NewReactionService(s.apiConfig())
	return nil
}

func (s *Server) peerDeps() peer.Deps {
	return peer.Deps{
		Node:         s.cfg.Node,
		Region:       s.cfg.Region,
		Routes:       s.deps.Routes,
		Store:        limitedStore{Store: s.deps.Store, server: s, commit: limits.ShareWrites(visitorCommits, s.deps.Store.Set)},
		DatabaseDown: s.databaseDown,
		Identity:     s.deps.Store.Identity,
		OnCommit:     s.counts.ApplyWrite,
		Health:       s.ownHealth,
		Deadline:     s.cfg.Deadline,
		MaxDeadline:  s.cfg.MaxDeadline,
		ReportHops:   s.cfg.ReportHops,
		Observer:     s.observer,
		Log:          s.deps.Log,
		Tracer:       s.deps.Tracer,
		Registerer:   s.deps.Registerer,
	}
}

func (s *Server) apiConfig() api.Config {
	cfg := api.Config{
		Router:                s.router,
		Counts:                s.counts,
		Limiter:               s.limiter,
		Authenticator:         s.auth,
		Observer:              s.observer,
		VideoStates:           s.deps.Store,
		UserData:              s.deps.UserData,
		Eraser:                s.deps.Eraser,
		Merger:                s.deps.Merger,
		ReadOwn:               s.deps.ReadOwn,
		Clears:                s.deps.Clears,
		Ranker:                s.deps.Ranker,
		Reconciler:            s.deps.Reconciler,
		Clock:                 s.deps.Clock,
		Audit:                 s.deps.Log.Named(AuditLogger),
		Registerer:            s.deps.Registerer,
		TrustedProxies:        s.cfg.TrustedProxies,
		LoadTimeout:           s.cfg.Deadline,
		Dislikes:              likewisev1.DislikeMode(likewisev1.DislikeMode_value["DISLIKES_"+strings.ToUpper(s.cfg.Dislikes)]),
		VideoIDs:              s.cfg.VideoIDs,
		WatchReloadRate:       s.cfg.Limits.CacheMisses,
		WatchStreams:          s.cfg.WatchStreams,
		WatchStreamsPerClient: s.cfg.WatchStreamsPerClient,
	}
	if !s.cfg.PrivateCounts {
		cfg.HTTPMaxAge = s.cfg.HTTP.CountsMaxAge
	}

	return cfg
}

// PublicAddr returns the host:port of the users' listener.
func (s *Server) PublicAddr() string { return s.publicListener.Addr().String() }

// UnderPressure reports whether clients have recently reached a limit on connections or on the memory of requests.
func (s *Server) UnderPressure() bool { return s.budget.UnderPressure() }

// PeerAddr returns the host:port of the listener for other nodes, or "" if this node runs alone.
func (s *Server) PeerAddr() string {
	if s.peerListener == nil {
		return ""
	}
	return s.peerListener.Addr().String()
}

// LoadKeys loads the keys that verify tokens. It returns an *auth.KeysError if a key file is unusable. Run also calls
// LoadKeys; an earlier call detects a bad file before the node is reported as ready.
func (s *Server) LoadKeys(ctx context.Context) error { return s.auth.LoadKeys(ctx) }

// Open makes the listeners accept connections; their requests wait until Run starts. Run also calls Open. Call Open
// yourself before you report the node as ready, or its first clients may be refused.
func (s *Server) Open() (err error) {
	for _, server := range s.servers() {
		err = errors.Join(err, server.Open())
	}
	return err
}

// Run serves until ctx ends or a listener fails, and then drains the node. It returns after all
// its goroutines have ended. It returns nil if ctx ended and every call in flight finished.
// Call Run once. Deps.Store must work until Run returns.
func (s *Server) Run(ctx context.Context) error {
	err := s.LoadKeys(ctx) // without the keys, the node would reject its first callers
	if err == nil {
		err = s.Open()
	}
	if err != nil {
		s.Close()
		return err
	}

	defer s.router.Close()
	defer s.counts.Close()

	g, running := errgroup.WithContext(ctx)
	for _, server := range s.servers() {
		g.Go(server.Serve)
	}
	for _, run := range []func(context.Context){s.auth.Run, s.counts.Run, s.reactions.Run, s.router.Run} {
		g.Go(func() error {
			run(running)
			return nil
		})
	}
	g.Go(func() error {
		<-running.Done()
		return s.drain(context.WithoutCancel(ctx))
	})

	return g.Wait()
}

// Close closes the listeners of a Server that has not run.
func (s *Server) Close() {
	for _, listener := range []net.Listener{s.publicListener, s.peerListener, s.cfg.PlainListener, s.cfg.OpsListener} {
		if listener != nil {
			_ = listener.Close() // the listener has accepted no connection
		}
	}
}
