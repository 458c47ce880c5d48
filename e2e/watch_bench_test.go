package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// BenchmarkTenThousandWatchers logs a node's CPU and memory use, first without and then with 10,000 streams of live counts.
func BenchmarkTenThousandWatchers(b *testing.B) {
	c, transport := startNodeUnderLikes(b), &http.Transport{}
	node := c.Nodes()[0]
	cpuSeconds := func() float64 { return c.Metric(b, node, "process_cpu_seconds_total") }
	changes := func() float64 { return c.Metric(b, node, "likewise_storage_writes_total", "outcome=changed") }
	var events atomic.Int64
	for _, watchers := range []int{0, 10_000} {
		for i := range watchers {
			stream := watch(b.Context(), b, transport, node, fmt.Sprint("videoIds=video-", i%100))
			go readEvents(stream, func(string) { events.Add(1) })
		}
		events.Store(0)
		began, cpuBefore, changesBefore := time.Now(), cpuSeconds(), changes()
		<-time.After(15 * time.Second)
		seconds := time.Since(began).Seconds()
		b.Logf("%.0f watchers: %.0f changes/s, %.0f events/s, %.2f cores, %.0f MB",
			c.Metric(b, node, "likewise_regions_watch_streams"), (changes()-changesBefore)/seconds, float64(events.Load())/seconds,
			(cpuSeconds()-cpuBefore)/seconds, c.Metric(b, node, "process_resident_memory_bytes")/1e6)
	}
}

// startNodeUnderLikes starts a node, and sends it 1,000 likes a second, spread over video-0 to video-99.
func startNodeUnderLikes(b *testing.B) *testcluster.Cluster {
	c := singleNode(b)
	api := c.Client(c.Nodes()[0])
	storagetest.RunJob(b, func(ctx context.Context) {
		var calls sync.WaitGroup
		defer calls.Wait()
		for i, began := 0, time.Now(); storage.Sleep(ctx, time.Until(began.Add(time.Duration(i/10)*10*time.Millisecond))); i++ {
			calls.Go(func() {
				ctx := verify.WithToken(ctx, token(b, uniqueID("user")))
				_, _ = api.SetReaction(ctx, &likewisev1.SetReactionRequest{VideoId: fmt.Sprint("video-", i%100), Reaction: like})
			})
		}
	})
	return c
}

// watch opens a stream of Server-Sent Events, which stays open until ctx ends.
func watch(ctx context.Context, b *testing.B, transport *http.Transport, n *cluster.Node, query string) *bufio.Scanner {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addr()+"/v1/reaction-counts:watch?"+query, http.NoBody)
	require.NoError(b, err)
	resp, err := transport.RoundTrip(req)
	require.NoError(b, err)
	require.Equal(b, http.StatusOK, resp.StatusCode)
	return bufio.NewScanner(resp.Body)
}

func readEvents(lines *bufio.Scanner, onEvent func(data string)) {
	for lines.Scan() {
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			onEvent(data)
		}
	}
}
