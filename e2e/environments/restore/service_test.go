//go:build environments

package restore

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/workload"
	"likewise/e2e/program"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
)

const (
	secret = "the secret that signs the tokens of the restore tests"
	// video gets no background traffic, so a test knows its exact count.
	video        = "cat"
	timeout      = 20 * time.Second
	pollInterval = 50 * time.Millisecond
)

var binary string // set by TestMain

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "likewise-program-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if binary, err = program.Shipped(context.Background(), dir); err != nil {
		panic(err)
	}
	m.Run()
}

// service is one node in each of the regions eu and us, under traffic.
type service struct {
	t           *testing.T
	url         string // of the database
	nodes       []*cluster.Node
	client      *http.Client
	traffic     *workload.Workload
	stopTraffic func()
	users       int // how many users liked the video
}

// startService starts nodes and traffic. The node in us reads counts from the
// standby, unless standby is nil.
func startService(t *testing.T, url string, standby *postgres.Standby) *service {
	t.Helper()
	c, err := cluster.Start(t.Context(), cluster.Config{
		Binary: binary, Regions: []string{"eu", "us"}, NodesPerRegion: 1, DatabaseURL: url, JWTSecret: secret,
		Args: []string{"--gossip-rejoin", "500ms"},
		ReplicaURLOf: func(region string) string {
			if region != "us" || standby == nil {
				return ""
			}
			return standby.URL(databaseName)
		},
	})
	require.NoError(t, err)
	s := &service{t: t, url: url, nodes: c.Nodes(), client: &http.Client{Transport: &http.Transport{}, Timeout: timeout}}
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range s.nodes {
				t.Logf("the log of %s ends with\n%s", n.Name(), n.LogTail())
			}
		}
		s.client.CloseIdleConnections()
		require.NoError(t, c.Close(context.WithoutCancel(t.Context())))
	})
	s.startTraffic()
	return s
}

func (s *service) startTraffic() {
	cfg := workload.Config{Token: token, ClientsPerRegion: 8, Rate: 200, Videos: 10}
	for _, n := range s.nodes {
		cfg.Regions = append(cfg.Regions, workload.Region{Name: n.Region(), Addrs: []string{n.Addr()}})
	}
	var err error
	s.traffic, err = workload.New(cfg)
	require.NoError(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.traffic.Run(ctx) }()
	s.stopTraffic = sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-ended)
	})
	s.t.Cleanup(s.stopTraffic)
}

func token(user string) (string, error) {
	claims := jwt.RegisteredClaims{Subject: user, ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
}

// awaitTraffic waits until the nodes have acknowledged 50 more background writes.
func (s *service) awaitTraffic() {
	want := s.traffic.Stats().Acknowledged + 50
	require.Eventually(s.t, func() bool { return s.traffic.Stats().Acknowledged >= want }, timeout, pollInterval, "the nodes accept no writes")
}

// awaitNodes repeats a check until it passes for every node.
func (s *service) awaitNodes(check func(*assert.CollectT, *cluster.Node)) {
	require.EventuallyWithT(s.t, func(c *assert.CollectT) {
		for _, n := range s.nodes {
			check(c, n)
		}
	}, timeout, pollInterval)
}

// like sends the like of the newest user to a node.
func (s *service) like(n *cluster.Node) error {
	bearer, err := token(fmt.Sprint("fan-", s.users))
	if err != nil {
		return err
	}
	_, err = workload.Dial(s.client, n.Addr()).SetReaction(verify.WithToken(s.t.Context(), bearer),
		&likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE})
	return err
}

// likeUpTo adds likes through the nodes in turn, until every node shows total.
func (s *service) likeUpTo(total int64) {
	s.awaitTraffic()
	for range total - s.storedLikes() {
		s.users++
		n := s.nodes[s.users%len(s.nodes)]
		require.EventuallyWithT(s.t, func(c *assert.CollectT) { require.NoError(c, s.like(n)) }, timeout, pollInterval)
	}
	s.awaitLikes(total)
}

const countLikes = "SELECT count(*) FROM reactions WHERE video_id = $1 AND reaction = 1"

func (s *service) storedLikes() int64 { return query[int64](s.t, s.url, countLikes, video) }

func (s *service) counts(n *cluster.Node, maxStaleness *durationpb.Duration) (*likewisev1.Counts, error) {
	reply, err := workload.Dial(s.client, n.Addr()).GetCounts(s.t.Context(), &likewisev1.GetCountsRequest{VideoId: video, MaxStaleness: maxStaleness})
	return reply.GetCounts(), err
}

// awaitLikes waits until every node shows the likes, by default and with
// maxStaleness=0s. The database must store the same number.
func (s *service) awaitLikes(want int64) {
	s.awaitNodes(func(c *assert.CollectT, n *cluster.Node) {
		for _, maxStaleness := range []*durationpb.Duration{nil, durationpb.New(0)} {
			counts, err := s.counts(n, maxStaleness)
			require.NoError(c, err)
			require.Equal(c, want, counts.GetLikes(), "%s, maxStaleness %v", n.Name(), maxStaleness)
		}
	})
	require.Equal(s.t, want, s.storedLikes())
}

// awaitStandby waits until the node in us shows the likes from its standby.
func (s *service) awaitStandby(want int64) {
	require.EventuallyWithT(s.t, func(c *assert.CollectT) {
		counts, err := s.counts(s.nodes[1], nil)
		require.NoError(c, err)
		require.Equal(c, likewisev1.CountSource_FOLLOWER, counts.GetSource())
		require.Equal(c, want, counts.GetLikes())
	}, timeout, pollInterval)
}

// metrics returns a node's samples whose line contains part.
func (s *service) metrics(t require.TestingT, n *cluster.Node, part string) (samples []string) {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+n.OpsAddr()+"/metrics", http.NoBody)
	require.NoError(t, err)
	resp, err := s.client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	for line := range strings.Lines(string(page)) {
		if strings.Contains(line, part) && !strings.HasPrefix(line, "#") {
			samples = append(samples, strings.TrimSpace(line))
		}
	}
	return samples
}

// awaitEpoch waits until both nodes are in one cluster with the topology epoch.
func (s *service) awaitEpoch(epoch int) {
	s.awaitNodes(func(c *assert.CollectT, n *cluster.Node) {
		require.Subset(c, s.metrics(c, n, "likewise_routing_"), []string{
			fmt.Sprint("likewise_routing_topology_epoch ", epoch),
			fmt.Sprint("likewise_routing_topology_epoch_heard ", epoch),
			"likewise_routing_topology_conflicts 0",
			`likewise_routing_nodes{state="ready"} 2`,
		})
	})
}

// command runs a likewise command on the database.
func (s *service) command(args ...string) {
	output, err := exec.CommandContext(s.t.Context(), binary, append(args, "--database-url", s.url)...).CombinedOutput()
	require.NoError(s.t, err, "%s", output)
}

// requireRecovery checks that the nodes show the likes, accept writes, and never
// answered INTERNAL. It ends with "likewise verify --all".
func (s *service) requireRecovery(likes int64) {
	s.awaitLikes(likes)
	s.likeUpTo(likes + 2)
	s.awaitEpoch(1)
	s.stopTraffic()
	for _, n := range s.nodes {
		require.NotEmpty(s.t, s.metrics(s.t, n, `code="ok"`))
		for _, sample := range s.metrics(s.t, n, `code="internal"`) {
			require.Regexp(s.t, " 0$", sample)
		}
	}
	s.command("verify", "--all", "--addr", s.nodes[0].Addr()+","+s.nodes[1].Addr())
}
