package nodetest

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/graceful"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// inBackground runs do in a new goroutine, and returns a channel for its error.
func inBackground(do func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	return done
}

// likeInBackground sends a like in a new goroutine. The like has no idempotency key, because a key would allow the
// nodes to retry the write.
func likeInBackground(t *testing.T, n *node, user storage.UserID) <-chan error {
	t.Helper()
	client := n.as(t, user)
	return inBackground(func() error {
		_, err := client.SetReaction(t.Context(), like("cat"))
		return err
	})
}

// blockedWrites are two writes that are blocked in the store of a cluster's home node.
type blockedWrites struct {
	direct, forwarded <-chan error
	release           func()
}

func startBlockedWrites(t *testing.T, c cluster) blockedWrites {
	t.Helper()
	blocked, release := context.WithCancel(t.Context())
	c.home.store.BeforeSet = func(context.Context, storage.Set) error {
		<-blocked.Done()
		return nil
	}
	writes := blockedWrites{likeInBackground(t, c.home, c.user), likeInBackground(t, c.front, c.user), release}
	time.Sleep(100 * time.Millisecond)
	require.EqualValues(t, 2, c.home.store.Sets.Load())
	return writes
}

func requireRefusesConnections(t *testing.T, addr string) {
	t.Helper()
	_, err := dialerOf(t)(t.Context(), "tcp", addr)
	require.Error(t, err, addr)
}

// R44
func TestDrainFinishesCallsInFlight(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		writes := startBlockedWrites(t, c)
		stopped := inBackground(c.home.stop)
		time.Sleep(time.Second)
		requireRefusesConnections(t, c.home.PublicAddr())
		requireRefusesConnections(t, c.home.PeerAddr())
		require.Empty(t, stopped)

		writes.release()
		require.NoError(t, <-writes.direct)
		require.NoError(t, <-writes.forwarded)
		require.NoError(t, <-stopped)
	})
}

// R44, R53
func TestDrainKeepsOpsListenerOpenAndEndsItsStreams(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		writes, ops := startBlockedWrites(t, c), c.home.opsAddr()
		health := healthv1.NewHealthClient(dialGRPC(t, ops))
		watch, err := health.Watch(t.Context(), &healthv1.HealthCheckRequest{})
		require.NoError(t, err)
		requireStatus := func(want healthv1.HealthCheckResponse_ServingStatus) {
			got, err := watch.Recv()
			require.NoError(t, err)
			require.Equal(t, want, got.GetStatus())
		}
		requireStatus(healthv1.HealthCheckResponse_SERVING)
		reflection := reflect(t, ops)
		_, err = reflection.ListServices()
		require.NoError(t, err)

		stopped := inBackground(c.home.stop)
		requireStatus(healthv1.HealthCheckResponse_NOT_SERVING)
		time.Sleep(time.Second)
		require.Equal(t, http.StatusServiceUnavailable, statusCode(t, "http://"+ops+"/healthz"))
		require.Contains(t, page(t, "http://"+ops+"/metrics"), "likewise_regions_map_epoch")
		checked, err := health.Check(t.Context(), &healthv1.HealthCheckRequest{})
		require.NoError(t, err)
		require.Equal(t, healthv1.HealthCheckResponse_NOT_SERVING, checked.GetStatus())

		writes.release()
		require.NoError(t, <-stopped, "open streams do not delay the drain")
		_, err = watch.Recv()
		require.Error(t, err)
		_, err = reflection.ListServices()
		require.Error(t, err)
		requireRefusesConnections(t, ops)
	})
}

func TestDrainAbortsCallsAfterTimeout(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion, func(cfg *Config, _ *Deps) { cfg.DrainTimeout = time.Second })
		writes := startBlockedWrites(t, c)
		err := c.home.stop()
		require.ErrorIs(t, err, graceful.ErrTimeout)
		require.ErrorContains(t, err, "calls of users")
		require.ErrorContains(t, err, "calls of other nodes")
		require.Error(t, <-writes.direct)
		require.Error(t, <-writes.forwarded)
	})
}

// R44
func TestDrainAnswersPeerThatIsStillConnecting(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		networkOf(t).SetFault(c.front.name, c.home.name, testkit.Stall)
		write := likeInBackground(t, c.front, c.user)
		dial(t, c.home.PeerAddr()) // the node sends no GOAWAY while this connection is unused
		time.Sleep(100 * time.Millisecond)
		stopped := inBackground(c.home.stop)
		time.Sleep(100 * time.Millisecond)
		requireRefusesConnections(t, c.home.PeerAddr())

		networkOf(t).SetFault(c.front.name, c.home.name, testkit.Healthy)
		require.NoError(t, <-write, "the draining node rejects the write, and the second node commits it")
		require.Zero(t, c.home.store.Sets.Load())
		require.EqualValues(t, 1, c.second.store.Sets.Load())
		require.NoError(t, <-stopped)
	})
}

func TestDrainContinuesWhenAnnounceLeavingTimesOut(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, deps *Deps) {
			cfg.DrainTimeout = 10 * time.Second
			deps.AnnounceLeaving = func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			}
		})
		began := time.Now()
		require.NoError(t, n.stop())
		require.Equal(t, 2*time.Second, time.Since(began))
		require.Equal(t, 1, n.logs.FilterLevelExact(zap.WarnLevel).FilterMessageSnippet("cannot announce").Len())
	})
}

// R44
func TestDrainSendsRetryableErrorOnIdleConnection(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		conn := dial(t, n.PublicAddr())
		require.NoError(t, n.stop())

		client := likewisev1connect.NewReactionServiceClient(responseReader{conn}, "http://localhost")
		_, err := client.SetReaction(t.Context(), like("cat"))
		require.ErrorContains(t, err, "nothing was changed")
		retry := detailOf[*likewisev1.RetryAfter](t, requireCode(t, connect.CodeUnavailable, err))
		require.Equal(t, storage.RetryAfter, retry.GetDelay().AsDuration())
	})
}

// responseReader is an HTTP client that sends nothing, and returns the response that waits on its connection.
type responseReader struct{ net.Conn }

func (r responseReader) Do(req *http.Request) (*http.Response, error) {
	return http.ReadResponse(bufio.NewReader(r), req)
}

func TestRunEndsWhenListenerFails(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		listener := listen(t, "n1")
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Listener = listener })
		synctest.Wait()
		require.NoError(t, listener.Close())
		<-n.ended
		require.ErrorIs(t, n.stop(), net.ErrClosed)
	})
}
