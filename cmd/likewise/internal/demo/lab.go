package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/lab"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
)

// listenForLab opens the Lab's port before anything else starts, so that its address is
// the first line of output. A browser that connects early waits until the Lab runs.
func (s *stage) listenForLab(ctx context.Context) (err error) {
	if !s.cfg.Interactive {
		return nil
	}
	for _, port := range []int{max(s.cfg.APIPort-1, 0), 0} {
		if s.labListener, err = new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			s.cfg.firstLine = sync.OnceFunc(func() {
				fmt.Fprintf(s.cfg.Progress, "The Lab: http://%s (ready in a few seconds)\n", s.labListener.Addr())
			})
			break
		}
	}
	return err
}

// linkDatabase connects each region that has a standby to the primary through a link that
// the Lab can cut. The link adds no delay.
func (s *stage) linkDatabase(ctx context.Context) error {
	if !s.cfg.Interactive || len(s.standbys) == 0 {
		return nil
	}
	primary, err := url.Parse(s.databaseURL)
	if err != nil {
		return err
	}
	s.databaseLinks.Place(primary.Host, s.cfg.Regions[0])
	urls := map[string]string{s.cfg.Regions[0]: s.databaseURL}
	for region := range s.standbys {
		linked := *primary
		if linked.Host, err = s.databaseLinks.Forward(ctx, region, primary.Host); err != nil {
			return err
		}
		urls[region] = linked.String()
	}
	s.urlOf = func(region string) string { return urls[region] }
	running, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the nodes need the links until they have stopped
	var g errgroup.Group
	g.Go(func() error { return s.databaseLinks.Run(running) })
	s.stopLinks = func() error {
		cancel()
		return g.Wait()
	}
	return nil
}

// serveLab serves the Lab, if the demo has one, until ctx ends.
func (s *stage) serveLab(ctx context.Context) error {
	if !s.cfg.Interactive {
		<-ctx.Done()
		return nil
	}
	cfg := lab.Config{
		Regions: s.cfg.Regions, Nodes: s.cluster.Nodes(), DatabaseURL: s.databaseURL, Store: s.store,
		Client: s.client, Token: s.token, Restarts: &s.restarts,
		Isolate:   s.changeLinks((*wan.Network).Cut, (*postgres.Standby).PauseReplay),
		Reconnect: s.changeLinks((*wan.Network).Heal, (*postgres.Standby).ResumeReplay),
	}
	if len(s.standbys) > 0 {
		cfg.Primary = s.cfg.Regions[0]
	}
	return lab.Serve(ctx, s.labListener, cfg)
}

// changeLinks returns a function that cuts or heals a region's links: calls between nodes,
// connections to the primary, and replication. Gossip passes, because cutting it needs network namespaces.
// Pausing a standby replaces cutting its link, so the standby can catch up after any time.
func (s *stage) changeLinks(link func(n *wan.Network, a, b string), replay func(*postgres.Standby, context.Context) error) func(context.Context, string) error {
	return func(ctx context.Context, region string) (err error) {
		for _, other := range s.cfg.Regions {
			if other != region {
				link(s.cluster.Network(), region, other)
				link(s.databaseLinks, region, other)
			}
			if standby := s.standbys[other]; standby != nil && (other == region || region == s.cfg.Regions[0]) {
				err = errors.Join(err, replay(standby, ctx))
			}
		}
		return err
	}
}
