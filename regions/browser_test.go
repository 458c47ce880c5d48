package regions

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/gateway"
	"likewise/storage"
)

const watchCat = "/v1/reaction-counts:watch?videoIds=cat"

type countStream = connect.ServerStreamForClient[likewisev1.WatchCountsResponse]

// openStream watches videos over HTTP/2, with a flow-control window of 1 KiB.
func (n *node) openStream(t *testing.T, token string, videos []string, options ...connect.ClientOption) *countStream {
	t.Helper()
	transport := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1024}}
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

// R2
func TestStreamEndsWhenItsTokenExpires(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", privateCounts)
	requireProblem(t, n.rest(t, restCall{Method: http.MethodGet, Path: watchCat, Header: map[string]string{"Authorization": ""}}), http.StatusUnauthorized, "unauthenticated")
	// On a stalled machine, a short-lived token can expire before the stream's first message.
	for _, lifetime := range []time.Duration{3 * time.Second, 20 * time.Second} {
		expires := inSeconds(lifetime)
		stream := n.openStream(t, hs256Token(t, fmt.Sprintf(`{"sub":"ann","exp":%d}`, expires)), []string{"cat"})
		received := stream.Receive()
		requireOnlyCode(t, connect.CodeUnauthenticated, endOf(stream))
		require.GreaterOrEqual(t, time.Now().Unix(), expires, "the stream ended before its token expired")
		if received {
			return
		}
	}
	t.Fatal("no stream delivered a message")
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

// R14, R44
func TestStreamsOutliveTheDeadlineAndEndCleanlyAtDrain(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.DrainTimeout = 300*time.Millisecond, 10*time.Second })
	var streams []*countStream
	for _, protocol := range []connect.ClientOption{connect.WithProtoJSON(), connect.WithGRPC(), connect.WithGRPCWeb()} {
		streams = append(streams, n.openStream(t, "", []string{"cat", "cat"}, protocol))
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.url(watchCat), http.NoBody)
	require.NoError(t, err)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, "no", resp.Header.Get("X-Accel-Buffering"))

	halfSent, err := new(net.Dialer).DialContext(t.Context(), "tcp", n.FrontAddr())
	require.NoError(t, err)
	defer halfSent.Close()
	fmt.Fprintf(halfSent, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Type: application/connect+json\r\nContent-Length: 99\r\n\r\n", likewisev1connect.ReactionServiceWatchCountsProcedure)

	for likes := range int64(2) {
		n.store.db.set(storage.Set{Video: "cat", User: storage.UserID(fmt.Sprint(likes)), Desired: storage.Like})
		for _, stream := range streams {
			for seen := likes; seen <= likes; seen = stream.Msg().GetOutcomes()[0].GetCounts().GetLikes() {
				require.True(t, stream.Receive(), stream.Err())
				require.Len(t, stream.Msg().GetOutcomes(), 1)
			}
		}
	}
	for lines := bufio.NewScanner(resp.Body); !regexp.MustCompile(`^data: .*"likes": ?"2"`).MatchString(lines.Text()); {
		require.True(t, lines.Scan())
	}
	require.NoError(t, n.stop())
	for _, stream := range streams {
		require.NoError(t, endOf(stream))
	}
	_, err = io.ReadAll(resp.Body)
	require.NoError(t, err)
}

// R14
func TestStalledStreamIsClosed(t *testing.T) {
	t.Parallel()
	n, videos := startNode(t, "n1"), make([]string, maxBatch)
	for i := range videos {
		videos[i] = rand.Text()
	}
	n.openStream(t, "", videos)
	for _, open := range []float64{1, 0} {
		require.Eventually(t, func() bool { return n.hub.Watchers() == open }, 4*streamWriteTimeout, 10*time.Millisecond)
	}
	require.Zero(t, testutil.ToFloat64(n.metrics.calls.WithLabelValues(likewisev1connect.ReactionServiceWatchCountsProcedure, "canceled")))
	requireNoAlarm(t, n)
}

// R14
func TestStreamLimitCountsUsersAndKnownAddresses(t *testing.T) {
	t.Parallel()
	for _, proxies := range []gateway.Proxies{nil, {}} {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.WatchStreamsPerClient, cfg.TrustedProxies = 1, proxies })
		opens := func(token string) bool { return n.openStream(t, token, []string{"cat"}).Receive() }
		require.True(t, opens(""))
		require.Equal(t, proxies == nil, opens(""))
		require.True(t, opens(mint(t, "ann")))
		requireOnlyCode(t, connect.CodeResourceExhausted, endOf(n.openStream(t, mint(t, "ann"), []string{"cat"})))
	}
}

// R61
func TestVisitorsGetWorkingTokensUpToTheLimitOfTheirNetwork(t *testing.T) {
	t.Parallel()
	from := func(addr string) restCall {
		return restCall{Method: http.MethodPost, Path: visitorsPath, Header: map[string]string{"X-Forwarded-For": addr, "Authorization": ""}}
	}
	require.Equal(t, http.StatusNotFound, startNode(t, "off").rest(t, from("")).Status)
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) {
		cfg.Visitors, cfg.Auth.Issuer, cfg.Auth.UserClaim = true, "site", "oid"
		cfg.TrustedProxies, _ = gateway.ParseProxies([]string{"127.0.0.1"})
	})
	for i := range 20 {
		var visitor struct{ Token string }
		require.NoError(t, json.Unmarshal([]byte(n.rest(t, from(fmt.Sprint("192.0.2.", i))).Raw), &visitor))
		reply, err := clientOf(t, n.FrontAddr(), visitor.Token).SetReaction(t.Context(), like("cat"))
		require.NoError(t, err)
		require.True(t, reply.GetChanged())
	}
	require.Equal(t, "60", n.rest(t, from("192.0.2.99")).Header.Get("Retry-After"))
	require.Equal(t, http.StatusOK, n.rest(t, from("198.51.100.1")).Status)
	foreign := from("198.51.100.1")
	foreign.Header["Origin"] = "https://other.example"
	require.Equal(t, http.StatusForbidden, n.rest(t, foreign).Status)
}
