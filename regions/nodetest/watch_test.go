package nodetest

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/regions/limits"
	"likewise/storage"
)

const watchCat = "/v1/reaction-counts:watch?videoIds=cat"

type countStream = connect.ServerStreamForClient[likewisev1.WatchCountsResponse]

// openStream opens a WatchCounts stream over HTTP/2. The flow-control window is only 1 KiB, so that the node's sends
// soon block if the test stops reading.
func (n *node) openStream(t *testing.T, token string, videos []string, options ...connect.ClientOption) *countStream {
	t.Helper()
	transport := &http.Transport{DialContext: dialerOf(t), Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1024}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	ctx, info := connect.NewClientContext(t.Context())
	if token != "" {
		info.RequestHeader().Set("Authorization", "Bearer "+token)
	}
	client := likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://"+n.PublicAddr(), options...)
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
func TestStreamWithMalformedRequestGetsErrorCodeInvalidArgument(t *testing.T) {
	t.Parallel()
	n, valid := startNode(t, "n1"), testkit.GRPCFrame(0, `{"videoIds":["cat"]}`)
	for body, want := range map[string]string{
		testkit.GRPCFrame(0, `{"videoIds":["cat"],"x":1}`): `\"x\"`, testkit.GRPCFrame(0, `{}`): "1 to 100",
		"": "exactly one", valid + valid: "exactly one", valid[:9]: "exactly one", testkit.GRPCFrame(1, "x"): "exactly one",
	} {
		got := n.rest(t, restCall{
			Method: http.MethodPost, Path: likewisev1connect.ReactionServiceWatchCountsProcedure, Body: body,
			Header: map[string]string{"Content-Type": "application/connect+json"},
		}).Raw
		require.Contains(t, got, "invalid_argument", body)
		require.Contains(t, got, want)
	}
	for _, query := range []string{"&x=1", "&videoIds=a%0Ab", "&videoIds=%ff"} {
		requireProblem(t, n.rest(t, restCall{Method: http.MethodGet, Path: watchCat + query}), http.StatusBadRequest, "invalid-request")
	}
	requireNoAlarm(t, n)
}

// R14
func TestStreamLimitAppliesPerUserAndPerKnownClientAddress(t *testing.T) {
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

// R14, R44
func TestStreamsOutliveDefaultCallTimeoutAndEndCleanlyWhenNodeDrains(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.DrainTimeout = 300*time.Millisecond, 10*time.Second })
		var streams []*countStream
		for _, protocol := range []connect.ClientOption{connect.WithProtoJSON(), connect.WithGRPC(), connect.WithGRPCWeb()} {
			streams = append(streams, n.openStream(t, "", []string{"cat", "cat"}, protocol))
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.url(watchCat), http.NoBody)
		require.NoError(t, err)
		resp, err := (&http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, "no", resp.Header.Get("X-Accel-Buffering"))

		halfSent, err := dialerOf(t)(t.Context(), "tcp", n.PublicAddr())
		require.NoError(t, err)
		defer halfSent.Close()
		fmt.Fprintf(halfSent, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Type: application/connect+json\r\nContent-Length: 99\r\n\r\n", likewisev1connect.ReactionServiceWatchCountsProcedure)

		for likes := range int64(2) {
			n.store.DB.Set(storage.Set{Video: "cat", User: storage.UserID(fmt.Sprint(likes)), Desired: storage.Like})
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
	})
}

// R2
func TestStreamEndsWhenItsTokenExpires(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", privateCounts)
		anonymous := restCall{Method: http.MethodGet, Path: watchCat, Header: map[string]string{"Authorization": ""}}
		requireProblem(t, n.rest(t, anonymous), http.StatusUnauthorized, "unauthenticated")

		began := time.Now()
		token, err := auth.IssueToken(testSecret, auth.Claims{Subject: "ann"}, 3*time.Second)
		require.NoError(t, err)
		stream := n.openStream(t, token, []string{"cat"})
		require.True(t, stream.Receive())
		requireOnlyCode(t, connect.CodeUnauthenticated, endOf(stream))
		require.WithinRange(t, time.Now(), began.Add(3*time.Second), began.Add(5*time.Second))
	})
}

// R14
func TestStreamIsClosedIfItsClientStopsReading(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n, videos := startNode(t, "n1"), batchOf(rpc.MaxBatch)
		for i := range videos {
			videos[i] = fmt.Sprintf("%x", sha256.Sum256([]byte(videos[i]))) // the message must exceed the window even if compressed
		}
		n.openStream(t, "", videos)
		time.Sleep(time.Second)
		require.Contains(t, n.metrics(t), "likewise_regions_watch_streams 1")
		time.Sleep(20 * time.Second)
		metrics := n.metrics(t)
		require.Contains(t, metrics, "likewise_regions_watch_streams 0")
		require.NotContains(t, metrics, `code="canceled"`)
		requireNoAlarm(t, n)
	})
}

// R59
func TestStreamCountsAsOneCallAgainstReadRateLimit(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Limits.Calls = 1 })
		for range 5 { // the burst of the limit
			require.True(t, n.openStream(t, mint(t, "ann"), []string{"cat"}).Receive())
		}
		err := endOf(n.openStream(t, mint(t, "ann"), []string{"cat"}))
		require.Equal(t, "calls", detailOf[*likewisev1.LimitExceeded](t, requireCode(t, connect.CodeResourceExhausted, err)).GetLimit())
	})
}

// R59
func TestStreamWithUnreadBodyOrTrailersIsRefused(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	for rest, want := range map[string]string{
		"Content-Length: 1\r\n\r\na":                                "no body",
		"Transfer-Encoding: chunked\r\nTrailer: A\r\n\r\n0\r\n\r\n": "no trailers",
	} {
		conn := dial(t, n.PublicAddr())
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n%s", watchCat, rest)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusBadRequest, resp.StatusCode)
		reply, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Contains(t, string(reply), want)
	}
}
