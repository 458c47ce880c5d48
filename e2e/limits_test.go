package e2e

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage/storagetest/jobtest"
)

func withDefaultLimits(cfg *cluster.Config) { cfg.DefaultLimits, cfg.RTT = true, nil }

// hammer writes as one user, and counts the user's new reactions and refusals.
type hammer struct {
	*deployment
	user                string
	reactions, refusals atomic.Int64
}

// set reports whether the write passed. Only the limit on new reactions may refuse it.
func (h *hammer) set(t testing.TB, node int, video string, reaction likewisev1.Reaction) bool {
	bearer, _ := token(h.user) // the call fails without it
	client := h.clients[h.Nodes()[node%len(h.Nodes())].Name()]
	reply, err := client.SetReaction(verify.WithToken(t.Context(), bearer), &likewisev1.SetReactionRequest{VideoId: video, Reaction: reaction})
	if err != nil {
		h.refusals.Add(1)
		assert.ErrorContains(t, err, "resource_exhausted: limit 'reactions'")
	} else if reply.GetChanged() && reply.GetPreviousReaction() == likewisev1.Reaction_NONE {
		h.reactions.Add(1)
	}
	return err == nil
}

// start likes and undoes on one connection to each node, without a pause.
func (h *hammer) start(t testing.TB, video func() string) (stop func()) {
	return jobtest.Run(t, func(ctx context.Context) {
		var connections sync.WaitGroup
		for node := range h.Nodes() {
			connections.Go(func() {
				for ctx.Err() == nil {
					if id := video(); h.set(t, node, id, likewisev1.Reaction_LIKE) {
						assert.True(t, h.set(t, node, id, likewisev1.Reaction_NONE), "an undo was refused")
					}
				}
			})
		}
		connections.Wait()
	})
}

func oneVideo() string { return "cat" }

// R54
func TestLimitsThroughSixNodes(t *testing.T) {
	t.Parallel()
	d := deploy(t, withDefaultLimits, unhurried)
	for factor, video := range map[float64]func() string{1.5: oneVideo, 6: rand.Text} {
		h, began := &hammer{deployment: d, user: rand.Text()}, time.Now()
		require.True(t, h.set(t, 0, "liked", likewisev1.Reaction_LIKE))
		stop := h.start(t, video)
		for i := 0; h.refusals.Load() < jobtest.Size[int64](60, 1000); i++ {
			require.Less(t, time.Since(began), 2*time.Minute, "the limit refuses nothing")
			require.True(t, h.set(t, i/2, "liked", likewisev1.Reaction_LIKE+likewisev1.Reaction(i/2%2)), "a switch or a no-op was refused")
			require.True(t, (&hammer{deployment: d, user: rand.Text()}).set(t, i, "cat", likewisev1.Reaction_LIKE), "another user was refused")
		}
		stop()
		ratio := float64(h.reactions.Load()) / (50 + 10*time.Since(began).Seconds())
		t.Logf("%.2f × the limit, %d refusals", ratio, h.refusals.Load())
		require.LessOrEqual(t, ratio, factor)
		require.GreaterOrEqual(t, h.reactions.Load(), int64(50), "the burst must pass")
	}
}

// R54: 16 other users write, while one user stays over the limit.
func BenchmarkHammerDisturbsWrites(b *testing.B) {
	d := deploy(b, withDefaultLimits)
	measure := func() []time.Duration {
		latencies, end := make([][]time.Duration, 16), time.Now().Add(2*time.Second)
		var users sync.WaitGroup
		for i := range latencies {
			users.Go(func() {
				for began := time.Now(); began.Before(end); began = time.Now() {
					assert.True(b, (&hammer{deployment: d, user: rand.Text()}).set(b, i, "cat", likewisev1.Reaction_LIKE))
					latencies[i] = append(latencies[i], time.Since(began))
					<-time.After(mathrand.N(200 * time.Millisecond))
				}
			})
		}
		users.Wait()
		return slices.Sorted(slices.Values(slices.Concat(latencies...)))
	}
	for name, video := range map[string]func() string{"one video": oneVideo, "many videos": rand.Text} {
		b.Run(name, func(b *testing.B) {
			jobtest.Pairs(b, measure, func() func() {
				h := &hammer{deployment: d, user: rand.Text()}
				stop := h.start(b, video)
				eventually(b, "the burst is used up", func() bool { return h.refusals.Load() > 12 })
				return stop
			})
		})
	}
}
