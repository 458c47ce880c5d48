package regions

import (
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/limits"
)

const watchCat = "/v1/reaction-counts:watch?videoIds=cat"

type countStream = connect.ServerStreamForClient[likewisev1.WatchCountsResponse]

// openStream watches videos over HTTP/2, with a flow-control window of 1 KiB.
func (n *node) openStream(t *testing.T, token string, videos []string, options ...connect.ClientOption) *countStream {
	t.Helper()
	transport := &http.Transport{DialContext: dialerOf(t), Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1024}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	ctx, info := connect.NewClientContext(t.Context())
	if token != "" {
		info.RequestHeader().Set("Authorization", "Bearer "+token)
	}
	client := likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://"+n.FrontAddr(), options...)
	stream, err := client.WatchCounts(ctx, &likewisev1.WatchCountsRequest{VideoIds: videos})
	require.NoError(t, err)
	t.Cleanup(func() { _ = stream.Close() })
	return stream
}

func endOf(stream *countStream) error {
	for {
		if !stream.Receive() {
			return stream.Err()
		}
	}
}

func privateCounts(cfg *Config, _ *Deps) { cfg.PrivateCounts, cfg.Auth.Leeway = true, time.Nanosecond }

// R2
func TestStreamWithoutTokenIsRefused(t *testing.T) {
	t.Parallel()
	stream := startNode(t, "n1", privateCounts).openStream(t, "", []string{"cat"})
	requireGuard(t, !stream.Receive() && connect.CodeOf(stream.Err()) == connect.CodeUnauthenticated, "a stream needs a token")
}

// R12
func TestStreamWithBadRequestIsInvalid(t *testing.T) {
	t.Parallel()
	n, valid := startNode(t, "n1"), grpcFrame(0, `{"videoIds":["cat"]}`)
	for body, says := range map[string]string{
		grpcFrame(0, `{"videoIds":["cat"],"x":1}`): `\"x\"`, grpcFrame(0, `{}`): "1 to 100",
		"": "exactly one", valid + valid: "exactly one", valid[:9]: "exactly one", grpcFrame(1, "x"): "exactly one",
	} {
		got := rawRequest{
			method: http.MethodPost, target: likewisev1connect.ReactionServiceWatchCountsProcedure, body: body,
			header: http.Header{"Content-Type": {"application/connect+json"}},
		}.serve(n.front.Handler).Body.String()
		require.Contains(t, got, "invalid_argument", body)
		require.Contains(t, got, says)
	}
	for _, query := range []string{"&x=1", "&videoIds=a/b", "&videoIds=%ff"} {
		requireProblem(t, n.rest(t, restCall{Method: http.MethodGet, Path: watchCat + query}), http.StatusBadRequest, "invalid-request")
	}
	requireNoAlarm(t, n)
}

// R14
func TestStreamLimitCountsUsersAndKnownAddresses(t *testing.T) {
	t.Parallel()
	for _, proxies := range []limits.Proxies{nil, {}} {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.WatchStreamsPerClient, cfg.TrustedProxies = 1, proxies })
		opens := func(token string) bool { return n.openStream(t, token, []string{"cat"}).Receive() }
		require.True(t, opens(""))
		require.Equal(t, proxies == nil, opens(""))
		require.True(t, opens(mint(t, "ann")))
		requireOnlyCode(t, connect.CodeResourceExhausted, endOf(n.openStream(t, mint(t, "ann"), []string{"cat"})))
	}
}
