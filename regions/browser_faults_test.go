//go:build faults

package regions

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// R2
func TestStreamEndsWhenItsTokenExpires(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", privateCounts)
	requireProblem(t, n.rest(t, restCall{Method: http.MethodGet, Path: watchCat, Header: map[string]string{"Authorization": ""}}), http.StatusUnauthorized, "unauthenticated")
	// On a stalled machine, a short-lived token can expire before the stream's first message.
	for _, lifetime := range []time.Duration{3 * time.Second, 20 * time.Second} {
		expires := time.Now().Add(lifetime).Unix()
		token, err := auth.IssueToken(testSecret, auth.Claims{Subject: "ann"}, lifetime)
		require.NoError(t, err)
		stream := n.openStream(t, token, []string{"cat"})
		received := stream.Receive()
		requireOnlyCode(t, connect.CodeUnauthenticated, endOf(stream))
		require.GreaterOrEqual(t, time.Now().Unix(), expires, "the stream ended before its token expired")
		if received {
			return
		}
	}
	t.Fatal("no stream delivered a message")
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
	resp, err := (&http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, "no", resp.Header.Get("X-Accel-Buffering"))

	halfSent, err := dialerOf(t)(t.Context(), "tcp", n.FrontAddr())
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
}

// R14
func TestStalledStreamIsClosed(t *testing.T) {
	t.Parallel()
	n, videos := startNode(t, "n1"), make([]string, rpc.MaxBatch)
	for i := range videos {
		videos[i] = rand.Text()
	}
	n.openStream(t, "", videos)
	for _, open := range []float64{1, 0} {
		require.Eventually(t, func() bool {
			return strings.Contains(page(t, n.url("/metrics")), fmt.Sprint("likewise_regions_watch_streams ", open))
		}, 20*time.Second, 10*time.Millisecond)
	}
	require.NotContains(t, page(t, n.url("/metrics")), `code="canceled"`)
	requireNoAlarm(t, n)
}
