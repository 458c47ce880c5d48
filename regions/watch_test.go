package regions

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// streamFunc is a stream that passes each message to a function.
type streamFunc func(*likewisev1.WatchCountsResponse)

func (f streamFunc) Send(message any) error {
	response, _ := message.(*likewisev1.WatchCountsResponse)
	f(response)
	return nil
}

// R14, R59. The test calls the service directly, because a listener would delay most of the hostile streams.
func TestStreamShowsLikeSoonBesideHostileStreams(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		connections int
		pollsFail   bool
		within      time.Duration
	}{{500, false, 300 * time.Millisecond}, {1, true, 1300 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			n := newIdleNode(t, func(cfg *Config, _ *Deps) { cfg.Limits.CacheMisses = 1000 })
			n.store.BeforeCount = func(ctx context.Context) error {
				storage.Sleep(ctx, 30*time.Millisecond)
				return nil
			}
			go n.counts.Run(t.Context())
			go n.reactions.Run(t.Context())
			synctest.Wait()

			watch := func(remoteAddr, prefix string, videos int, stream streamFunc) {
				req := &likewisev1.WatchCountsRequest{}
				for i := range videos {
					req.VideoIds = append(req.VideoIds, fmt.Sprint(prefix, "-", i))
				}
				_ = n.reactions.Watch(rpc.WithCall(t.Context(), &rpc.Call{RemoteAddr: remoteAddr, Request: req}), req, stream)
			}
			for i := range 500 {
				go watch(fmt.Sprint("192.0.2.1:", i%tt.connections), fmt.Sprint("junk", i), rpc.MaxBatch, func(*likewisev1.WatchCountsResponse) {})
			}
			synctest.Wait()
			require.Contains(t, n.metrics(), "likewise_regions_watch_streams 500")
			time.Sleep(time.Second)

			shown := make(chan int64, 100)
			go watch("198.51.100.1:1", "page", 20, func(response *likewisev1.WatchCountsResponse) {
				for _, outcome := range response.GetOutcomes() {
					if outcome.GetVideoId() == "page-19" {
						shown <- outcome.GetCounts().GetLikes()
					}
				}
			})

			likes := <-shown
			loads := n.store.Counts.Load()
			time.Sleep(12 * time.Second)
			require.Equal(t, loads, n.store.Counts.Load(), "open streams keep the polls running, so no count expires")

			n.store.PollsFail.Store(tt.pollsFail)

			for before := range int64(2) {
				n.store.DB.Set(storage.Set{Video: "page-19", User: storage.UserID(fmt.Sprint("user", before)), Desired: storage.Like})
				timeout := time.After(tt.within)
				for likes == before {
					select {
					case likes = <-shown:
					case <-timeout:
						t.Fatalf("the like did not arrive beside %d hostile connections", tt.connections)
					}
				}
			}
		})
	}
}
