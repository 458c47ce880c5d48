package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"likewise/deploy/local/cluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

func oneNode(args ...string) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.Regions, cfg.NodesPerRegion, cfg.Args = []string{"eu"}, 1, args }
}

// R15
func TestCountsWithOwnReactionIncludeAWriteThatTheCacheLacks(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, locked cursors block reads")
	d := deploy(t, oneNode("--counts-refresh", "50s", "--counts-max-age", "60s"))
	elsewhere, conn, client := storagetest.Open(t, d.url), storagetest.Conn(t, d.url), d.clients["eu-1"]
	ann, err := token("ann")
	require.NoError(t, err)
	requireShown := func(reaction likewisev1.Reaction, want storage.Tally) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+d.Nodes()[0].Addr()+"/v1/reaction-counts:batchGet?videoIds=dog&videoIds=cat&ownReaction=true", http.NoBody)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+ann)
		resp, err := d.http.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, "private, no-store", resp.Header.Get("Cache-Control"))
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		var reply likewisev1.BatchGetCountsResponse
		require.NoError(t, protojson.Unmarshal(body, &reply))
		cat := reply.GetOutcomes()[1]
		require.Equal(t, reaction, cat.GetOwnReaction().GetReaction(), cat)
		require.Equal(t, want, storage.Tally{Likes: cat.GetCounts().GetLikes(), Dislikes: cat.GetCounts().GetDislikes()})
	}
	requireShown(likewisev1.Reaction_NONE, storage.Tally{})
	jobtest.Write(t, elsewhere, "cat", "bob", storage.Like)
	requireShown(likewisev1.Reaction_NONE, storage.Tally{}) // from the cache
	jobtest.Write(t, elsewhere, "cat", "ann", storage.Like)
	requireShown(likewisev1.Reaction_LIKE, storage.Tally{Likes: 2})

	require.NoError(t, projection.SetMode(t.Context(), elsewhere.DB, projection.Async, func(int) {}))
	jobtest.Exec(t, conn, "BEGIN; LOCK cursors IN EXCLUSIVE MODE") // pauses the projection
	jobtest.Write(t, elsewhere, "cat", "ann", storage.Dislike)
	requireShown(likewisev1.Reaction_DISLIKE, storage.Tally{Likes: 1, Dislikes: 1})

	request := &likewisev1.GetCountsRequest{VideoId: "cat", OwnReaction: true}
	one, err := client.GetCounts(verify.WithToken(t.Context(), ann), request)
	require.NoError(t, err)
	require.EqualValues(t, 1, one.GetCounts().GetDislikes())
	_, err = client.GetCounts(verify.WithToken(t.Context(), "bad"), request)
	require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(err))
}

// watchedNode starts a node, and sends it 1,000 likes a second of video-0 to video-99.
func watchedNode(b *testing.B) *deployment {
	b.Helper()
	d := deploy(b, oneNode())
	jobtest.Run(b, func(ctx context.Context) {
		var calls sync.WaitGroup
		defer calls.Wait()
		for i, began := 0, time.Now(); storage.Sleep(ctx, time.Until(began.Add(time.Duration(i/10)*10*time.Millisecond))); i++ {
			calls.Go(func() {
				user, _ := token(fmt.Sprint(i))
				_, _ = d.clients["eu-1"].SetReaction(verify.WithToken(ctx, user), &likewisev1.SetReactionRequest{VideoId: fmt.Sprint("video-", i%100), Reaction: likewisev1.Reaction_LIKE})
			})
		}
	})
	return d
}

// watchEvents opens Server-Sent Events, until ctx ends. If onEvent is nil, the reader stalls.
func (d *deployment) watchEvents(ctx context.Context, b *testing.B, transport *http.Transport, query string, onEvent func(string)) {
	b.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.Nodes()[0].Addr()+"/v1/reaction-counts:watch?"+query, http.NoBody)
	require.NoError(b, err)
	resp, err := transport.RoundTrip(req) // the end of ctx closes the body
	require.NoError(b, err)
	require.Equal(b, http.StatusOK, resp.StatusCode)
	go func() {
		for lines := bufio.NewScanner(resp.Body); onEvent != nil && lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				onEvent(data)
			}
		}
	}()
}

func BenchmarkTenThousandWatchers(b *testing.B) {
	d, transport := watchedNode(b), &http.Transport{}
	var events atomic.Int64
	metric := func(name string) float64 { return d.metric(b.Context(), d.Nodes()[0], name) }
	const writes = `likewise_regions_calls_total{code="ok",procedure="/likewise.v1.ReactionService/SetReaction"}`
	for _, watchers := range []int{0, 10_000} {
		for i := range watchers {
			d.watchEvents(b.Context(), b, transport, fmt.Sprint("videoIds=video-", i%100), func(string) { events.Add(1) })
		}
		events.Store(0)
		began, cpu, written := time.Now(), metric("process_cpu_seconds_total"), metric(writes)
		<-time.After(15 * time.Second)
		cpu, written = metric("process_cpu_seconds_total")-cpu, metric(writes)-written
		seconds := time.Since(began).Seconds()
		b.Logf("%.0f watchers: %.0f changes/s, %.0f events/s, %.2f cores, %.0f MB", metric("likewise_regions_watch_streams"),
			written/seconds, float64(events.Load())/seconds, cpu/seconds, metric("process_resident_memory_bytes")/1e6)
	}
}

// BenchmarkWatchersWithStalledReader compares the age of the counts that 100 readers receive.
func BenchmarkWatchersWithStalledReader(b *testing.B) {
	d, all := watchedNode(b), make([]string, 100)
	var mu sync.Mutex
	var ages []time.Duration
	for i := range all {
		all[i] = fmt.Sprint("videoIds=video-", i)
		d.watchEvents(b.Context(), b, &http.Transport{}, all[i], func(data string) {
			var event likewisev1.WatchCountsResponse
			if protojson.Unmarshal([]byte(data), &event) == nil {
				mu.Lock()
				defer mu.Unlock()
				ages = append(ages, time.Since(event.GetOutcomes()[0].GetCounts().GetAsOf().AsTime()))
			}
		})
	}
	take := func() (sorted []time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		sorted, ages = slices.Sorted(slices.Values(ages)), nil
		return sorted
	}
	smallWindow := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1024}}
	smallWindow.Protocols.SetUnencryptedHTTP2(true)
	defer smallWindow.CloseIdleConnections()
	jobtest.Pairs(b, func() []time.Duration {
		take()
		<-time.After(2 * time.Second)
		return take()
	}, func() func() {
		ctx, cancel := context.WithCancel(b.Context())
		d.watchEvents(ctx, b, smallWindow, strings.Join(all, "&"), nil)
		return cancel
	})
}
