package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/process"
	"likewise/deploy/local/wan"
)

var errStartTimeout = errors.New("the start timed out")

// Cluster is a set of running nodes. Its methods are safe for concurrent use.
type Cluster struct {
	config      Config
	dir         string
	nodes       []*Node
	network     *wan.Network
	proxyURLs   map[string]string // by region; empty with Config.HostOf
	stopNetwork func() error
}

// Start starts the nodes, and returns when all nodes are healthy. If Start fails, it stops the nodes that it started
// and removes its temporary folder. If Config.Dir is set, the logs stay there. Cancelling ctx aborts the start, and
// has no effect afterwards.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	c := &Cluster{config: config.withDefaults(), proxyURLs: make(map[string]string)}
	if err := c.start(ctx); err != nil {
		for _, n := range c.nodes {
			if n.running() {
				n.Kill()
			}
		}
		return nil, errors.Join(err, c.Close(context.WithoutCancel(ctx)))
	}

	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	if err := c.preparePaths(); err != nil {
		return fmt.Errorf("preparing the cluster's folder: %w", err)
	}
	if err := c.startNetwork(ctx); err != nil {
		return err
	}

	c.config.Progress("migrating the database")
	if err := c.migrate(ctx); err != nil {
		return fmt.Errorf("migrating the database: %w", err)
	}

	if err := c.createNodes(ctx); err != nil {
		return err
	}

	c.config.Progress(fmt.Sprintf("starting %d nodes in %s", len(c.nodes), strings.Join(c.config.Regions, ", ")))
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range c.nodes {
		g.Go(func() error { return n.Restart(ctx) })
	}
	return g.Wait()
}

// preparePaths creates the cluster's folder. It makes all paths absolute, because the nodes run in another working directory.
func (c *Cluster) preparePaths() (err error) {
	if c.config.Binary, err = filepath.Abs(c.config.Binary); err != nil {
		return err
	}

	dir := c.config.Dir
	if dir == "" {
		if dir, err = os.MkdirTemp("", "likewise-cluster-"); err != nil {
			return err
		}
	}

	if c.dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	return os.MkdirAll(c.dir, 0o700)
}

func (c *Cluster) startNetwork(ctx context.Context) (err error) {
	c.network = wan.New(c.config.RTT)
	if c.config.HostOf != nil {
		return nil
	}

	for _, region := range c.config.Regions {
		if c.proxyURLs[region], err = c.network.Listen(ctx, region); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the network runs until Close
	var g errgroup.Group
	g.Go(func() error { return c.network.Run(ctx) })
	c.stopNetwork = func() error {
		cancel()
		return g.Wait()
	}
	return nil
}

// migrate runs "likewise migrate", as an operator would. Every region gets slots, so that any region can commit writes.
func (c *Cluster) migrate(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.config.StartTimeout, errStartTimeout)
	defer cancel()

	return process.Run(ctx, process.Spec{
		Path: c.config.Binary,
		Args: []string{"migrate", "--regions", strings.Join(c.config.Regions, ",")},
		Env:  append(c.environment(c.config.DatabaseURL), "LIKEWISE_SPREAD=true", "LIKEWISE_COUNTING="+c.config.Counting),
	}, filepath.Join(c.dir, "migrate.log"))
}

// Nodes returns the nodes, grouped by region in the order of Config.Regions.
func (c *Cluster) Nodes() []*Node { return c.nodes }

// Network returns the simulated network between the regions.
// The nodes do not use this network if Config.HostOf is set.
func (c *Cluster) Network() *wan.Network { return c.network }

// Dir returns the folder of the nodes' logs and certificates.
func (c *Cluster) Dir() string { return c.dir }

// Close terminates all nodes concurrently, and removes the temporary folder. The error names each
// node that failed to drain; see [Node.Terminate]. A second call does nothing.
func (c *Cluster) Close(ctx context.Context) error {
	errs := make([]error, len(c.nodes))
	var wg sync.WaitGroup
	for i, n := range c.nodes {
		wg.Go(func() { errs[i] = n.Terminate(ctx) })
	}
	wg.Wait()

	if c.stopNetwork != nil {
		errs = append(errs, c.stopNetwork())
	}
	if c.config.Dir == "" {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
