//go:build faults

package regions

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
)

// R44
func TestDrainFinishesWhatWasBegun(t *testing.T) {
	t.Parallel()
	s := startSlowNode(t)
	health := healthv1.NewHealthClient(dialGRPC(t, s.opsAddr()))
	watch, err := health.Watch(t.Context(), &healthv1.HealthCheckRequest{})
	require.NoError(t, err)
	first, err := watch.Recv()
	require.NoError(t, err)
	require.Equal(t, healthv1.HealthCheckResponse_SERVING, first.GetStatus())

	reflection := reflect(t, s.opsAddr())
	_, err = reflection.ListServices()
	require.NoError(t, err)

	stopped := make(chan error, 1)
	go func() { stopped <- s.stop() }()
	<-s.announced
	next, err := watch.Recv()
	require.NoError(t, err)
	require.Equal(t, healthv1.HealthCheckResponse_NOT_SERVING, next.GetStatus())
	eventually(t, func() bool { return refuses(s.FrontAddr()) && refuses(s.PeerAddr()) },
		10*time.Second, 10*time.Millisecond, "no new connections")
	require.Empty(t, stopped, "it waits for the calls in flight")

	close(s.finish)
	require.NoError(t, <-s.user)
	require.NoError(t, <-s.peer)
	require.NoError(t, <-stopped)
	_, err = watch.Recv()
	require.Error(t, err, "streams do not hold up the drain")
	_, err = reflection.ListServices()
	require.Error(t, err)
}

func TestAnAnnouncementThatHangsDelaysALittle(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, deps *Deps) {
		cfg.DrainTimeout = 10 * time.Second
		deps.AnnounceLeaving = func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
	})
	require.NoError(t, n.stop())
	require.Len(t, n.logs.FilterMessage("leaving unannounced").All(), 1)
}

func TestASpareConnectionDoesNotHoldUpTheDrain(t *testing.T) {
	t.Parallel()
	s := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 4 * time.Second })
	conn, err := net.Dial("tcp", s.FrontAddr())
	require.NoError(t, err)
	defer conn.Close()
	eventually(t, func() bool {
		s.frontConns.mu.Lock()
		defer s.frontConns.mu.Unlock()
		return len(s.frontConns.conns) == 1
	}, 10*time.Second, time.Millisecond)
	require.NoError(t, s.stop(), "net/http itself waits for it for 5 s")
}
