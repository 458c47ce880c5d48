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
	// streamGrace is how long streams stay open after the health checks have begun to fail.
	// In that time, a client of Health/Watch receives the new status.
	streamGrace = 200 * time.Millisecond
	// announceTimeout is how long the drain waits for Deps.AnnounceLeaving. The wait is short, so that calls in flight
	// can still finish within DrainTimeout.
	announceTimeout = 2 * time.Second
)

// drain stops the node within DrainTimeout, and lets the calls in flight finish. The public server and the peer server
// shut down concurrently. The operators' server shuts down last, so that metrics and health checks stay available
// during the drain.
func (s *Server) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.cfg.DrainTimeout, graceful.ErrTimeout)
	defer cancel()
	s.FailHealthChecks()
	defer time.AfterFunc(streamGrace, s.endStreams).Stop()
	var peers errgroup.Group
	peers.Go(func() error { return s.drainPeers(ctx) })
	err := errors.Join(shutdown(ctx, s.publicServer, "users"), peers.Wait())
	return errors.Join(err, shutdown(ctx, s.opsServer, "operators"))
}

// drainPeers announces that this node is leaving, and serves forwarded calls during the announcement. It then rejects
// new forwarded calls before they change anything, so that the forwarding nodes can try another node. Last, it shuts
// down the server for peers.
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

// shutdown shuts down a server, which may be nil. The parameter callers, such as "users", appears only in the error.
func shutdown(ctx context.Context, server *graceful.Server, callers string) error {
	if server == nil {
		return nil
	}
	if err := server.Shutdown(ctx); err != nil {
		return fmt.Errorf("finish calls of %s: %w", callers, err)
	}
	return nil
}
