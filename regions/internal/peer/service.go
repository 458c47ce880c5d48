package peer

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/guard"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

var errDatabaseDown = &rpc.NothingChangedError{
	Cause: &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: errors.New("the database is down")},
}

// ConfigureServer sets up server to handle the calls of other nodes, over HTTP/2 and mutual TLS. Call it only if
// New was given a non-nil Config, which holds the TLS certificates.
func (r *Router) ConfigureServer(server *http.Server) {
	path, handler := peerv1connect.NewPeerServiceHandler(service{r},
		connect.WithReadMaxBytes(maxMessageBytes),
		connect.WithCompressMinBytes(rpc.MinCompress),
		connect.WithInterceptors(rpc.Chain{rpc.Timeout(r.deps.Deadline, r.deps.MaxDeadline), r.traceRead, r.deps.Observer.Observe}))

	mux := http.NewServeMux()
	mux.Handle(path, withFlushControl(handler))
	mux.HandleFunc("GET "+healthPath+r.self.Name, r.serveHealth)

	server.Handler = mux
	server.TLSConfig = r.tls
	server.Protocols = onlyHTTP2()
	server.IdleTimeout = 2 * idleTimeout // the calling node closes an idle connection first
}

// StartDraining makes this node reject new calls from other nodes. A node whose call is rejected retries the call
// elsewhere.
func (r *Router) StartDraining() { r.draining.Store(true) }

// service implements likewise.peer.v1.PeerService. It serves every call from this node's Store.
type service struct{ router *Router }

// BatchGet reads one user's reactions from the primary database.
func (s service) BatchGet(ctx context.Context, req *peerv1.BatchGetRequest) (*peerv1.BatchGetResponse, error) {
	if err := s.admit(req.GetTopologyEpoch(), req.GetTopologyHash(), req.GetDatabaseIdentity()); err != nil {
		return nil, err
	}

	user, keys, err := keysFromProto(req)
	if err != nil {
		return nil, err
	}

	reactions, err := s.router.deps.Store.GetMany(ctx, user, keys)
	if err != nil {
		return nil, err
	}
	return reactionsToProto(reactions), nil
}

// Probe identifies this node.
func (s service) Probe(context.Context, *peerv1.ProbeRequest) (*peerv1.ProbeResponse, error) {
	return &peerv1.ProbeResponse{Node: s.router.self.Name}, nil
}

// admit returns an error if this node is draining, if its database is down, or if the calling node has an outdated
// topology or another database. The parameters describe the calling node's topology and database.
func (s service) admit(epoch int64, hash uint64, identity string) error {
	if s.router.draining.Load() {
		return rpc.ErrDraining
	}

	// Check the database before comparing the topologies. While the database is down, a restore from backup may
	// discard this node's topology. A StaleMapError would then make the caller wait for a topology that no longer
	// exists.
	if s.router.deps.DatabaseDown() {
		return errDatabaseDown
	}

	own := s.router.deps.Routes.Map().Topology()
	otherDatabase := epoch == own.Epoch && hash != 0 && hash != own.Hash()

	// The identities also differ for a moment after a failover. A refusal then only costs time, because the calling
	// node can serve the call itself.
	otherPrimary := guard.SamePrimary && identity != "" && identity != s.router.deps.Identity()
	if own.Epoch > epoch || otherDatabase || otherPrimary {
		return &rpc.StaleMapError{Epoch: own.Epoch}
	}
	return nil
}
