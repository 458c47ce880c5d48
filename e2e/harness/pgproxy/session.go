package pgproxy

import (
	"bufio"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgproto3"
)

// session pairs a client connection with a server connection. One goroutine forwards each direction.
type session struct {
	proxy          *Proxy
	client, server net.Conn
	application    string        // the client's application_name
	finder         *commitFinder // used only by forwardRequests

	backendPID atomic.Uint32
	// detached is true after a fault has stopped all forwarding between the client and the server.
	detached atomic.Bool
	// commitPending is true while the session waits for the result of a COMMIT that a fault has delayed.
	commitPending atomic.Bool
	// commitResult receives the result of a COMMIT that a fault has delayed. The channel is closed when the session
	// stops reading from the server.
	commitResult chan Outcome
}

func newSession(p *Proxy, client, server net.Conn, application string) *session {
	return &session{
		proxy:        p,
		client:       client,
		server:       server,
		application:  application,
		finder:       newCommitFinder(),
		commitResult: make(chan Outcome, 1),
	}
}

// run forwards messages until either side disconnects, and then closes both connections.
func (s *session) run(ctx context.Context) {
	var directions sync.WaitGroup
	directions.Go(func() {
		s.forwardRequests(ctx)
		s.close(ctx)
	})
	directions.Go(func() {
		s.forwardReplies(ctx)
		close(s.commitResult)
		s.close(ctx)
	})
	directions.Wait()
}

// close closes both connections. During a [BlackHole] fault it first waits until the fault heals, because a real
// network outage would also keep the TCP FIN packets from arriving.
func (s *session) close(ctx context.Context) {
	_ = s.proxy.awaitLink(ctx)
	_ = s.client.Close()
	_ = s.server.Close()
}

// forwardRequests forwards the client's messages to the server until a connection fails.
func (s *session) forwardRequests(ctx context.Context) {
	r := bufio.NewReader(s.client)
	for {
		flush, readErr := readFlush(r)
		if s.proxy.awaitLink(ctx) != nil {
			return
		}
		if !s.detached.Load() && s.forwardFlush(ctx, flush) != nil {
			return
		}
		if readErr != nil {
			return
		}
	}
}

// forwardFlush sends a batch of client messages to the server, unless a COMMIT in the batch triggers a fault.
func (s *session) forwardFlush(ctx context.Context, flush []frame) error {
	commits, err := s.finder.find(flush)
	if err != nil {
		return err
	}

	for _, start := range commits {
		if a := s.proxy.trigger(commitSent, s.application); a != nil {
			return s.interruptCommit(ctx, a, flush, start)
		}
	}

	return s.sendToServer(flush)
}

func (s *session) sendToServer(frames []frame) error {
	_, err := s.server.Write(slices.Concat(frames...))
	return err
}

// interruptCommit applies the fault to a COMMIT: it drops the COMMIT, or delays it until the fault heals. The
// parameter flush is a batch of client messages, and the COMMIT's messages begin at the index start.
func (s *session) interruptCommit(ctx context.Context, a *ArmedFault, flush []frame, start int) error {
	if a.fault.delivery == delayFlush {
		start = 0
	}

	s.commitPending.Store(true)
	err := s.sendToServer(flush[:start])
	s.detachClient(a)

	if err != nil || a.fault.delivery == dropCommit {
		_ = s.server.Close()
		a.setOutcome(NotCommitted)
		a.markTriggered()
		return err
	}

	a.markTriggered()
	a.setOutcome(s.commitAfterHeal(ctx, a, flush[start:]))
	return nil
}

// commitAfterHeal waits until the fault heals, sends the delayed COMMIT to the server, and returns the COMMIT's
// outcome. The parameter held contains the COMMIT and the other delayed messages.
func (s *session) commitAfterHeal(ctx context.Context, a *ArmedFault, held []frame) Outcome {
	if a.awaitHeal(ctx, nil) != nil {
		return NotCommitted
	}

	// A write error needs no handling: it means that the connection is closed, and s.commitResult still yields an
	// outcome.
	_ = s.sendToServer(held)
	return <-s.commitResult // Unknown if the server disconnected without a reply
}

// detachClient stops forwarding messages between the client and the server. It also closes the client's connection,
// unless the fault is meant to leave the client waiting for a reply, as [StallCommit] is.
func (s *session) detachClient(a *ArmedFault) {
	s.proxy.detachedBackends.Store(s.backendPID.Load(), true)
	s.detached.Store(true)
	if !a.fault.stallClient {
		_ = s.client.Close()
	}
}

// forwardReplies forwards the server's messages to the client until a connection fails. It
// collects messages while more input is buffered, and sends them in one write.
func (s *session) forwardReplies(ctx context.Context) {
	r := bufio.NewReader(s.server)
	var replies []byte
	for {
		f, err := readFrame(r)
		if err != nil {
			_ = s.sendToClient(ctx, replies)
			return
		}

		a := s.inspectReply(f)
		if a != nil && a.fault.When == commitAcknowledged {
			_ = s.sendToClient(ctx, replies) // the client still gets the replies to earlier statements
			s.detachClient(a)
			a.setOutcome(Committed)
			a.markTriggered()
			continue
		}

		replies = append(replies, f...)
		switch {
		case a != nil: // the fault blocks traffic only after this reply, so bypass sendToClient, which would wait
			_, err = s.client.Write(replies)
			a.markTriggered()
		case r.Buffered() == 0:
			err = s.sendToClient(ctx, replies)
		default:
			continue
		}
		if err != nil {
			return
		}

		replies = replies[:0]
	}
}

// sendToClient writes replies to the client, after any wait that a fault imposes. If a fault has disconnected or
// stalled the client, sendToClient discards the replies and returns nil. An error would close the server connection,
// which a delayed COMMIT still needs.
func (s *session) sendToClient(ctx context.Context, replies []byte) error {
	if err := s.proxy.awaitLink(ctx); err != nil {
		return err
	}

	if len(replies) == 0 || s.detached.Load() {
		return nil
	}
	if _, err := s.client.Write(replies); err != nil && !s.detached.Load() {
		return err
	}
	return nil
}

// inspectReply updates the session from a server message. It returns the fault that the message
// triggers, or nil.
func (s *session) inspectReply(f frame) *ArmedFault {
	switch f.kind() {
	case msgBackendKeyData:
		var m pgproto3.BackendKeyData
		if m.Decode(f.body()) == nil {
			s.backendPID.Store(m.ProcessID)
		}
	case msgCommandComplete:
		switch string(f.body()) {
		case "COMMIT\x00":
			s.reportCommit(Committed)
			return s.proxy.trigger(commitAcknowledged, s.application)
		case "ROLLBACK\x00": // the reply to COMMIT in an aborted transaction
			s.reportCommit(NotCommitted)
		}
	case msgErrorResponse:
		s.reportCommit(NotCommitted)
	case msgReadyForQuery:
		if string(f.body()) == "T" { // a transaction is open
			return s.proxy.trigger(idleInTransaction, s.application)
		}
	}
	return nil
}

// reportCommit sends the outcome of a delayed COMMIT to commitAfterHeal, which waits on s.commitResult. It does
// nothing if the session is not waiting for such an outcome.
func (s *session) reportCommit(o Outcome) {
	if s.commitPending.CompareAndSwap(true, false) {
		s.commitResult <- o
	}
}
