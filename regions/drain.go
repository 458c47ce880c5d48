package regions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/regions/internal/graceful"
)

const (
	// streamGrace is how long a draining node keeps streams open after it starts to fail its health checks. The delay
	// lets Health/Watch streams deliver the failing status to their clients.
	streamGrace = 200 * time.Millisecond
	// announceTimeout is how long the drain waits for Deps.AnnounceLeaving. The wait is short, so that calls in flight
	// can still finish within DrainTimeout.
	announceTimeout = 2 * time.Second
)

// drain stops the node within DrainTimeout, and lets the calls in flight finish. The public servers and the peer server
// shut down concurrently. The operators' server shuts down last, so that metrics and health checks stay available
// during the drain.
func (s *Server) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.cfg.DrainTimeout, graceful.ErrTimeout)
	defer cancel()

	s.FailHealthChecks()
	defer time.AfterFunc(streamGrace, s.endStreams).Stop()

	var others errgroup.Group
	others.Go(func() error { return shutdown(ctx, s.plainServer, "users without TLS") })
	others.Go(func() error { return s.drainPeers(ctx) })
	err := errors.Join(shutdown(ctx, s.publicServer, "users"), others.Wait())

	return errors.Join(err, shutdown(ctx, s.opsServer, "operators"))
}

// drainPeers tells the other nodes that this node is leaving, and then shuts down the server that they call. After the
// announcement, this node rejects forwarded calls without running them, so the sender can safely try another node.
func (s *Server) drainPeers(ctx context.Context) error {
	if s.deps.AnnounceLeaving != nil {
		announceCtx, cancel := context.WithTimeout(ctx, min(announceTimeout, s.cfg.DrainTimeout/2))
		defer cancel()

		if err := s.deps.AnnounceLeaving(announceCtx); err != nil {
			s.deps.Log.Warn("cannot announce that this node is leaving; other nodes will detect it later", zap.Error(err))
		}
	}

	s.router.StartDraining()
	return shutdown(ctx, s.peerServer, "other nodes")
}

// shutdown shuts down server, and does nothing if server is nil. The parameter callers names the server's clients, such
// as "users", for the error message.
func shutdown(ctx context.Context, server *graceful.Server, callers string) error {
	if server == nil {
		return nil
	}

	if err := server.Shutdown(ctx); err != nil {
		return fmt.Errorf("finish calls of %s: %w", callers, err)
	}
	return nil
}
