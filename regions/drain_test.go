package regions

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// slowNode has one call of a user in flight, and one of another node with two writes.
type slowNode struct {
	*node
	announced chan struct{}
	finish    chan struct{}
	user      chan error
	peer      chan error
}

func startSlowNode(t *testing.T, options ...nodeOption) slowNode {
	t.Helper()
	ca := testkit.NewCA(t)
	s := slowNode{
		announced: make(chan struct{}), finish: make(chan struct{}),
		user: make(chan error, 1), peer: make(chan error, 1),
	}
	options = append([]nodeOption{func(cfg *Config, deps *Deps) {
		cfg.Peers, cfg.DrainTimeout = peersConfig(t, ca), 10*time.Second
		deps.AnnounceLeaving = func(context.Context) error { close(s.announced); return nil }
	}}, options...)
	s.node = startNode(t, "n1", options...)
	began := make(chan struct{}, 3)
	s.store.BeforeSet = func(context.Context, storage.Set) error {
		began <- struct{}{}
		<-s.finish
		return nil
	}
	user, peer := s.as(t, "alice"), s.peers.to(s.routingNode())
	go func() {
		_, err := user.SetReaction(t.Context(), like("cat"))
		s.user <- err
	}()
	go func() {
		answers, err := setMany(t.Context(), peer, peerSets("alice", "bob"))
		if err == nil && (answers[0].GetResult() == nil || answers[1].GetResult() == nil) {
			err = errUnanswered
		}
		s.peer <- err
	}()
	for range cap(began) {
		<-began
	}
	return s
}

func refuses(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err != nil
}

func TestWhileDraining(t *testing.T) {
	t.Parallel()
	s := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Peers = peersConfig(t, testkit.NewCA(t)) })
	s.FailHealthChecks()
	s.parting.Store(true)
	s.leaving.Store(true)
	require.Equal(t, http.StatusServiceUnavailable, status(t, s.url("/healthz")))

	peer := s.peers.to(s.routingNode())
	_, err := setMany(t.Context(), peer, peerSets("alice"))
	detailOf[*peerv1.Leaving](t, requireCode(t, connect.CodeUnavailable, err))
	_, err = peer.Get(t.Context(), &peerv1.GetRequest{TopologyEpoch: 1, UserId: "alice", VideoId: "cat"})
	detailOf[*peerv1.Leaving](t, requireCode(t, connect.CodeUnavailable, err))
	probe, err := peer.Probe(t.Context(), &peerv1.ProbeRequest{})
	require.NoError(t, err)
	require.True(t, probe.GetLeaving())

	_, err = s.as(t, "alice").SetReaction(t.Context(), like("cat"))
	require.NoError(t, err, "users who are still here are served")
}

func TestDrainIsBounded(t *testing.T) {
	t.Parallel()
	s := startSlowNode(t, func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 100 * time.Millisecond })
	err := s.stop()
	require.ErrorIs(t, err, errDrainTimeout)
	require.ErrorContains(t, err, "calls of users")
	require.Error(t, <-s.user)
	require.Error(t, <-s.peer)
	close(s.finish)
}

// R44
func TestDrainAnswersPeerThatIsStillConnecting(t *testing.T) {
	t.Parallel()
	s := startNode(t, "n1", func(cfg *Config, _ *Deps) {
		cfg.Peers, cfg.DrainTimeout = peersConfig(t, testkit.NewCA(t)), time.Minute
	})
	conn, err := net.Dial("tcp", s.PeerAddr())
	require.NoError(t, err)
	defer conn.Close()
	// The node sends no GOAWAY while a connection is unused. After a GOAWAY,
	// net/http would repeat the call on a new connection, which the node refuses.
	unused, err := net.Dial("tcp", s.PeerAddr())
	require.NoError(t, err)
	defer unused.Close()
	eventually(t, func() bool { return len(s.backConns.all()) == 2 }, 10*time.Second, time.Millisecond)
	stopped := make(chan error, 1)
	go func() { stopped <- s.stop() }()
	eventually(t, func() bool { return refuses(s.PeerAddr()) }, 10*time.Second, 10*time.Millisecond)

	transport := s.peers.transport.Clone()
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	probe, err := dialer(&http.Client{Transport: transport})(s.PeerAddr()).Probe(t.Context(), &peerv1.ProbeRequest{})
	require.NoError(t, err)
	require.True(t, probe.GetLeaving())
	transport.CloseIdleConnections()
	require.NoError(t, unused.Close())
	require.NoError(t, <-stopped)
}

func TestRunEndsWhenAListenerDoes(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Listener = l })
	_, err = n.as(t, "alice").GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.NoError(t, l.Close())
	<-n.ended
	require.ErrorIs(t, n.stop(), net.ErrClosed)
}

func TestCallersWhoLeaveAreNoTrouble(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	began := make(chan struct{})
	n.store.BeforeGet = func(ctx context.Context) error { close(began); <-ctx.Done(); return context.Cause(ctx) }
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		<-began
		leave()
	}()
	_, err := n.as(t, "alice").GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: "cat"})
	requireOnlyCode(t, connect.CodeCanceled, err)
	want := `likewise_regions_calls_total{code="canceled",procedure="` + likewisev1connect.ReactionServiceGetReactionProcedure + `"} 1`
	eventually(t, func() bool { return containsLine(page(t, n.url("/metrics")), want) }, 10*time.Second, 20*time.Millisecond)
}
