package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/regions/internal/guard"
	"likewise/regions/internal/rpc"
	"likewise/regions/tlsreload"
	"likewise/routing"
	"likewise/storage"
)

// Router serves each write and strong read at this node, or forwards it to another node.
// It is safe for concurrent use.
type Router struct {
	deps     Deps
	self     routing.Node
	tls      *tls.Config // nil: this node runs alone
	client   *client     // nil: this node runs alone
	health   *health
	draining atomic.Bool
}

// New returns a Router. If cfg is nil, the node runs alone and serves every call itself.
func New(cfg *Config, deps Deps) (*Router, error) {
	r := &Router{deps: deps, self: routing.Node{Name: deps.Node, Region: deps.Region}, health: newHealth()}

	metrics := promauto.With(deps.Registerer)
	metrics.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_map_epoch",
		Help: "Epoch of the topology that this node uses. Lower than on another node for long: this node does not receive the new topology.",
	}, func() float64 { return float64(deps.Routes.Map().Topology().Epoch) })
	metrics.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_peers_avoided",
		Help: "Peers that this node skips because they did not answer. Above 0 for long: these peers are down, or the network is partitioned.",
	}, func() float64 { return float64(r.health.downCount.Load()) })
	attempts := metrics.NewCounterVec(prometheus.CounterOpts{
		Name: "likewise_regions_forwarded_total",
		Help: "Calls forwarded to a peer, by outcome: served, refused, elsewhere (not applied; another node may serve the call) " +
			"or unknown. High unknown: a peer hangs.",
	}, []string{"call", "outcome"})

	if cfg == nil {
		return r, nil
	}
	source, err := tlsreload.New("peer", cfg.ReadTLS, deps.Log, deps.Registerer)
	if err != nil {
		return nil, err
	}
	r.tls = tlsConfig(source, x509.ExtKeyUsageClientAuth)
	r.client = newClient(cfg, tlsConfig(source, x509.ExtKeyUsageServerAuth), r.health, attempts, r.liveIdentity)
	return r, nil
}

// liveIdentity returns the database identity that this node sends with a forwarded call. It returns "" while the
// database is down: the node may have missed a failover, and depends on its peers.
func (r *Router) liveIdentity() string {
	if r.deps.DatabaseDown() {
		return ""
	}
	return r.deps.Identity()
}

// Close cancels the forwarded writes in flight, and closes idle connections. The Router forwards no write afterwards.
func (r *Router) Close() {
	if r.client != nil {
		r.client.close()
	}
}

// Set commits a write at the first candidate node that accepts it. If the error wraps
// storage.ErrOutcomeUnknown, a node may have applied the write. Any other error means that no node has.
func (r *Router) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	nodes := r.candidates(r.deps.Routes.Map(), routing.SlotOf(string(set.Video), string(set.User)))

	var unknownErr, lastErr error // unknownErr is set after an attempt that may have applied the write
	for ctx.Err() == nil {
		node, ok := nodes.next()
		if !ok {
			break
		}

		result, err := r.setAt(ctx, node, nodes.routes.Topology(), set)
		switch classify(err) {
		case served:
			if unknownErr != nil { // the earlier attempt may have counted against the user's limits
				result.Used = storage.Usage{Reaction: result.Changed, Key: true}
			}
			return result, nil
		case rejected:
			if unknownErr != nil {
				return storage.Result{}, rejectedAfterUnknown(err)
			}

			tryNext := nodes.failover(node, err)
			if !tryNext {
				return storage.Result{}, err
			}
		case unknown:
			if !mayRetry(set) {
				return storage.Result{}, err
			}
			unknownErr = err
		case notApplied: // trying the next node is always safe
		}

		nodes.recordFailure(ctx, err)
		lastErr = err
	}

	if unknownErr != nil {
		return storage.Result{}, unknownErr
	}
	return storage.Result{}, &rpc.NothingChangedError{Cause: noNodeError(ctx, lastErr)}
}

// mayRetry reports whether a write with an unknown outcome may be sent to another node. That is safe only if the
// write stores an idempotency key. Without a key, the first node could apply its copy late, and overwrite a newer
// reaction of the same user.
func mayRetry(set storage.Set) bool {
	return set.IdempotencyKey != "" && !set.OverLimit.Key || !guard.RepeatKey
}

// rejectedAfterUnknown turns the rejection of a retried write into "outcome unknown". An earlier attempt may
// have applied the write, so the rejection does not prove that nothing changed.
func rejectedAfterUnknown(rejection error) error {
	if !guard.Doubt {
		return rejection
	}
	return fmt.Errorf("%w: a later attempt was rejected: %w", storage.ErrOutcomeUnknown, rejection)
}

// setAt makes one attempt at one node, which may be this node.
func (r *Router) setAt(ctx context.Context, node routing.Node, topology routing.Topology, set storage.Set) (_ storage.Result, err error) {
	if r.deps.ReportHops {
		defer func(start time.Time) { reportHop(ctx, node, start, err) }(time.Now())
	}

	if node.Name != r.self.Name {
		return r.client.set(ctx, node, topology, set)
	}

	result, err := r.deps.Store.Set(ctx, set)
	if err != nil && !errors.Is(err, storage.ErrOutcomeUnknown) {
		return storage.Result{}, &rpc.NothingChangedError{Cause: err}
	}
	return result, err
}

// HopHeader is the response header that Deps.ReportHops enables. Each value is a Hop in JSON.
const HopHeader = "Likewise-Hop"

// Hop is one attempt to commit a write at one node.
type Hop struct {
	Node string `json:"node"`
	// Start and End are Unix times in microseconds.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Failure is "refused", "unreachable" or "no reply". It is empty if the node committed the write.
	Failure string `json:"failure"`
}

func reportHop(ctx context.Context, node routing.Node, start time.Time, err error) {
	call, ok := rpc.CallFrom(ctx)
	if !ok {
		return
	}

	failure := [...]string{rejected: "refused", notApplied: "unreachable", unknown: "no reply"}[classify(err)]
	hop, _ := json.Marshal(Hop{node.Name, start.UnixMicro(), time.Now().UnixMicro(), failure}) // cannot fail
	call.Writer.Header().Add(HopHeader, string(hop))
}

// ServeRoutes serves a debugging page. For each slot, the page names the node to which this Router would first
// send a write.
func (r *Router) ServeRoutes(w http.ResponseWriter, _ *http.Request) {
	var names [routing.Slots]string
	routes := r.deps.Routes.Map()
	for slot := range names {
		node, _ := r.candidates(routes, routing.Slot(slot)).next() // there is always a first candidate
		names[slot] = node.Name
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"slots": names}) // fails only if the client has disconnected
}
