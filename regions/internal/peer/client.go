package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// minWaitToMarkDown is how long a caller must have waited for a peer before the caller's timeout or cancellation
// marks the peer as down. Without this minimum, a very short timeout could mark a healthy peer as down.
const minWaitToMarkDown = 250 * time.Millisecond

// slowPeerFactor times Config.HopTimeout is the longest wait for a peer that is slow, but does not hang.
const slowPeerFactor = 3

var errHopTimeout = fmt.Errorf("%w: the peer took too long", context.DeadlineExceeded)

// client sends calls to peers, one attempt at a time: the Router decides about retries. It is safe for
// concurrent use.
//
// A write must never be sent twice, but net/http retries some requests by itself. Over HTTP/2, it
// retries only a stream that the server has not started, as GOAWAY or REFUSED_STREAM declare. It
// also retries after PROTOCOL_ERROR, which a Go server sends only before it has the whole request.
// Over HTTP/1, net/http may retry after a lost connection, so the client disables HTTP/1.
type client struct {
	transport  *http.Transport
	hopTimeout time.Duration
	sender     *sender
	health     *health
	attempts   *prometheus.CounterVec
	probes     singleflight.Group // slow writes to the same peer share a probe
}

func newClient(cfg *Config, tlsConfig *tls.Config, health *health, attempts *prometheus.CounterVec, identity func() string) *client {
	transport := &http.Transport{
		DialContext:     cfg.Dial,
		Proxy:           http.ProxyURL(cfg.Proxy),
		TLSClientConfig: tlsConfig,
		Protocols:       onlyHTTP2(),
		HTTP2:           &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		IdleConnTimeout: idleTimeout,
	}
	if cfg.Dial == nil {
		transport.DialContext = newDialer().DialContext
	}

	newStub := func(addr string) peerv1connect.PeerServiceClient {
		return peerv1connect.NewPeerServiceClient(&http.Client{Transport: transport}, "https://"+addr,
			connect.WithReadMaxBytes(maxMessageBytes),
			connect.WithAcceptCompression("gzip", nil, nil)) // disables gzip, because replies are small
	}

	return &client{
		transport:  transport,
		hopTimeout: cfg.hopTimeout(),
		sender:     newSender(newStub, identity),
		health:     health,
		attempts:   attempts,
	}
}

func (c *client) close() {
	c.sender.close()
	c.transport.CloseIdleConnections()
}

// set sends a write to a peer, at most once. If it fails, [classify] tells from the error whether the peer may
// have applied the write.
func (c *client) set(ctx context.Context, node routing.Node, topology routing.Topology, set storage.Set) (storage.Result, error) {
	began := time.Now()
	hopCtx, cancel := c.writeContext(ctx, node)
	defer cancel()

	hopCtx, span := startForwardSpan(hopCtx, node)
	result, err := c.sender.send(hopCtx, node, topology, set, began.Add(c.hopTimeout))
	rpc.EndSpan(span, err)

	c.observe(ctx, "set", node, began, err)
	return result, err
}

// writeContext returns a context that ends after the hop timeout if the peer hangs. A peer that reacts to a probe in
// the second half of that time is only slow. That peer gets more time to report the outcome of the write.
func (c *client) writeContext(ctx context.Context, node routing.Node) (context.Context, context.CancelFunc) {
	ctx, abort := context.WithCancelCause(ctx)
	ctx, cancel := context.WithTimeoutCause(ctx, slowPeerFactor*c.hopTimeout, errHopTimeout)

	check := time.AfterFunc(c.hopTimeout/2, func() {
		timeout := time.AfterFunc(c.hopTimeout/2, func() { abort(errHopTimeout) })
		_, err, _ := c.probes.Do(node.Name, func() (any, error) {
			probeCtx, cancelProbe := context.WithTimeout(context.WithoutCancel(ctx), c.hopTimeout)
			defer cancelProbe()

			c.probe(probeCtx, node) // a draining peer refuses the probe, but finishes its calls
			return nil, probeCtx.Err()
		})
		if err == nil {
			timeout.Stop()
		}
	})

	return ctx, func() {
		check.Stop()
		cancel()
		abort(nil)
	}
}

// getMany reads one user's reactions at a peer, in the order of keys.
func (c *client) getMany(
	ctx context.Context, node routing.Node, topology routing.Topology, user storage.UserID, keys []storage.Key,
) ([]storage.VideoReaction, error) {
	began := time.Now()
	hopCtx, cancel := context.WithTimeoutCause(ctx, c.hopTimeout, errHopTimeout)
	defer cancel()

	hopCtx, span := startForwardSpan(hopCtx, node)
	req := keysToProto(topology, user, keys)
	req.DatabaseIdentity = c.sender.identity()
	req.Traceparent = rpc.Traceparent(hopCtx)

	var sent atomic.Bool
	resp, err := c.sender.stub(node).BatchGet(traceSent(hopCtx, &sent, func() {}), req)
	if err != nil {
		err = callError(node, err, sent.Load())
	}

	rpc.EndSpan(span, err)
	c.observe(ctx, "batch_get", node, began, err)
	if err != nil {
		return nil, err
	}

	reactions, err := reactionsFromProto(resp, len(keys))
	if err != nil {
		return nil, fmt.Errorf("node %q: %w", node.Name, err)
	}
	return reactions, nil
}

// probe reports whether the node answers at its address. It checks the name in the reply, because another node
// may have taken over the address.
func (c *client) probe(ctx context.Context, node routing.Node) bool {
	ctx, cancel := context.WithTimeoutCause(ctx, c.hopTimeout, errHopTimeout)
	defer cancel()

	resp, err := c.sender.stub(node).Probe(ctx, &peerv1.ProbeRequest{})
	return err == nil && resp.GetNode() == node.Name
}

// observe records an attempt in the metrics, and marks the peer as down if the peer did not answer. The parameter
// call is the metric label for the kind of request: "set" or "batch_get".
func (c *client) observe(ctx context.Context, call string, node routing.Node, began time.Time, err error) {
	if err != nil && isUnanswered(err) && (ctx.Err() == nil || time.Since(began) >= minWaitToMarkDown) {
		c.health.markDown(node)
	}
	c.attempts.WithLabelValues(call, classify(err).label()).Inc()
}

// traceSent returns a context that records in [sent] whether an HTTP request may have reached the peer. When the
// request gets a connection, [sent] becomes true and onConnect runs. [sent] becomes false again if the peer
// refuses the request unprocessed and net/http retries it.
func traceSent(ctx context.Context, sent *atomic.Bool, onConnect func()) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { sent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) {
			sent.Store(true)
			onConnect()
		},
	})
}
