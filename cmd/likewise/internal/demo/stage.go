package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/cockroach"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
	"likewise/storage/sqlstore"
)

// stage is everything that runs while a demo does.
type stage struct {
	cfg         Config
	server      database          // one of the next two
	postgres    *postgres.Server  // closes its standbys
	cockroach   *cockroach.Server //
	databaseURL string
	urlOf       func(region string) string   // the same, at a region's own door
	standbys    map[string]*postgres.Standby // by region
	dropped     string                       // a database to drop at the end, if any
	cluster     *cluster.Cluster
	store       *sqlstore.Store
	client      *http.Client
	transport   *http.Transport
	removeState func() error

	labListener   net.Listener // nil without the Lab
	databaseLinks *wan.Network
	stopLinks     func() error
	restarts      sync.RWMutex // read-locked during a restart; the Lab locks it during a fault
}

// idleConnections are enough for warming up, and for a probe of each region.
const idleConnections = 8

// raise starts everything. On an error nothing is left.
func raise(ctx context.Context, cfg Config) (*stage, error) {
	transport := &http.Transport{MaxIdleConnsPerHost: idleConnections}
	s := &stage{
		cfg: cfg, standbys: make(map[string]*postgres.Standby), databaseLinks: wan.New(wan.Uniform(0)),
		transport: transport, client: &http.Client{Transport: transport},
	}
	for _, step := range []func(context.Context) error{s.listenForLab, s.startDatabase, s.linkDatabase, s.startNodes, s.connect, s.publish} {
		if err := step(ctx); err != nil {
			stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
			defer cancel()
			return nil, errors.Join(err, s.strike(stopping))
		}
	}
	return s, nil
}

// DatabaseError means that there is no database to run on.
type DatabaseError struct{ cause error }

func (e *DatabaseError) Error() string { return e.cause.Error() }
func (e *DatabaseError) Unwrap() error { return e.cause }

// startNodes starts nodes that share one machine with each other, the database
// and the clients: one worker and few connections each, as few transactions with
// much in them cost less than many with little, and more memory for less garbage
// collection.
func (s *stage) startNodes(ctx context.Context) (err error) {
	s.cluster, err = cluster.Start(ctx, cluster.Config{
		Binary:         s.cfg.Executable,
		Regions:        s.cfg.Regions,
		NodesPerRegion: s.cfg.NodesPerRegion,
		DatabaseURL:    s.databaseURL,
		DatabaseURLOf:  func(node string) string { return s.urlOf(regionOf(node)) },
		ReplicaURLOf:   s.replicaURL,
		Counting:       s.cfg.Counting,
		APIPort:        s.cfg.APIPort,
		Args:           []string{"--read-connections", "3", "--demo-page", "--tombstone-lifetime", "8760h"}, // the final check compares the versions of undone reactions
		RTT:            wan.Uniform(s.cfg.RTT),
		StartTimeout:   s.startTimeout(),
		Env:            []string{"LIKEWISE_CORS_ORIGINS=http://127.0.0.1:3000,http://localhost:3000"}, // for deploy/example
		Progress:       func(line string) { s.cfg.say("%s", line) },
	})
	if err != nil {
		return err
	}
	for _, n := range s.cluster.Nodes() {
		s.cfg.say("%s (pid %d) serves at http://%s, metrics at http://%s/metrics", n.Name(), n.Pid(), n.Addr(), n.OpsAddr())
	}
	s.cfg.say("round trip between regions: %s; the ways to the database and of gossip are not delayed", s.cfg.RTT)
	return nil
}

// regionOf cuts a node's name, such as "eu-1".
func regionOf(node string) string { return node[:strings.LastIndex(node, "-")] }

// startTimeout is the default, but on CockroachDB, whose schema changes are jobs,
// one after the other.
func (s *stage) startTimeout() time.Duration {
	if s.cockroach == nil {
		return 0
	}
	return 5 * time.Minute
}

func (s *stage) connect(ctx context.Context) (err error) {
	s.store, err = sqlstore.Open(ctx, sqlstore.Config{URL: s.databaseURL})
	return err
}

// publish lets the other commands of this user find the demo. If they have
// found another one already, that one keeps them.
func (s *stage) publish(context.Context) error {
	path, err := statePath()
	if err != nil {
		return err
	}
	s.removeState, err = writeStateFile(path, s.state())
	if errors.Is(err, errOtherDemo) {
		s.cfg.say("%v: \"likewise set\" and the like go on talking to that one", err)
		return nil
	}
	return err
}

// strike stops everything in the reverse order, whatever fails.
func (s *stage) strike(ctx context.Context) error {
	if s.server != nil {
		s.cfg.say("stopping")
	}
	var errs []error
	if s.removeState != nil {
		errs = append(errs, s.removeState())
	}
	s.transport.CloseIdleConnections()
	if s.store != nil {
		s.store.Close()
	}
	if s.cluster != nil {
		errs = append(errs, s.cluster.Close(ctx))
	}
	if s.stopLinks != nil {
		errs = append(errs, s.stopLinks())
	}
	if s.labListener != nil {
		s.labListener.Close()
	}
	if s.dropped != "" {
		errs = append(errs, s.server.DropDatabase(ctx, s.dropped))
	}
	if s.server != nil {
		errs = append(errs, s.server.Close(ctx))
	}
	return errors.Join(errs...)
}

// regions are the front doors, region by region.
func (s *stage) regions() []workload.Region {
	regions := make([]workload.Region, len(s.cfg.Regions))
	for i, name := range s.cfg.Regions {
		regions[i].Name = name
		for _, n := range s.cluster.Nodes() {
			if n.Region() == name {
				regions[i].Addrs = append(regions[i].Addrs, n.Addr())
				regions[i].OpsAddrs = append(regions[i].OpsAddrs, n.OpsAddr())
			}
		}
	}
	return regions
}

// runLabAndRestarts serves the Lab and restarts killed nodes until ctx ends. The restarts end
// after the Lab, because the Lab may have killed nodes.
func (s *stage) runLabAndRestarts(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	labDone := make(chan struct{})
	g.Go(func() error {
		defer close(labDone)
		return s.serveLab(ctx)
	})
	for _, n := range s.cluster.Nodes() {
		g.Go(func() error {
			for {
				select {
				case <-labDone:
					if n.Err() == nil {
						return nil
					}
				case <-n.Done():
				}
				// Ctrl-C does not cancel a restart, because the final check calls every node.
				if err := s.restart(context.WithoutCancel(ctx), n); err != nil {
					return err
				}
			}
		})
	}
	return g.Wait()
}

// restart starts a stopped node again. A node that failed by itself is an error,
// because a restart would hide the defect.
func (s *stage) restart(ctx context.Context, n *cluster.Node) error {
	if err := n.Err(); err != nil && !killed(err) { // after SIGTERM a node exits with status 0
		return fmt.Errorf("node %s failed: %w\n%s", n.Name(), err, n.LogTail())
	}
	s.restarts.RLock()
	defer s.restarts.RUnlock()
	s.cfg.say("%s was stopped; restarting it", n.Name())
	err := n.Restart(ctx)
	if killed(err) { // during its start
		err = n.Restart(ctx)
	}
	if err == nil {
		s.cfg.say("%s (pid %d) serves again at http://%s", n.Name(), n.Pid(), n.Addr())
	}
	return err
}

// killed reports whether a signal ended a process.
func killed(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && !exit.Exited()
}

// welcome says how to use what runs.
func (s *stage) welcome() error {
	token, err := s.cfg.Mint(exampleUser, tokenLife)
	if err != nil {
		return err
	}
	regions := s.regions()
	near, far := regions[0].Addrs[0], regions[len(regions)-1].Addrs[0]
	var where strings.Builder
	for _, region := range regions {
		fmt.Fprintf(&where, "  %-8s http://%s\n", region.Name, strings.Join(region.Addrs, "  http://"))
	}
	fmt.Fprintf(s.cfg.Out, welcomeText, where.String(), token, near, far, s.cfg.Program, s.labListener.Addr())
	return nil
}

const welcomeText = `
Likewise is running. See how it works, and try to break it, in the Lab: http://%[6]s

Each node also serves plain like buttons. Open http://%[3]s in a browser and like a video.

%[1]s
Or use REST. Like a video as the user alice, then read her reaction and the current counts:

TOKEN=%[2]s
curl -X PUT http://%[3]s/v1/videos/cat/reaction -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' -d '{"reaction":"LIKE"}'; echo
curl http://%[4]s/v1/videos/cat/reaction -H "Authorization: Bearer $TOKEN"; echo
curl 'http://%[4]s/v1/videos/cat/reaction-counts?maxStaleness=0s'; echo

Or: %[5]s set cat LIKE --as alice; %[5]s counts cat; %[5]s verify --all
If you kill a node, the demo restarts it.
Ctrl-C stops everything after a final check of the counts. A second Ctrl-C skips the check.

`
