package bench

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions"
	"likewise/regions/auth"
	"likewise/routing"
	"likewise/storage"
)

// The designs that the benchmarks compare Likewise with.
const (
	designBlind     = "blind"
	designSingleRow = "single-row"
	designSharded   = "sharded"
	designEcho      = "echo"
)

const (
	// shardedRows is the sharded design's number of counter rows for each video.
	shardedRows          = 64
	maxConnections       = 1000
	baselineStartTimeout = time.Minute
)

// NodeCommand is the hidden "likewise bench-node". It serves a baseline design behind a real node's API listener.
// The benchmarks run it as a child process, so that its CPU time is measured like a node's.
type NodeCommand struct {
	Design      string         `required:"" enum:"blind,single-row,sharded,echo" help:"Serve this design."`
	Listen      netip.AddrPort `required:"" help:"Listen on this loopback address."`
	Connections int            `default:"8" help:"Write with this many database connections."`
	DatabaseURL string         `required:"" env:"LIKEWISE_DATABASE_URL" help:"Use this database."`
}

// Validate checks the flags.
func (c *NodeCommand) Validate() error {
	if !c.Listen.Addr().IsLoopback() {
		return cli.FlagErrorf("listen", "want a loopback address, because this server accepts the public development secret")
	}
	return cli.CheckRange("connections", c.Connections, 1, maxConnections)
}

// Run serves until ctx ends.
func (c *NodeCommand) Run(ctx context.Context) error {
	store, err := c.openStore(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	topology, err := routing.NewTopology(1, routing.Contiguous([]routing.Region{region}))
	if err != nil {
		return err
	}
	routes := fixedRoutes{routing.SingleNode(topology, routing.Node{Name: "baseline", Region: region})}
	deps := regions.Deps{Store: store, Clock: store.Clock(), Routes: routes, Registerer: prometheus.NewRegistry()}
	if c.Design == designEcho {
		deps.Service = echoService{}
	}
	server, err := regions.New(regions.Config{
		Node: "baseline", Region: region, Listen: c.Listen.String(), Auth: auth.Config{Secret: []byte(cli.DevSecret)},
	}, deps)
	if err != nil {
		return err
	}
	if err := server.Open(); err != nil {
		server.Close()
		return err
	}
	return server.Run(ctx)
}

type naiveStore interface {
	regions.Store
	Clock() *storage.Clock
	Close()
}

func (c *NodeCommand) openStore(ctx context.Context) (naiveStore, error) {
	cfg := naive.StoreConfig{URL: c.DatabaseURL, Connections: c.Connections}
	switch c.Design {
	case designSingleRow:
		return naive.OpenRows(ctx, cfg, 1)
	case designSharded:
		return naive.OpenRows(ctx, cfg, shardedRows)
	default: // the echo design never calls its store, but a node requires one
		return naive.OpenBlind(ctx, cfg)
	}
}

// fixedRoutes provides a routing map that never changes.
type fixedRoutes struct{ routes *routing.Map }

func (f fixedRoutes) Map() *routing.Map { return f.routes }

// echoService answers each count read with an empty message.
type echoService struct {
	likewisev1connect.UnimplementedReactionServiceHandler
}

func (echoService) GetCounts(context.Context, *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	return &likewisev1.GetCountsResponse{}, nil
}

// startBaseline starts "likewise bench-node", and waits until it accepts connections. The caller must call stop.
func startBaseline(ctx context.Context, design, databaseURL string, connections int) (server target, stop func(), err error) {
	executable, err := os.Executable()
	if err != nil {
		return target{}, nil, fmt.Errorf("find the likewise binary: %w", err)
	}
	addr, err := loopback.FreeAddr(ctx, loopback.Host())
	if err != nil {
		return target{}, nil, err
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LIKEWISE_") })
	child, err := process.Start(process.Spec{
		Path:   executable,
		Args:   []string{"bench-node", "--design", design, "--listen", addr, "--connections", strconv.Itoa(connections)},
		Env:    append(env, "LIKEWISE_DATABASE_URL="+databaseURL), // other users could read the password in an argument
		Output: os.Stderr,                                         // the child prints only errors
	})
	if err != nil {
		return target{}, nil, err
	}
	if err := awaitListener(ctx, child, addr); err != nil {
		child.Kill()
		return target{}, nil, fmt.Errorf("start the %s design: %w", design, err)
	}
	return target{addrs: []string{addr}, pids: []int{child.Pid()}}, child.Kill, nil
}

func awaitListener(ctx context.Context, child *process.Process, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, baselineStartTimeout)
	defer cancel()
	return child.AwaitReady(ctx, func() error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
}
