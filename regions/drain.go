package regions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

// How a node goes without a failed call.
//
// A call fails that is sent on a connection which the node closes at the same
// moment: its caller cannot know whether anybody saw it. So no connection of a
// user is closed by surprise. New ones are refused first, which a caller takes to
// another node. Then every answer says that it is the last one on its connection:
// over HTTP/1.1 by "Connection: close", over HTTP/2 by GOAWAY, which also says
// which calls were not begun. A connection of HTTP/1.1 that is not used for
// idleShare of the drain's time gets a farewell (408, RFC 9110, section 15.5.9),
// which is nothing to a caller who waits for no answer, and the answer to a call
// that was on its way: it was not begun.
//
// Meanwhile the other nodes hear that this one leaves. Until they have, it serves
// what they forward; then it tells them to ask another node, which is certain to
// have had no effect.
const (
	// idleShare is the part of DrainTimeout for which an idle connection of a user
	// stays open: callers who are busy use it in that time, and are told.
	idleShare = 5
	// partingShare is the part of DrainTimeout that those have who were told to close
	// their connections.
	partingShare = 10
	// lettingIn is how long connections that are being made have until the listener
	// is closed: a round trip around the world.
	lettingIn = 250 * time.Millisecond
	// watchersHear is how long streams go on after the health has changed.
	watchersHear = 200 * time.Millisecond
	// announceTimeout bounds the farewell, so that time is left to finish calls.
	announceTimeout = 2 * time.Second
)

var (
	errDrainTimeout    = errors.New("drain timed out")
	errAnnounceTimeout = errors.New("announcing that this node leaves took too long")
)

// drain lets the node go without a failed call, within DrainTimeout.
func (s *Server) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.cfg.DrainTimeout, errDrainTimeout)
	defer cancel()
	s.FailHealthChecks()
	// Streams have no end of their own: who watches the health hears of the
	// leaving, and is then hung up on.
	defer time.AfterFunc(watchersHear, func() { close(s.left) }).Stop()
	var both errgroup.Group
	both.Go(func() error { return s.drainBack(ctx) })
	err := errors.Join(s.drainFront(ctx), both.Wait())
	// The operators' listener closes last, so that metrics and health cover the drain.
	s.opsConns.closeUnused()
	return errors.Join(err, shutdown(ctx, s.ops, "calls of operators"))
}

// drainFront sends users elsewhere, and finishes their calls.
func (s *Server) drainFront(ctx context.Context) error {
	if guard.Parting {
		s.closeDoor(ctx)
		s.parting.Store(true)
		s.part(ctx)
	}
	s.frontConns.closeUnused()
	return shutdown(ctx, s.front, "calls of users")
}

// closeDoor refuses new connections of users, and lets in those that are made.
func (s *Server) closeDoor(ctx context.Context) {
	deafen(s.frontListener)
	select {
	case <-time.After(min(lettingIn, s.cfg.DrainTimeout/20)):
	case <-ctx.Done():
	}
	// Close resets the connections in the accept queue. A client may already have sent a call on
	// such a connection, so wait until the queue is empty.
	s.waitWhile(ctx, func() bool { return hasBacklog(s.frontListener) })
	_ = s.frontListener.Close() // it may have failed before
	<-s.frontServed
}

// part returns when no connection of a user is open, or when those that are serve a
// call or belong to callers who take no hint.
func (s *Server) part(ctx context.Context) {
	none := s.frontConns.ended()
	wait := func(d time.Duration) {
		select {
		case <-none:
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	wait(s.cfg.DrainTimeout / idleShare)
	s.frontConns.dismiss(farewell())
	wait(s.cfg.DrainTimeout / partingShare)
}

// untilParting says with every answer, once the node leaves, that it is the last
// on its connection. (Over HTTP/2 net/http makes GOAWAY of it.)
func (s *Server) untilParting(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, ok := r.Context().Value(ofConn{}).(*openConn); ok && !conn.begin(r) {
			panic(http.ErrAbortHandler) //nolint:forbidigo // how net/http is told to say nothing: the farewell is the answer
		}
		if s.parting.Load() {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
}

// drainBack tells the other nodes to go elsewhere, and finishes their calls.
func (s *Server) drainBack(ctx context.Context) error {
	s.announce(ctx)
	s.leaving.Store(true)
	if s.back == nil {
		return nil
	}
	_ = s.peerListener.Close() // it may have failed before
	<-s.peerServed
	// A node sends its first call as soon as its side of the TLS handshake ends. Closing that connection
	// would leave the call's outcome unknown, so new connections get time to start HTTP/2.
	s.waitWhile(ctx, func() bool { return slices.ContainsFunc(s.backConns.all(), (*openConn).isUnused) })
	s.backConns.closeUnused()
	return shutdown(ctx, s.back, "calls of other nodes")
}

// waitWhile polls until pending returns false, for at most a tenth of DrainTimeout.
func (s *Server) waitWhile(ctx context.Context, pending func() bool) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.DrainTimeout/10)
	defer cancel()
	for ctx.Err() == nil && pending() {
		storage.Sleep(ctx, 5*time.Millisecond)
	}
}

// announce tells the others, who will notice anyway: that it failed is logged
// and does not fail the drain.
func (s *Server) announce(ctx context.Context) {
	if s.deps.AnnounceLeaving == nil {
		return
	}
	ctx, cancel := context.WithTimeoutCause(ctx, min(announceTimeout, s.cfg.DrainTimeout/2), errAnnounceTimeout)
	defer cancel()
	if err := s.deps.AnnounceLeaving(ctx); err != nil {
		s.log.Warn("leaving unannounced", zap.Error(err))
	}
}

// shutdown stops accepting, finishes what was begun, and, when the time is up,
// breaks off the rest.
func shutdown(ctx context.Context, server *http.Server, what string) error {
	if server.Shutdown(ctx) == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("finish %s: %w", what, context.Cause(ctx)), server.Close())
}
