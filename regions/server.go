package regions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"connectrpc.com/grpchealth"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/watch"
	"likewise/regions/limits"
)

// Server is the front door of one node, and, if the node has peers, the door
// through which they come.
type Server struct {
	cfg     Config
	deps    Deps
	log     *zap.Logger
	metrics *metrics
	auth    *auth.Authenticator
	counts  *countcache.Cache
	router  *router
	limiter *limits.Limiter
	hub     *watch.Hub
	peers   *peerClient // nil: this node runs alone
	health  *grpchealth.StaticChecker
	unready atomic.Bool   // health checks fail
	parting atomic.Bool   // users are told to go elsewhere
	leaving atomic.Bool   // other nodes are
	left    chan struct{} // closed when streams must end

	frontListener net.Listener
	front         *http.Server
	frontConns    openConns
	frontServed   chan struct{} // closed when no connection of a user is accepted any more
	peerServed    chan struct{} // closed when no connection of another node is accepted any more
	peerListener  net.Listener  // nil: this node runs alone
	back          *http.Server  // nil: this node runs alone
	backConns     openConns
	ops           *http.Server
	opsConns      openConns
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
	if deps.ReadOwn == nil {
		deps.ReadOwn = noOwnReader
	}
	if deps.Silence == nil {
		deps.Silence = func() time.Duration { return 0 }
	}
	s := &Server{cfg: cfg.withDefaults(), deps: deps, log: deps.Log, metrics: newMetrics()}
	s.left, s.frontServed, s.peerServed = make(chan struct{}), make(chan struct{}), make(chan struct{})
	if err := errors.Join(s.assemble(), s.listen()); err != nil {
		s.Close()
		return nil, fmt.Errorf("open the front door: %w", err)
	}
	return s, nil
}

// assemble makes everything but the listeners.
func (s *Server) assemble() error {
	s.health = grpchealth.NewStaticChecker(likewisev1connect.ReactionServiceName)
	avoided := newPeerHealth()
	var authErr, countsErr, peersErr, backErr, frontErr, opsErr error
	s.auth, authErr = auth.New(s.cfg.Auth, s.log, s.deps.Registerer)
	s.counts, countsErr = countcache.New(s.cfg.Counts, s.deps.Store, s.deps.Clock, s.deps.Registerer)
	s.limiter = limits.New(s.cfg.Limits, s.deps.Registerer)
	if s.cfg.Peers != nil {
		s.deps.Store = limitedStore{s.deps.Store, s.limiter, s.writeShare} // a single node already sees all writes of a user
		s.peers, peersErr = newPeerClient(s.cfg.Peers, avoided, s.metrics)
		s.back, backErr = s.backServer()
	}
	s.router = &router{
		node:   s.cfg.Node,
		region: s.cfg.Region,
		routes: s.deps.Routes,
		store:  s.deps.Store,
		peers:  s.peers,
		health: avoided,
		silent: s.silent,

		reportHops: s.cfg.ReportHops,
	}
	s.hub = s.newHub()
	s.front, frontErr = s.frontServer()
	s.ops, opsErr = s.opsServer()
	return errors.Join(authErr, countsErr, peersErr, backErr, frontErr, opsErr, s.metrics.register(s.deps.Registerer, s.deps.Routes, avoided))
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
	accept := func(server *http.Server, l net.Listener, served chan<- struct{}) error {
		defer close(served)
		err := serve(server, l)
		if stopping.Err() != nil && errors.Is(err, net.ErrClosed) {
			return nil // the drain has closed the listener
		}
		return err
	}
	g.Go(func() error { return accept(s.front, s.frontListener, s.frontServed) })
	if s.cfg.OpsListener != nil {
		g.Go(func() error { return serve(s.ops, s.cfg.OpsListener) })
	}
	g.Go(func() error {
		s.auth.Run(stopping)
		return nil
	})
	g.Go(func() error {
		s.hub.Run(stopping)
		return nil
	})
	if s.peers != nil {
		g.Go(func() error { return accept(s.back, s.peerListener, s.peerServed) })
		g.Go(func() error { return s.router.health.run(stopping, s.peers, s.deps.Routes) })
	}
	g.Go(func() error {
		<-stopping.Done()
		return s.drain(context.WithoutCancel(ctx))
	})
	err := g.Wait()
	s.counts.Close()
	if s.peers != nil {
		s.peers.close()
	}
	return err
}

// serve runs server until it is shut down.
func serve(server *http.Server, l net.Listener) (err error) {
	if server.TLSConfig != nil {
		err = server.ServeTLS(l, "", "")
	} else {
		err = server.Serve(l)
	}
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", l.Addr(), err)
	}
	return nil
}
