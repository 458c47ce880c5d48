//go:build environments

package environments

import (
	"context"
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	// databaseName is the database that a test creates on its own PostgreSQL server.
	databaseName = "likes"
	// video is the id of the video that the methods [node.set], [node.get] and [node.counts] use.
	video = "cat"

	like    = likewisev1.Reaction_LIKE
	dislike = likewisev1.Reaction_DISLIKE

	// withReconcile is an environment variable that turns on a node's reconcile job, which is off by default in tests.
	withReconcile = "LIKEWISE_RECONCILE_RATE=20"
)

// node is a running node with a client. The client's calls come from the user "ann".
type node struct {
	*cluster.Node
	cluster *testcluster.Cluster
	client  likewisev1connect.ReactionServiceClient
	token   string
}

// startNode starts a cluster of a single Likewise node, with all background jobs turned on.
func startNode(t *testing.T, cfg cluster.Config) node {
	t.Helper()
	cfg.Regions, cfg.NodesPerRegion = []string{"eu"}, 1
	cfg.Env = append([]string{withReconcile}, cfg.Env...)
	c := testcluster.Start(t, cfg)
	return node{Node: c.Nodes()[0], cluster: c, client: c.Client(c.Nodes()[0]), token: token(t, "ann")}
}

var token = testcluster.Token

func (n node) set(ctx context.Context, reaction likewisev1.Reaction) error {
	_, err := n.client.SetReaction(verify.WithToken(ctx, n.token), &likewisev1.SetReactionRequest{VideoId: video, Reaction: reaction})
	return err
}

func (n node) get(ctx context.Context) (likewisev1.Reaction, error) {
	resp, err := n.client.GetReaction(verify.WithToken(ctx, n.token), &likewisev1.GetReactionRequest{VideoId: video})
	return resp.GetReaction(), err
}

// counts reads the video's counts. A nil maxStaleness selects the node's default.
func (n node) counts(ctx context.Context, maxStaleness *durationpb.Duration) (*likewisev1.Counts, error) {
	resp, err := n.client.GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: video, MaxStaleness: maxStaleness})
	return resp.GetCounts(), err
}

func (n node) setVideoState(t *testing.T, id, subcommand string) {
	t.Helper()
	n.cluster.Command(t, "video", subcommand, id, "--addr", n.OpsAddr(), "--token", token(t, "admin", "likewise:admin"))
}

func (n node) log(t *testing.T) string {
	t.Helper()
	return n.cluster.Log(t, n.Node)
}

// verifyAll runs "likewise verify --all" against all nodes of a cluster, and returns the report.
func verifyAll(t *testing.T, c *testcluster.Cluster) string {
	t.Helper()
	args := []string{"verify", "--all", "--database-url", c.Config.DatabaseURL}
	for _, n := range c.Nodes() {
		args = append(args, "--addr", n.Addr())
	}
	return c.Command(t, args...)
}

// startPostgres starts a server for one test, with synchronous_commit = off. An empty binDir selects the installed version.
func startPostgres(t *testing.T, binDir string) *postgres.Server {
	t.Helper()
	server := testcluster.StartPostgres(t, postgres.Options{BinDir: binDir, Durability: postgres.Volatile})
	require.NoError(t, server.CreateDatabase(t.Context(), databaseName))
	return server
}

// column returns the only column of a query. It prepares no statement, so it works behind PgBouncer.
func column[T any](t *testing.T, conn *pgx.Conn, sql string) []T {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql, pgx.QueryExecModeSimpleProtocol) // CollectRows returns the error
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	require.NoError(t, err)
	return values
}

// queryValue returns the only value of a query. It opens a new connection, so it works after a server restart.
func queryValue[T any](t *testing.T, databaseURL, sql string, args ...any) (value T) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), databaseURL)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	require.NoError(t, conn.QueryRow(t.Context(), sql, args...).Scan(&value))
	return value
}

func parseURL(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	require.NoError(t, err)
	return u
}

// withUser returns a database URL with another user, whose password equals the user's name.
func withUser(t *testing.T, databaseURL, user string) string {
	t.Helper()
	u := parseURL(t, databaseURL)
	u.User = url.UserPassword(user, user)
	return u.String()
}
