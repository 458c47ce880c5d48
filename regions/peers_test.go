package regions

import (
	"context"
	"crypto/tls"
	"net/http"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// peerSets asks for one like of each user.
func peerSets(users ...string) *peerv1.SetManyRequest {
	req := &peerv1.SetManyRequest{TopologyEpoch: 1}
	for _, user := range users {
		req.Sets = append(req.Sets, &peerv1.SetItem{
			UserId: user, VideoId: "cat", Reaction: likewisev1.Reaction_LIKE, TimeoutMicros: time.Minute.Microseconds(),
		})
	}
	return req
}

// setMany makes a call as another node does, and returns the answers to the sets, as
// far as they came, in their order.
func setMany(ctx context.Context, client peerv1connect.PeerServiceClient, req *peerv1.SetManyRequest) ([]*peerv1.SetAnswer, error) {
	stream, err := client.SetMany(ctx, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }() // it was read to its end
	answers := make([]*peerv1.SetAnswer, len(req.GetSets()))
	for stream.Receive() {
		for _, answer := range stream.Msg().GetAnswers() {
			answers[answer.GetIndex()] = answer
		}
	}
	return answers, stream.Err()
}

// R57: only nodes get in where calls carry the user they act for.
func TestWhoMayCallAsANode(t *testing.T) {
	t.Parallel()
	ca := testkit.NewCA(t)
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Peers = peersConfig(t, ca) })
	trust, err := peersConfig(t, ca).authority()
	require.NoError(t, err)
	withCert := func(ca testkit.CA, name string) *tls.Config {
		cert, key := ca.Issue(t, name)
		pair, err := tls.X509KeyPair(cert, key)
		require.NoError(t, err)
		return &tls.Config{
			MinVersion: tls.VersionTLS12,
			RootCAs:    trust,
			ServerName: PeerName,
			// Sent whether or not the server asks for its CA.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
		}
	}
	oldTLS := withCert(ca, PeerName)
	oldTLS.MaxVersion = tls.VersionTLS12
	for name, c := range map[string]struct {
		scheme string
		config *tls.Config
		let    bool
	}{
		"a node":                           {scheme: "https://", config: withCert(ca, PeerName), let: true},
		"nobody, in plaintext":             {scheme: "http://"},
		"nobody, without a certificate":    {scheme: "https://", config: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: trust, ServerName: PeerName}},
		"a node of another CA":             {scheme: "https://", config: withCert(testkit.NewCA(t), PeerName)},
		"another service of the same CA":   {scheme: "https://", config: withCert(ca, "billing.example.internal")},
		"a node that speaks an old TLS":    {scheme: "https://", config: oldTLS},
		"a node that expects another name": {scheme: "https://", config: func() *tls.Config { c := withCert(ca, PeerName); c.ServerName = "else.internal"; return c }()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transport := &http.Transport{TLSClientConfig: c.config, ForceAttemptHTTP2: true, Protocols: new(http.Protocols)}
			transport.Protocols.SetHTTP2(true)
			transport.Protocols.SetUnencryptedHTTP2(true)
			t.Cleanup(transport.CloseIdleConnections)
			client := peerv1connect.NewPeerServiceClient(&http.Client{Transport: transport}, c.scheme+n.PeerAddr())
			_, err := client.Probe(t.Context(), &peerv1.ProbeRequest{})
			if c.let {
				require.NoError(t, err)
				return
			}
			require.Error(t, err)
			require.False(t, connect.IsWireError(err), "no handler was reached")
		})
	}

	t.Run("nobody, over HTTP/1.1 in plaintext", func(t *testing.T) {
		t.Parallel()
		transport := &http.Transport{}
		t.Cleanup(transport.CloseIdleConnections)
		client := peerv1connect.NewPeerServiceClient(&http.Client{Transport: transport}, "http://"+n.PeerAddr())
		_, err := setMany(t.Context(), client, peerSets("alice"))
		require.Error(t, err)
	})

	t.Run("nobody, at the front door", func(t *testing.T) {
		t.Parallel()
		require.Equal(t, http.StatusNotFound, status(t, n.url(peerv1connect.PeerServiceProbeProcedure)))
	})
	t.Cleanup(func() { require.Zero(t, n.store.Sets.Load()) })
}

func TestASingleNodeListensForNobody(t *testing.T) {
	t.Parallel()
	require.Empty(t, startNode(t, "n1").PeerAddr())
}

// Nodes that gossip across two databases may take each other for homes.
func TestANodeWithAnotherDatabaseIsRefused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	for _, n := range []*node{c.home, c.second} {
		m := n.routes.Map()
		n.routes.Set(routing.NewMap(m.Topology().From("another database"), m.Nodes()))
	}
	_, err := c.set(t, like("cat"))
	require.NoError(t, err)
	c.requireSets(t, 0, 0, 1)
	_, err = c.front.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.Zero(t, c.home.store.Gets.Load()+c.second.store.Gets.Load())
}

func TestWhatANodeSendsIsCheckedAgain(t *testing.T) {
	t.Parallel()
	ca := testkit.NewCA(t)
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Peers = peersConfig(t, ca) })
	t.Cleanup(n.peers.close) // before it stops: a server gives an idle connection a second to go
	client := n.peers.to(n.routingNode())
	spoils := map[string]func(*peerv1.SetItem){
		"no reaction":   func(i *peerv1.SetItem) { i.Reaction = 0 },
		"no user":       func(i *peerv1.SetItem) { i.UserId = "" },
		"a bad user":    func(i *peerv1.SetItem) { i.UserId = string(make([]byte, storage.MaxSubject+1)) },
		"a bad video":   func(i *peerv1.SetItem) { i.VideoId = "a\x00" },
		"a bad key":     func(i *peerv1.SetItem) { i.IdempotencyKey = "a b" },
		"a bad version": func(i *peerv1.SetItem) { i.ExpectedVersion = new(int64(-1)) },
	}
	for name, spoil := range spoils {
		t.Run(name, func(t *testing.T) {
			req := peerSets("alice", "bob", "carol")
			spoil(req.GetSets()[1])
			sets := n.store.Sets.Load()
			answers, err := setMany(t.Context(), client, req)
			require.NoError(t, err)
			require.Equal(t, connect.CodeInvalidArgument.String(), answers[1].GetError().GetCode())
			require.NotNil(t, answers[0].GetResult(), "the others are none the worse")
			require.NotNil(t, answers[2].GetResult())
			require.Equal(t, sets+2, n.store.Sets.Load())
		})
	}
	for name, users := range map[string][]string{"none": nil, "too many": slices.Repeat([]string{"alice"}, maxSets+1)} {
		t.Run(name, func(t *testing.T) {
			sets := n.store.Sets.Load()
			_, err := setMany(t.Context(), client, peerSets(users...))
			detailOf[*likewisev1.NothingChanged](t, requireCode(t, connect.CodeInvalidArgument, err))
			require.Equal(t, sets, n.store.Sets.Load())
		})
	}
}

func TestConversionsBetweenNodes(t *testing.T) {
	t.Parallel()
	version := int64(0)
	set := storage.Set{Slot: rpc.SlotOf("cat", "alice"), Video: "cat", User: "alice", Desired: storage.None, ExpectedVersion: &version, IdempotencyKey: "k1"}
	got, err := setFromPeer(setToPeer(set, time.Second))
	require.NoError(t, err)
	require.Equal(t, set, got)

	result := storage.Result{
		Previous: storage.Like, Reaction: storage.Dislike, Version: 7, Changed: true, CommittedAt: testkit.DatabaseTime(),
		Shard: &storage.CounterShard{Slot: 200, Likes: 1, Dislikes: 2, Rev: 3},
	}
	back, err := resultFromPeer(resultToPeer(result))
	require.NoError(t, err)
	require.Equal(t, result, back)
	result.Shard = nil
	back, err = resultFromPeer(resultToPeer(result))
	require.NoError(t, err)
	require.Equal(t, result, back)
}
