package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R36: BenchmarkWriteLatency measures writes in three regions that are 80 ms apart. Each client calls a node of its own region.
func BenchmarkWriteLatency(b *testing.B) {
	rtt := wan.Uniform(80 * time.Millisecond)
	b.Run("DatabaseNearEachNode", func(b *testing.B) {
		reportWriteLatency(b, startWithPrimaryInEU(b, rtt, wan.Uniform(0)))
	})
	c := startWithPrimaryInEU(b, rtt, rtt)
	b.Run("OnePrimary", func(b *testing.B) { reportWriteLatency(b, c) })
	b.Run("OnePrimaryWithAllSlots", func(b *testing.B) {
		c.Command(b, "topology", "apply", "--database-url", c.Config.DatabaseURL, "--serve", "eu=0-255", "--yes")
		for _, n := range c.Nodes() {
			awaitSecondEpoch(b, c, n)
		}
		reportWriteLatency(b, c)
	})
}

// R37: BenchmarkPageLatency measures signed-in pages in a region that is 80 ms away from the primary.
func BenchmarkPageLatency(b *testing.B) {
	rtt := wan.Uniform(80 * time.Millisecond)
	c := startWithPrimaryInEU(b, rtt, rtt)
	api := c.Client(c.Node("us-1"))

	b.Run("Strong", func(b *testing.B) { reportPageLatency(b, api, false) })
	b.Run("OptedIn", func(b *testing.B) { reportPageLatency(b, api, true) })
}

// startWithPrimaryInEU starts two nodes in each of the regions eu, us and ap, on a PostgreSQL with fsync.
// The nodes outside eu read counts from a standby, without a delay.
func startWithPrimaryInEU(b *testing.B, betweenNodes, toPrimary wan.RTT) *testcluster.Cluster {
	primary := testcluster.StartPostgres(b, postgres.FromEnvironment())
	require.NoError(b, primary.CreateDatabase(b.Context(), "likewise"))
	standby, err := primary.Standby(b.Context(), postgres.StandbyOptions{Name: "standby"})
	require.NoError(b, err)

	direct, err := url.Parse(primary.URL("likewise"))
	require.NoError(b, err)
	links, primaryURLs, standbyURLs := wan.New(toPrimary), map[string]string{"eu": direct.String()}, map[string]string{}
	links.Place(direct.Host, "eu")
	for _, region := range []string{"us", "ap"} {
		delayed := *direct
		delayed.Host, err = links.Forward(b.Context(), region, direct.Host)
		require.NoError(b, err)
		primaryURLs[region], standbyURLs[region] = delayed.String(), standby.URL("likewise")
	}
	storagetest.RunJob(b, func(ctx context.Context) { _ = links.Run(ctx) }) // a failed link makes the writes fail
	return testcluster.StartWithProductDefaults(b, cluster.Config{
		RTT: betweenNodes, DatabaseURL: direct.String(),
		DatabaseURLOf: func(node string) string { return primaryURLs[strings.Split(node, "-")[0]] },
		FollowerURLOf: func(region string) string { return standbyURLs[region] },
	})
}

func reportWriteLatency(b *testing.B, c *testcluster.Cluster) {
	reportLatency(b, func(random *rand.Rand) func() error {
		ctx := verify.WithToken(b.Context(), token(b, uniqueID("user")))
		api := c.Client(c.Nodes()[random.IntN(len(c.Nodes()))])
		req := &likewisev1.SetReactionRequest{VideoId: fmt.Sprint("video-", random.IntN(1000)), Reaction: like, IdempotencyKey: "key"}

		return func() error {
			_, err := api.SetReaction(ctx, req)
			return err
		}
	})
}

// reportPageLatency reads pages of 20 out of 200 videos, for 500 users. With one page in ten, the user likes
// the page's first video. If allowStale is true, each page has its user's latest consistency token.
func reportPageLatency(b *testing.B, api likewisev1connect.ReactionServiceClient, allowStale bool) {
	var latest [500]atomic.Pointer[likewisev1.SetReactionResponse]
	var writes errgroup.Group

	reportLatency(b, func(random *rand.Rand) func() error {
		user := random.IntN(len(latest))
		ctx := verify.WithToken(b.Context(), token(b, fmt.Sprint(b.Name(), user)))
		req := &likewisev1.BatchGetCountsRequest{OwnReaction: true, AllowStaleOwnReaction: allowStale}
		if req.GetAllowStaleOwnReaction() {
			req.ConsistencyToken = latest[user].Load().GetConsistencyToken()
		}
		for range 20 {
			req.VideoIds = append(req.VideoIds, fmt.Sprint("video-", random.IntN(200)))
		}

		if random.IntN(10) == 0 {
			writes.Go(func() error {
				reply, err := api.SetReaction(ctx, &likewisev1.SetReactionRequest{VideoId: req.GetVideoIds()[0], Reaction: like})
				latest[user].Store(reply)
				return err
			})
		}

		return func() error {
			reply, err := api.BatchGetCounts(ctx, req)
			for _, outcome := range reply.GetOutcomes() {
				assert.Nil(b, outcome.GetError())
			}
			return err
		}
	})
	require.NoError(b, writes.Wait())
}

// reportLatency starts calls at random times, in an open loop. prepare builds each call. A call's latency counts from the
// time at which the call was due, so a stall cannot hide the calls that it delays.
func reportLatency(b *testing.B, prepare func(*rand.Rand) (call func() error)) {
	const perSecond = 150
	const warmUp, measured = 4 * perSecond, 14 * perSecond
	random := rand.New(rand.NewPCG(1, 1)) // every run gets the same load
	latencies, due := make([]time.Duration, warmUp+measured), time.Now()
	var calls sync.WaitGroup
	var failed atomic.Int64
	for i := range latencies {
		call := prepare(random)
		due = due.Add(time.Duration(random.ExpFloat64() * float64(time.Second/perSecond)))
		storage.Sleep(b.Context(), time.Until(due))
		began := due
		calls.Go(func() {
			if err := call(); err != nil {
				failed.Add(1)
				b.Log(err)
			}
			latencies[i] = time.Since(began)
		})
	}
	calls.Wait()
	b.ReportMetric(float64(failed.Load()), "failed")
	sorted := slices.Sorted(slices.Values(latencies[warmUp:]))
	for _, percentile := range []int{50, 95, 99} {
		b.ReportMetric(sorted[measured*percentile/100].Seconds()*1000, fmt.Sprintf("p%d-ms", percentile))
	}
	b.ReportMetric(0, "ns/op") // hides the wall time, which is fixed
}
