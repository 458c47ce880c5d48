package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
)

const (
	// cockroachStartTimeout is long, because CockroachDB runs each schema change of the migration as a separate job.
	cockroachStartTimeout = 5 * time.Minute

	warmUpVideo       = "warm-up"
	warmUpUsers       = 48 // per node; enough that each node forwards a write to every other node
	warmUpConcurrency = 8
	warmUpTimeout     = 20 * time.Second
)

// startNodes migrates the database, and starts each node as a process of this binary.
func (e *environment) startNodes(ctx context.Context) error {
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding the likewise binary: %w", err)
	}

	indexPage, err := e.writeIndexPage()
	if err != nil {
		return fmt.Errorf("writing the demo's page: %w", err)
	}

	config := cluster.Config{
		Binary:         binary,
		Regions:        e.regions,
		NodesPerRegion: e.flags.Nodes,
		DatabaseURL:    e.databaseURL,
		DatabaseURLOf:  func(node string) string { return e.regionURLs[regionOf(node)] },
		FollowerURLOf:  e.standbyURL,
		APIPort:        e.flags.Port,
		RTT:            wan.Uniform(e.flags.RTT),
		Progress:       e.logLine,
		Args: []string{
			"--index-page", indexPage,
			"--cors-origins", "loopback", "--visitors", // a developer can try the button on any local site, also without logins
			"--tombstone-lifetime", "8760h", // the final check compares the versions of undone reactions
		},
	}
	if e.flags.Counting != nil {
		config.Counting = *e.flags.Counting
	}
	if e.flags.onCockroach() {
		config.StartTimeout = cockroachStartTimeout
	} else {
		config.Args = append(config.Args, "--max-connections", "18") // all nodes share one machine with the database
	}

	if e.cluster, err = cluster.Start(ctx, config); err != nil {
		return err
	}
	e.onStop(e.cluster.Close)

	for _, n := range e.cluster.Nodes() {
		e.logf("%s (pid %d) serves at http://%s, metrics at http://%s/metrics", n.Name(), n.Pid(), n.Addr(), n.OpsAddr())
	}
	e.logf("round trip between regions: %s; database connections and gossip are not delayed", e.flags.RTT)
	return nil
}

// regionOf returns the region in a node's name, such as "eu" for "eu-1".
func regionOf(node string) string { return node[:strings.LastIndex(node, "-")] }

// addrsByRegion returns the addresses of each region's nodes.
func (e *environment) addrsByRegion() []workload.Region {
	regions := make([]workload.Region, len(e.regions))
	for i, name := range e.regions {
		regions[i].Name = name
		for _, n := range e.cluster.Nodes() {
			if n.Region() == name {
				regions[i].Addrs = append(regions[i].Addrs, n.Addr())
				regions[i].OpsAddrs = append(regions[i].OpsAddrs, n.OpsAddr())
			}
		}
	}
	return regions
}

// warmUp sends a few likes to each node, so that the node connects to the database and to the other nodes.
// Otherwise the measured latency would include the time to connect.
func (e *environment) warmUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, warmUpTimeout)
	defer cancel()

	var g errgroup.Group
	g.SetLimit(warmUpConcurrency)
	for _, n := range e.cluster.Nodes() {
		client := workload.Dial(e.client, n.Addr())
		for i := range warmUpUsers {
			g.Go(func() error {
				token, err := userToken(fmt.Sprintf("%s-%d", n.Name(), i))
				if err != nil {
					return err
				}

				like := &likewisev1.SetReactionRequest{VideoId: warmUpVideo, Reaction: likewisev1.Reaction_LIKE}
				if _, err := client.SetReaction(verify.WithToken(ctx, token), like); err != nil {
					e.logf("warming up %s: %v", n.Name(), err) // the demo also works without the warm-up
				}
				return nil
			})
		}
	}

	return g.Wait()
}

// supervise restarts a node whenever the node stops, until done is closed.
// If a signal has killed the node by then, supervise restarts the node once more, because the final check calls every node.
func (e *environment) supervise(ctx context.Context, n *cluster.Node, done <-chan struct{}) error {
	for {
		select {
		case <-done:
			if n.Err() == nil {
				return nil
			}
		case <-n.Done():
		}

		if err := e.restart(context.WithoutCancel(ctx), n); err != nil {
			return err
		}
	}
}

// restart starts a stopped node again. It returns an error if the node has crashed, because a restart would hide the bug.
func (e *environment) restart(ctx context.Context, n *cluster.Node) error {
	if err := n.Err(); err != nil && !killedBySignal(err) { // after SIGTERM a node exits with status 0
		return fmt.Errorf("node %s failed: %w\n%s", n.Name(), err, n.LogTail())
	}

	e.restarts.RLock()
	defer e.restarts.RUnlock()

	e.logf("%s was stopped; restarting it", n.Name())
	err := n.Restart(ctx)
	if killedBySignal(err) { // the node was killed again during its start
		err = n.Restart(ctx)
	}

	if err == nil {
		e.logf("%s (pid %d) serves again at http://%s", n.Name(), n.Pid(), n.Addr())
	}
	return err
}

func killedBySignal(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && !exit.Exited()
}
