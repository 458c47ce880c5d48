package cockroach

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"time"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
)

// startNodes starts one process for each node, initializes the cluster, and waits until every node answers.
func (s *Server) startNodes(ctx context.Context) (err error) {
	// The search path lets the SQL of tests name Likewise's tables without their schema.
	s.url = &url.URL{Scheme: "postgres", User: url.User("root"), RawQuery: "sslmode=disable&search_path=likewise,public"}
	regions := s.options.Regions
	perRegion := s.options.NodesPerRegion
	nodes := len(regions) * perRegion

	addrs := make([]string, 2*nodes)
	for i := range addrs {
		if addrs[i], err = loopback.FreeAddr(ctx, loopback.Host()); err != nil {
			return err
		}
	}
	sqlAddrs := addrs[:nodes]
	httpAddrs := addrs[nodes:]

	s.options.Progress(fmt.Sprintf("starting %s, %d nodes in %s", s.version, nodes, strings.Join(regions, ", ")))
	for i := range nodes {
		region := regions[i/perRegion]
		name := fmt.Sprintf("%s-%d", region, i%perRegion+1)
		s.gateways = append(s.gateways, gateway{region: region, addr: sqlAddrs[i]})

		err := s.startChild(name, nil,
			"start", "--insecure", "--logtostderr", "--external-io-dir=disabled",
			"--store=type=mem,size=640MiB", // the smallest store that CockroachDB accepts
			"--cache=64MiB", "--max-sql-memory=128MiB",
			"--locality=region="+region+",zone="+name,
			"--listen-addr="+sqlAddrs[i], "--http-addr="+httpAddrs[i],
			"--join="+strings.Join(sqlAddrs[:min(3, nodes)], ","))
		if err != nil {
			return err
		}
	}

	if err := s.retry(ctx, "initializing the cluster", func() error { return s.initCluster(ctx) }); err != nil {
		return err
	}
	return s.awaitRegions(ctx)
}

// initCluster runs "cockroach init" once. The command fails if the first node does not listen yet.
func (s *Server) initCluster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()

	cmd := exec.CommandContext(ctx, s.binary, "init", "--insecure", "--host="+s.gateways[0].addr)
	cmd.Env = s.environment()
	cmd.Dir = s.dir
	cmd.WaitDelay = time.Second

	output, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}

	// "cockroach init" also fails if the cluster is already initialized, for example by an earlier attempt that then
	// timed out. To detect that case, send a query: a node answers queries only once the cluster is initialized.
	if _, queryErr := s.readVersion(ctx, s.gateways[0]); queryErr == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output)))
}

// awaitRegions waits until every node answers a query, and all regions have joined the cluster.
func (s *Server) awaitRegions(ctx context.Context) error {
	for _, g := range s.gateways {
		err := s.retry(ctx, "waiting for the node at "+g.addr, func() error {
			_, err := s.readVersion(ctx, g)
			return err
		})
		if err != nil {
			return err
		}
	}

	return s.retry(ctx, "waiting for the regions", func() error {
		joined, err := s.readRegions(ctx)
		if err != nil {
			return err
		}

		for _, region := range s.options.Regions {
			if !slices.Contains(joined, region) {
				return fmt.Errorf("region %s has not joined the cluster", region)
			}
		}
		return nil
	})
}

// retry calls the function attempt until it succeeds, a cockroach process exits, or ctx ends. The parameter step is
// the prefix of the returned error.
func (s *Server) retry(ctx context.Context, step string, attempt func() error) error {
	var last error
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil { // an earlier error explains more than a cancellation does
			last = err
		}

		for _, c := range s.children {
			if !c.Running() {
				return fmt.Errorf("%s: %s: %w\n%s", step, c.name, errors.Join(process.ErrExited, c.Err()), process.Tail(c.logFile))
			}
		}

		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s: %w; last error: %w", step, context.Cause(ctx), last)
		}
	}
}
