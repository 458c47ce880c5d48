package regions

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// peerClient calls other nodes, over HTTP/2 and mutual TLS. It is safe for
// concurrent use.
//
// It must tell whether a call that failed was surely not sent. It knows from
// net/http's trace: as long as a call was given no connection, not one byte of
// it was written. Whatever fails before that, a refused connection, a proxy that
// cannot connect, a handshake, is definite; whatever fails later is not.
//
// net/http repeats some requests by itself, and tells through the same trace.
// Over HTTP/2 it does so only for streams that the other side, by GOAWAY or
// REFUSED_STREAM, declares not to have begun, and for PROTOCOL_ERROR, which a Go
// server answers only before it has the whole of a request, and our handlers
// begin after that. HTTP/1, where a lost connection may lead to a repeat, is off;
// so is the header Idempotency-Key, which net/http takes as leave to repeat.
type peerClient struct {
	transport  *http.Transport
	hopTimeout time.Duration
	health     *peerHealth
	metrics    *metrics
	lanes      *lanes
}

const (
	dialTimeout = time.Second
	// undelivered is after how long without a sign of receipt a connection is given
	// up with all that is on it: twice as long as anybody waits for a hop.
	undelivered = 2 * time.Second
	// A connection on which nothing comes back within pingAfter + pingTimeout is
	// given up. Until then a node behind it is avoided, as calls to it time out.
	pingAfter       = 2 * time.Second
	pingTimeout     = 2 * time.Second
	peerIdleTimeout = 90 * time.Second
)

func newPeerClient(cfg *PeersConfig, health *peerHealth, m *metrics) (*peerClient, error) {
	cert, err := cfg.certificate()
	if err != nil {
		return nil, err
	}
	authority, err := cfg.authority()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		DialContext: peerDialer().DialContext,
		TLSClientConfig: &tls.Config{
			MinVersion:   tls.VersionTLS13,
			Certificates: []tls.Certificate{cert},
			RootCAs:      authority,
			ServerName:   PeerName,
		},
		Protocols:       onlyHTTP2(),
		HTTP2:           &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		IdleConnTimeout: peerIdleTimeout,
	}
	if cfg.Dial != nil {
		transport.DialContext = cfg.Dial
	}
	if cfg.Proxy != nil {
		transport.Proxy = http.ProxyURL(cfg.Proxy)
	}
	return &peerClient{
		transport:  transport,
		hopTimeout: cfg.HopTimeout,
		health:     health,
		metrics:    m,
		lanes:      newLanes(dialer(&http.Client{Transport: transport})),
	}, nil
}

func dialer(through *http.Client) func(addr string) peerv1connect.PeerServiceClient {
	return func(addr string) peerv1connect.PeerServiceClient {
		return peerv1connect.NewPeerServiceClient(through, "https://"+addr,
			connect.WithReadMaxBytes(maxPeerMessage),
			connect.WithAcceptCompression("gzip", nil, nil)) // answers are small
	}
}

func onlyHTTP2() *http.Protocols {
	var p http.Protocols
	p.SetHTTP2(true)
	return &p
}

// close ends what is under way. Whatever is called then was not sent.
func (c *peerClient) close() {
	c.lanes.close()
	c.transport.CloseIdleConnections()
}

func (c *peerClient) to(node routing.Node) peerv1connect.PeerServiceClient {
	return c.lanes.to(node.PeerAddr)
}

// forget drops what is kept of nodes that are no more.
func (c *peerClient) forget(m *routing.Map) {
	known := make(map[string]bool)
	for _, node := range m.Nodes() {
		known[node.PeerAddr] = true
	}
	c.lanes.retain(known)
}

// set sends a write to another node, once, together with others. The error is a
// domain error, as if the write had been tried here; a notSentError if it was surely
// not sent; or ErrOutcomeUnknown.
func (c *peerClient) set(ctx context.Context, node routing.Node, by routing.Topology, set storage.Set) (storage.Result, error) {
	began := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, c.hopTimeout, errHopTimeout)
	defer cancel()
	result, err := c.lanes.set(limited, node, by, set)
	c.conclude(ctx, "set", node, began, err)
	return result, err
}

func (c *peerClient) get(ctx context.Context, node routing.Node, by routing.Topology, video storage.VideoID, user storage.UserID) (storage.State, error) {
	resp, err := hop(ctx, c, "get", node, func(ctx context.Context) (*peerv1.GetResponse, error) {
		return c.to(node).Get(ctx, &peerv1.GetRequest{TopologyEpoch: by.Epoch, TopologyHash: by.Hash(), UserId: storage.DecodeUserID(user), VideoId: string(video)})
	})
	if err != nil {
		return storage.State{}, err
	}
	reaction, err := rpc.ReactionFromProto(resp.GetReaction())
	return storage.State{Reaction: reaction, Version: resp.GetVersion()}, err
}

// getMany reads reactions of one user, in the order of places.
func (c *peerClient) getMany(ctx context.Context, node routing.Node, by routing.Topology, user storage.UserID, places []storage.Key) ([]storage.VideoReaction, error) {
	resp, err := hop(ctx, c, "batch_get", node, func(ctx context.Context) (*peerv1.BatchGetResponse, error) {
		return c.to(node).BatchGet(ctx, batchToPeer(by, user, places))
	})
	if err != nil {
		return nil, err
	}
	readings, err := readingsFromPeer(resp, len(places))
	if err != nil {
		return nil, fmt.Errorf("node %q: %w", node.Name, err)
	}
	return readings, nil
}

var (
	errWrongNode = errors.New("another node answers at this address")
	errNoProbe   = fmt.Errorf("%w: the node does not answer", context.DeadlineExceeded)
)

// probe returns nil if the node answers.
func (c *peerClient) probe(ctx context.Context, node routing.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.hopTimeout, errNoProbe)
	defer cancel()
	resp, err := c.to(node).Probe(ctx, &peerv1.ProbeRequest{})
	if err != nil {
		return fmt.Errorf("probe node %q: %w", node.Name, err)
	}
	if resp.GetNode() != node.Name {
		return errWrongNode
	}
	return nil
}

var errHopTimeout = fmt.Errorf("%w: the other node took too long", context.DeadlineExceeded)

// fairTime is how long a node may take before a caller's leaving or short
// deadline says anything about the node.
const fairTime = 250 * time.Millisecond

// hop makes one call to another node within the hop's own timeout.
func hop[T any](ctx context.Context, c *peerClient, call string, node routing.Node, do func(context.Context) (*T, error)) (*T, error) {
	began := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, c.hopTimeout, errHopTimeout)
	defer cancel()
	traced, sent := traceSending(limited)
	resp, err := do(traced)
	if err != nil {
		err = hopError(err, sent.Load(), node)
	}
	c.conclude(ctx, call, node, began, err)
	return resp, err
}

// conclude takes note of how a hop ended. A node that gave no answer is avoided from
// then on, unless the caller gave it no time.
func (c *peerClient) conclude(ctx context.Context, call string, node routing.Node, began time.Time, err error) {
	if err != nil && !answered(err) && (ctx.Err() == nil || time.Since(began) >= fairTime) {
		c.health.avoid(node)
	}
	c.metrics.hops.WithLabelValues(call, hopOutcome(err)).Inc()
}

// traceSending returns a context for one call, and whether the call has been
// given a connection. If net/http repeats it, because the first connection did
// not begin it, the last attempt counts.
func traceSending(ctx context.Context) (context.Context, *atomic.Bool) {
	var sent atomic.Bool
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { sent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	}), &sent
}

// noAnswerError means that the other node did not say how the call ended.
type noAnswerError struct {
	node string
	err  error
}

func (e *noAnswerError) Error() string {
	return fmt.Sprintf("no answer from node %q: %v", e.node, e.err)
}
func (e *noAnswerError) Unwrap() error { return e.err }

// notSent is the end of a hop of which not one byte reached the other node.
func notSent(node routing.Node, cause error) error {
	return &notSentError{Cause: &noAnswerError{node: node.Name, err: cause}}
}

// lost is the end of a hop that was sent, and has no answer.
func lost(node routing.Node, cause error) error {
	return fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, &noAnswerError{node: node.Name, err: cause})
}

func hopError(err error, sent bool, node routing.Node) error {
	switch answer := answerOf(err); {
	case answer != nil:
		return fmt.Errorf("node %q: %w", node.Name, rpc.FromPeer(answer))
	case sent:
		return lost(node, err)
	default:
		return notSent(node, err)
	}
}

// answerOf returns the other node's own word, if that is what a call ended with.
func answerOf(err error) *connect.Error {
	if answer, ok := errors.AsType[*connect.Error](err); ok && connect.IsWireError(answer) {
		return answer
	}
	return nil
}

func answered(err error) bool {
	_, lost := errors.AsType[*noAnswerError](err)
	return !lost
}

func hopOutcome(err error) string {
	switch judge(err) {
	case served:
		return "served"
	case refused:
		return "refused"
	case elsewhere:
		return "elsewhere"
	default:
		return "unknown"
	}
}

// maxPeerMessage limits a message between nodes, in bytes.
const maxPeerMessage = 64 << 10

// notSentError means that no byte of a call reached the peer.
type notSentError struct{ Cause error }

func (e *notSentError) Error() string { return fmt.Sprintf("not sent: %v", e.Cause) }
func (e *notSentError) Unwrap() error { return e.Cause }
