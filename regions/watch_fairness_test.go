package regions

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
	"likewise/storage"
)

// inventedIDs returns a full batch of made-up video ids. Batches for different values of n share no id.
func inventedIDs(n int) []string {
	ids := make([]string, rpc.MaxBatch)
	for i := range ids {
		ids[i] = strconv.Itoa(n*len(ids) + i)
	}
	return ids
}

type discardStream struct{}

func (discardStream) Send(any) error { return nil }

// watchIdly opens a stream as an anonymous client at remoteAddr, and discards the stream's messages. For speed, it
// calls the service directly, without HTTP.
func (n *node) watchIdly(t *testing.T, remoteAddr string, videos []string) {
	t.Helper()
	req := &likewisev1.WatchCountsRequest{VideoIds: videos}
	ctx := rpc.WithCall(t.Context(), &rpc.Call{RemoteAddr: remoteAddr, Request: req})
	go func() { _ = n.reactions.Watch(ctx, req, discardStream{}) }()
}

// idsRead returns the number of ids that the node has read in batches from the database.
func (n *node) idsRead() (ids int) {
	for _, size := range n.store.CountBatches() {
		ids += size
	}
	return ids
}

// R14, R59
func TestStreamShowsLikeWithinOneSecondBesideHostileStreams(t *testing.T) {
	t.Parallel()
	for _, connections := range []int{1, 500} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Limits.CacheMisses = 1000 })
			other := startNode(t, "n2")
			other.store.DB = n.store.DB
			n.store.BeforeCount = func(ctx context.Context) error {
				storage.Sleep(ctx, 30*time.Millisecond)
				return nil
			}
			for i := range 500 {
				n.watchIdly(t, fmt.Sprint("192.0.2.1:", i%connections), inventedIDs(i))
			}
			synctest.Wait()
			require.Contains(t, page(t, n.url("/metrics")), "likewise_regions_watch_streams 500")
			time.Sleep(time.Second)

			stream := n.openStream(t, "", append(inventedIDs(500)[:19], "cat")) // a page of 20 videos
			require.True(t, stream.Receive(), stream.Err())
			for likes := range int64(2) {
				_, err := other.as(t, storage.UserID(fmt.Sprint("user", likes))).SetReaction(t.Context(), like("cat"))
				require.NoError(t, err)
				liked := time.Now()
				showsLike := func(o *likewisev1.CountsOutcome) bool { return o.GetCounts().GetLikes() > likes }
				for !slices.ContainsFunc(stream.Msg().GetOutcomes(), showsLike) {
					require.True(t, stream.Receive(), stream.Err())
					require.Less(t, time.Since(liked), time.Second)
				}
				t.Logf("%d hostile connections: the like arrived after %s", connections, time.Since(liked))
			}
		})
	}
}

// R59
func TestCacheMissLimitBoundsRefreshes(t *testing.T) {
	t.Parallel()
	const limit, batches, seconds, burstSeconds = 200, 3, 20, 5
	for name, step := range map[string]func(t *testing.T, n *node, tick, batch int){
		"polling": func(t *testing.T, n *node, _, batch int) {
			t.Helper()
			target := "/v1/reaction-counts:batchGet?videoIds=" + strings.Join(inventedIDs(batch), "&videoIds=")
			w := httptest.NewRecorder()
			n.publicHTTP.Handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, nil))
			require.Equal(t, http.StatusOK, w.Code, "a client beyond its limit still gets cached counts")
		},
		"streams": func(t *testing.T, n *node, tick, batch int) {
			t.Helper()
			if tick == 0 {
				require.True(t, n.openStream(t, "", inventedIDs(batch)).Receive())
				n.watchIdly(t, "127.0.0.1:1", inventedIDs(batch)) // the node closes the first stream, which the test does not read
			}
		},
	} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Limits.CacheMisses, cfg.TrustedProxies = limit, limits.Proxies{} })
			for tick := range seconds * 5 / 2 {
				for batch := range batches {
					step(t, n, tick, batch)
				}
				time.Sleep(400 * time.Millisecond)
			}
			t.Logf("%s: %d ids in %d s", name, n.idsRead(), seconds)
			require.LessOrEqual(t, n.idsRead(), limit*(seconds+burstSeconds), name)
			require.Greater(t, n.idsRead(), limit*seconds*9/10, name)
		})
	}
}

func TestForwardedForWithoutTrustedProxiesIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for want, proxies := range []limits.Proxies{{}, nil} {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.TrustedProxies = proxies })
		for range 2 {
			n.rest(t, restCall{Method: http.MethodGet, Path: catCounts, Header: map[string]string{"X-Forwarded-For": "192.0.2.1"}})
		}
		require.Equal(t, want, n.logs.FilterMessageSnippet("--trusted-proxies").Len())
	}
}
