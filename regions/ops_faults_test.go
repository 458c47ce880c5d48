//go:build faults

package regions

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
)

// R44, R53
func TestOpsListenerServesMetricsAndHealthDuringDrain(t *testing.T) {
	t.Parallel()
	s := startSlowNode(t)
	stopped := make(chan error, 1)
	go func() { stopped <- s.stop() }()
	<-s.left
	eventually(t, func() bool { return status(t, "http://"+s.opsAddr()+"/healthz") == http.StatusServiceUnavailable },
		10*time.Second, 10*time.Millisecond)
	require.True(t, refuses(s.FrontAddr()))
	require.Contains(t, page(t, s.url("/metrics")), "likewise_regions_map_epoch")
	got, err := healthv1.NewHealthClient(dialGRPC(t, s.opsAddr())).Check(t.Context(), &healthv1.HealthCheckRequest{})
	require.NoError(t, err)
	require.Equal(t, healthv1.HealthCheckResponse_NOT_SERVING, got.GetStatus())

	close(s.finish)
	require.NoError(t, <-s.user)
	require.NoError(t, <-s.peer)
	require.NoError(t, <-stopped)
	require.True(t, refuses(s.opsAddr()))
}
