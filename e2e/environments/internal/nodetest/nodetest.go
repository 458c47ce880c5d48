//go:build environments

// Package nodetest starts a PostgreSQL server and single likewise nodes for a test, and calls the nodes.
package nodetest

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
)

// Database is the name of the database that StartPostgres creates.
const Database = "likes"

// timeout bounds every wait. It is long because the machine may be busy.
const timeout = time.Minute

// StartPostgres starts a server with synchronous_commit = off. An empty binDir selects the installed version.
func StartPostgres(t *testing.T, binDir string) *postgres.Server {
	t.Helper()
	server, err := postgres.Start(t.Context(), postgres.Options{BinDir: binDir, Durability: postgres.Volatile})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close(context.WithoutCancel(t.Context()))) })
	require.NoError(t, server.CreateDatabase(t.Context(), Database))
	return server
}

// Connect opens a connection that prepares no statements.
func Connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	cfg, err := pgx.ParseConfig(url)
	require.NoError(t, err)
	cfg.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

// Exec runs statements that must succeed.
func Exec(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql)
	require.NoError(t, err)
}

// Column returns the only column of a query.
func Column[T any](t *testing.T, conn *pgx.Conn, sql string) []T {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql) // CollectRows returns the error
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	require.NoError(t, err)
	return values
}

// Until polls a condition in the test's goroutine.
func Until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); <-time.After(20 * time.Millisecond) {
		require.Less(t, time.Since(began), timeout, "waiting until %s", what)
	}
}

// Run runs a command that must succeed, and returns its standard output.
func Run(t *testing.T, binary string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Env, cmd.Stderr = []string{}, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return strings.TrimSpace(string(out))
}

// Node is a node without peers, so it writes every slot. It is called as one user, about the video "cat".
type Node struct {
	*cluster.Node
	cfg   cluster.Config
	token string
}

// Start migrates the database and starts a node in the region "eu".
func Start(t *testing.T, cfg cluster.Config) *Node {
	t.Helper()
	cfg.Regions, cfg.NodesPerRegion, cfg.Dir = []string{"eu"}, 1, t.TempDir()
	nodes, err := cluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	n := &Node{Node: nodes.Nodes()[0], cfg: cfg}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.LogTail())
		}
		n.Kill()
		require.NoError(t, nodes.Close(context.WithoutCancel(t.Context())))
	})
	n.token = Run(t, cfg.Binary, "token", "--dev-secret", "--user", "ann")
	return n
}

func (n *Node) call(ctx context.Context, method, url, body string) (reply string, ok bool) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return err.Error(), false
	}
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+n.token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: timeout}).Do(req)
	if err != nil {
		return err.Error(), false
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return string(text), err == nil && resp.StatusCode == http.StatusOK
}

// TrySet sets the reaction, "LIKE" or "DISLIKE".
func (n *Node) TrySet(ctx context.Context, reaction string) (reply string, ok bool) {
	return n.call(ctx, http.MethodPut, n.Addr()+"/v1/videos/cat/reaction", `{"reaction": "`+reaction+`"}`)
}

// Set is a TrySet that must succeed.
func (n *Node) Set(t *testing.T, reaction string) {
	t.Helper()
	reply, ok := n.TrySet(t.Context(), reaction)
	require.True(t, ok, reply)
}

// Get reads a resource of the video, such as "reaction".
func (n *Node) Get(ctx context.Context, resource string) (reply string, ok bool) {
	return n.call(ctx, http.MethodGet, n.Addr()+"/v1/videos/cat/"+resource, "")
}

// SetVideoState runs "likewise video".
func (n *Node) SetVideoState(t *testing.T, state string) {
	t.Helper()
	admin := Run(t, n.cfg.Binary, "token", "--dev-secret", "--user", "admin", "--scope", "likewise:admin")
	Run(t, n.cfg.Binary, "video", "cat", state, "--addr", n.OpsAddr(), "--token", admin)
}

// Verify runs "likewise verify --all".
func (n *Node) Verify(t *testing.T) {
	t.Helper()
	Run(t, n.cfg.Binary, "verify", "--all", "--database-url", n.cfg.DatabaseURL, "--addr", n.Addr())
}

// Metric returns the value of a series, which must exist.
func (n *Node) Metric(t *testing.T, series string) float64 {
	t.Helper()
	text, _ := n.call(t.Context(), http.MethodGet, n.OpsAddr()+"/metrics", "")
	match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(text)
	require.NotNil(t, match, "no series %s", series)
	value, err := strconv.ParseFloat(match[1], 64)
	require.NoError(t, err)
	return value
}

// Log returns the node's whole log.
func (n *Node) Log(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.cfg.Dir, n.Name()+".log"))
	require.NoError(t, err)
	return string(text)
}
