package regions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/grpchealth"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/api"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/graceful"
	"likewise/regions/internal/peer"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
)

// Server is the front door of one node, and, if the node has peers, the door
// through which they come.
type Server struct {
	cfg       Config
	deps      Deps
	log       *zap.Logger
	observer  *rpc.Observer
	auth      *auth.Authenticator
	counts    *countcache.Cache
	router    *peer.Router
	limiter   *limits.Limiter
	reactions *api.ReactionService
	health    *grpchealth.StaticChecker
	unready   atomic.Bool   // health checks fail
	left      chan struct{} // closed when streams must end

	frontListener net.Listener
	front         *http.Server
	peerListener  net.Listener // nil: this node runs alone
	back          *http.Server // nil: this node runs alone
	ops           *http.Server
	servers       servers
}

// servers run and shut down the node's HTTP servers.
type servers struct {
	public *graceful.Server
	peer   *graceful.Server // nil: this node runs alone
	ops    *graceful.Server // nil: Config.OpsListener is nil
}

func (s servers) all() []*graceful.Server {
	return slices.DeleteFunc([]*graceful.Server{s.public, s.peer, s.ops}, func(server *graceful.Server) bool { return server == nil })
}

// New checks cfg, takes the addresses for which it was given no listener, as Listen
// does, and starts nothing. From then on the addresses are known. Whoever does not call Run calls Close.
func New(cfg Config, deps Deps) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configure the front door:\n%w", err)
	}
	if deps.Store == nil || deps.Routes == nil || deps.Clock == nil {
		return nil, errors.New("configure the front door: Store, Routes and Clock are required")
	}
	if deps.Log == nil {
		deps.Log = zap.NewNop()
	}
	if deps.Silence == nil {
		deps.Silence = func() time.Duration { return 0 }
	}
	s := &Server{cfg: cfg.withDefaults(), deps: deps, log: deps.Log, observer: rpc.NewObserver(deps.Log, deps.Registerer)}
	s.left = make(chan struct{})
	if err := errors.Join(s.assemble(), s.listen()); err != nil {
		s.Close()
		return nil, fmt.Errorf("open the front door: %w", err)
	}
	s.servers.public = graceful.New(s.front, s.frontListener, graceful.Config{Timeout: s.cfg.DrainTimeout, FinalResponse: finalResponse()})
	if s.peerListener != nil {
		s.servers.peer = graceful.New(s.back, s.peerListener, graceful.Config{Timeout: s.cfg.DrainTimeout})
	}
	if s.cfg.OpsListener != nil {
		s.servers.ops = graceful.New(s.ops, s.cfg.OpsListener, graceful.Config{Timeout: s.cfg.DrainTimeout})
	}
	return s, nil
}

// assemble makes everything but the listeners.
func (s *Server) assemble() error {
	s.health = grpchealth.NewStaticChecker(likewisev1connect.ReactionServiceName)
	var authErr, countsErr, frontErr, opsErr error
	s.auth, authErr = auth.New(s.cfg.Auth, s.log, s.deps.Registerer)
	s.counts, countsErr = countcache.New(s.cfg.Counts, s.deps.Store, s.deps.Clock, s.deps.Registerer)
	s.limiter = limits.New(s.cfg.Limits, s.deps.Registerer)
	if s.cfg.Peers != nil {
		s.deps.Store = limitedStore{s.deps.Store, s.limiter, s.writeShare} // a single node already sees all writes of a user
	}
	router, err := peer.New(s.cfg.Peers, peer.Deps{
		Node: s.cfg.Node, Region: s.cfg.Region, Routes: s.deps.Routes, Store: s.deps.Store,
		DatabaseDown: s.silent, OnCommit: s.counts.ApplyWrite,
		Deadline: s.cfg.Deadline, MaxDeadline: s.cfg.MaxDeadline, ReportHops: s.cfg.ReportHops,
		Observer: s.observer, Registerer: s.deps.Registerer,
	})
	if err != nil {
		return err
	}
	s.router = router
	if s.cfg.Peers != nil {
		s.back = s.httpServer(nil)
		router.ConfigureServer(s.back)
	}
	s.reactions = api.NewReactionService(s.apiConfig())
	s.front, frontErr = s.frontServer()
	s.ops, opsErr = s.opsServer()
	return errors.Join(authErr, countsErr, frontErr, opsErr)
}

// apiConfig connects the services of likewise.v1 to the node's components.
func (s *Server) apiConfig() api.Config {
	cfg := api.Config{
		Router: s.router, Counts: s.counts, Limiter: s.limiter, Authenticator: s.auth, Observer: s.observer,
		VideoStates: s.deps.Store, UserData: s.deps.UserData, ReadOwn: s.deps.ReadOwn, Reconciler: s.deps.Reconciler,
		Clock: s.deps.Clock, Audit: s.log.Named(AuditLogger), Registerer: s.deps.Registerer,
		TrustedProxies: s.cfg.TrustedProxies, LoadTimeout: s.cfg.Deadline,
		WatchStreams: s.cfg.WatchStreams, WatchStreamsPerClient: s.cfg.WatchStreamsPerClient,
	}
	if !s.cfg.PrivateCounts {
		cfg.HTTPMaxAge = s.cfg.HTTP.CountsMaxAge
	}
	return cfg
}

func (s *Server) listen() error {
	var frontErr, peerErr error
	s.frontListener, frontErr = orListen(s.cfg.Listener, s.cfg.Listen, "Listen")
	if s.cfg.Peers != nil {
		s.peerListener, peerErr = orListen(s.cfg.Peers.Listener, s.cfg.Peers.Listen, "Peers.Listen")
	}
	return errors.Join(frontErr, peerErr)
}

func orListen(given net.Listener, addr, field string) (net.Listener, error) {
	if given != nil {
		return given, nil
	}
	opened, err := Listen(context.Background(), addr) //nolint:forbidigo // binding a port does not block
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w", field, addr, err)
	}
	return opened, nil
}

// Listen reserves a TCP address for a Server. On Linux, the listener refuses connections until
// Server.Open is called, so that clients of a starting node try another node at once. A listener
// for port 0 accepts connections from the start.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	return graceful.Listen(ctx, addr)
}

// Open makes the listeners accept connections, which then wait for Run. Run calls Open too. Call
// Open first to report the node as ready only after its addresses accept connections.
func (s *Server) Open() (err error) {
	for _, server := range s.servers.all() {
		err = errors.Join(err, server.Open())
	}
	return err
}

// FrontAddr is the host:port where users call.
func (s *Server) FrontAddr() string { return s.frontListener.Addr().String() }

// PeerAddr is the host:port where other nodes call. It is empty if this node
// runs alone.
func (s *Server) PeerAddr() string {
	if s.peerListener == nil {
		return ""
	}
	return s.peerListener.Addr().String()
}

// Close closes the listeners of a Server that never ran.
func (s *Server) Close() {
	for _, l := range []net.Listener{s.frontListener, s.peerListener, s.cfg.OpsListener} {
		if l != nil {
			_ = l.Close() // nothing was ever accepted
		}
	}
}

// LoadKeys loads the key sets that verify tokens. A failure is an *auth.KeysError. Run loads them too;
// call LoadKeys first to get that error before the node announces that it is ready.
func (s *Server) LoadKeys(ctx context.Context) error { return s.auth.LoadKeys(ctx) }

// begin has the keys of tokens before the first caller comes, who would be refused.
func (s *Server) begin(ctx context.Context) error {
	if err := s.LoadKeys(ctx); err != nil {
		return err
	}
	return s.Open()
}

// Run serves until ctx ends or a listener fails, and then drains. It returns
// after everything that it started has stopped. If ctx ended and all calls in
// flight could be finished, it returns nil. Call it once; the Store must work
// until it returns.
func (s *Server) Run(ctx context.Context) error {
	if err := s.begin(ctx); err != nil {
		s.Close()
		return err
	}
	g, stopping := errgroup.WithContext(ctx)
	for _, server := range s.servers.all() {
		g.Go(server.Serve)
	}
	g.Go(func() error {
		s.auth.Run(stopping)
		return nil
	})
	g.Go(func() error {
		s.reactions.Run(stopping)
		return nil
	})
	g.Go(func() error {
		s.router.Run(stopping)
		return nil
	})
	g.Go(func() error {
		<-stopping.Done()
		return s.drain(context.WithoutCancel(ctx))
	})
	err := g.Wait()
	s.counts.Close()
	s.router.Close()
	return err
}
