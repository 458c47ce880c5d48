package regions

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// peerService is likewise.peer.v1.PeerService. What arrives here is served here.
type peerService struct {
	node    string
	routes  routes
	store   reactions
	counts  *countcache.Cache
	leaving *atomic.Bool
	silent  func() bool // see router

	longest  time.Duration // of a call
	observer *rpc.Observer
}

// Get reads for another node's caller, on the writer's database.
func (s *peerService) Get(ctx context.Context, req *peerv1.GetRequest) (*peerv1.GetResponse, error) {
	if err := s.admit(req); err != nil {
		return nil, err
	}
	video, user, err := idsFromPeer(req)
	if err != nil {
		return nil, err
	}
	state, err := s.store.Get(ctx, rpc.SlotOf(video, user), video, user)
	if err != nil {
		return nil, err
	}
	return &peerv1.GetResponse{Reaction: rpc.ReactionToProto(state.Reaction), Version: state.Version}, nil
}

// BatchGet reads for another node's caller, on the writer's database.
func (s *peerService) BatchGet(ctx context.Context, req *peerv1.BatchGetRequest) (*peerv1.BatchGetResponse, error) {
	if err := s.admit(req); err != nil {
		return nil, err
	}
	user, places, err := batchFromPeer(req)
	if err != nil {
		return nil, err
	}
	readings, err := s.store.GetMany(ctx, user, places)
	if err != nil {
		return nil, err
	}
	return readingsToPeer(readings), nil
}

// Probe answers.
func (s *peerService) Probe(context.Context, *peerv1.ProbeRequest) (*peerv1.ProbeResponse, error) {
	return &peerv1.ProbeResponse{Node: s.node, Leaving: s.leaving.Load()}, nil
}

// admit refuses, before anything was done, calls that another node should get.
// A node that goes by another topology of the same epoch has another database.
func (s *peerService) admit(caller interface {
	GetTopologyEpoch() int64
	GetTopologyHash() uint64
},
) error {
	if s.leaving.Load() {
		return rpc.ErrDraining
	}
	if s.silent() { // first: without its database, this node may hold an epoch that a restore has removed
		return errSilent
	}
	own, epoch, hash := s.routes.Map().Topology(), caller.GetTopologyEpoch(), caller.GetTopologyHash()
	stranger := epoch == own.Epoch && hash != 0 && hash != own.Hash()
	if own.Epoch > epoch || stranger {
		return &rpc.StaleMapError{Epoch: own.Epoch}
	}
	return nil
}

// peerTLS lets in only nodes: holders of a certificate of the nodes' CA that is
// valid for PeerName. The name matters where the CA serves others too.
func peerTLS(cfg *PeersConfig) (*tls.Config, error) {
	cert, err := cfg.certificate()
	if err != nil {
		return nil, err
	}
	authority, err := cfg.authority()
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{cert},
		ClientCAs:    authority,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		NextProtos:   []string{"h2"},
		VerifyConnection: func(state tls.ConnectionState) error {
			if err := state.PeerCertificates[0].VerifyHostname(PeerName); err != nil {
				return fmt.Errorf("the caller is not a node: %w", err)
			}
			return nil
		},
	}, nil
}

// errSilent means that a node has not started a call, because its database is down.
var errSilent = &rpc.NothingChangedError{Cause: &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: errors.New("the database is down")}}
