//go:build environments

package environments

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
)

const countLikes = "SELECT count(*) FROM reactions WHERE video_id = $1 AND reaction = 1"

// service is a running deployment of two Likewise nodes, in the regions eu and us, under a background workload. The
// workload never writes to [video], so a test knows that video's exact count.
type service struct {
	*testcluster.Cluster
	t            *testing.T
	url          string // of the database
	nodes        []node
	workload     *workload.Workload
	stopWorkload func()
	users        int // how many users have liked the video
}

// startService starts the nodes and the workload. If standby is not nil, the node in the region "us" reads counts from
// it.
func startService(t *testing.T, url string, standby *postgres.Standby) *service {
	t.Helper()
	c := testcluster.Start(t, cluster.Config{
		Regions: []string{"eu", "us"}, NodesPerRegion: 1, DatabaseURL: url,
		Args: []string{"--peer-timeout", "1s"}, Env: []string{withReconcile},
		FollowerURLOf: func(region string) string {
			if region != "us" || standby == nil {
				return ""
			}
			return standby.URL(databaseName)
		},
	})
	s := &service{Cluster: c, t: t, url: url}
	for _, n := range c.Nodes() {
		s.nodes = append(s.nodes, node{Node: n, cluster: c, client: c.Client(n)})
	}
	s.workload, s.stopWorkload = c.RunWorkload(t, workload.Config{ClientsPerRegion: 8, Rate: 200, Videos: 10})
	return s
}

// like likes [video] through the node n, as the most recent user that [service.likeUpTo] created.
func (s *service) like(n node) error {
	n.token = token(s.t, fmt.Sprint("fan-", s.users))
	return n.set(s.t.Context(), like)
}

// likeUpTo adds likes from new users until [video] has the given total, and waits until every node shows that total.
// Before the first like, it checks that the nodes accept writes: the background workload must complete 50 more writes.
func (s *service) likeUpTo(total int64) {
	want := s.workload.Stats().Acknowledged + 50
	wait.Until(s.t, "the nodes acknowledge writes", func() bool { return s.workload.Stats().Acknowledged >= want })
	for range total - s.storedLikes() {
		s.users++
		n := s.nodes[s.users%len(s.nodes)]
		wait.Until(s.t, n.Name()+" acknowledges a like", func() bool { return s.like(n) == nil })
	}
	s.awaitLikes(total)
}

func (s *service) storedLikes() int64 { return queryValue[int64](s.t, s.url, countLikes, video) }

// awaitLikes waits until every node reports the given number of likes, in both a cached and a fresh (maxStaleness=0s)
// read. It then checks that the database stores that number.
func (s *service) awaitLikes(want int64) {
	for _, n := range s.nodes {
		wait.Until(s.t, fmt.Sprint(n.Name(), " shows ", want, " likes"), func() bool {
			cached, cachedErr := n.counts(s.t.Context(), nil)
			fresh, freshErr := n.counts(s.t.Context(), durationpb.New(0))
			return cachedErr == nil && freshErr == nil && cached.GetLikes() == want && fresh.GetLikes() == want
		})
	}
	require.Equal(s.t, want, s.storedLikes())
}

// awaitStandby waits until the node in the region "us" serves the given number of likes from its standby.
func (s *service) awaitStandby(want int64) {
	wait.Until(s.t, fmt.Sprint("the standby serves ", want, " likes"), func() bool {
		counts, err := s.nodes[1].counts(s.t.Context(), nil)
		return err == nil && counts.GetSource() == likewisev1.CountSource_FOLLOWER && counts.GetLikes() == want
	})
}

// awaitEpoch waits until both nodes are ready and agree on the topology epoch.
func (s *service) awaitEpoch(epoch float64) {
	for _, n := range s.Nodes() {
		wait.Until(s.t, fmt.Sprint(n.Name(), " uses the topology epoch ", epoch), func() bool {
			return s.Metric(s.t, n, "likewise_routing_topology_epoch") == epoch &&
				s.Metric(s.t, n, "likewise_routing_topology_epoch_heard") == epoch &&
				s.Metric(s.t, n, "likewise_routing_topology_conflicts") == 0 &&
				s.Metric(s.t, n, "likewise_routing_nodes", "state=ready") == 2
		})
	}
}

// requireRecovery checks that the nodes show the given number of likes, accept writes, and never
// answered INTERNAL. It ends with "likewise verify --all".
func (s *service) requireRecovery(likes int64) {
	s.awaitLikes(likes)
	s.likeUpTo(likes + 2)
	s.awaitEpoch(1)
	s.stopWorkload()
	for _, n := range s.Nodes() {
		require.Positive(s.t, s.Metric(s.t, n, "likewise_regions_calls_total", "code=ok"))
		causes := regexp.MustCompile(`.*"code":"internal".*`).FindAllString(s.Log(s.t, n), 3)
		require.Zero(s.t, s.Metric(s.t, n, "likewise_regions_calls_total", "code=internal"), causes)
	}
	verifyAll(s.t, s.Cluster)
}
