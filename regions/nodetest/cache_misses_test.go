package nodetest

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/rpc"
	"likewise/regions/limits"
)

// inventedIDs returns a full batch of made-up video ids. Batches for different values of n share no id.
func inventedIDs(n int) []string {
	ids := make([]string, rpc.MaxBatch)
	for i := range ids {
		ids[i] = strconv.Itoa(n*len(ids) + i)
	}
	return ids
}

// idsRead returns the number of ids that the node has read in batches from the database.
func (n *node) idsRead() (ids int) {
	for _, size := range n.store.CountBatches() {
		ids += size
	}
	return ids
}

// R59
func TestCacheMissLimitBoundsReloadsOfExpiredCounts(t *testing.T) {
	t.Parallel()
	const limit, batches, seconds, burstSeconds = 200, 3, 20, 5
	var readers *sync.WaitGroup
	for name, step := range map[string]func(t *testing.T, n *node, tick, batch int){
		"polling": func(t *testing.T, n *node, _, batch int) {
			t.Helper()
			target := "/v1/reaction-counts:batchGet?videoIds=" + strings.Join(inventedIDs(batch), "&videoIds=")
			require.Equal(t, http.StatusOK, statusCode(t, n.url(target)), "a client beyond its limit still gets cached counts")
		},
		"streams": func(t *testing.T, n *node, tick, batch int) {
			t.Helper()
			if tick == 0 {
				stream := n.openStream(t, "", inventedIDs(batch))
				require.True(t, stream.Receive())
				readers.Go(func() { _ = endOf(stream) })
			}
		},
	} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Limits.CacheMisses, cfg.TrustedProxies = limit, limits.Proxies{} })
			n.store.PollsFail.Store(true)
			readers = new(sync.WaitGroup)
			for tick := range seconds * 5 / 2 {
				for batch := range batches {
					step(t, n, tick, batch)
				}
				time.Sleep(400 * time.Millisecond)
			}
			t.Logf("%s: %d ids in %d s", name, n.idsRead(), seconds)
			require.LessOrEqual(t, n.idsRead(), limit*(seconds+burstSeconds), name)
			require.Greater(t, n.idsRead(), limit*seconds*9/10, name)

			_ = n.stop() // ends the streams
			readers.Wait()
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
