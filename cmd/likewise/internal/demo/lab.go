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

// listenForLab opens the Lab's port before the database starts, so that the demo can print the Lab's URL first.
// A browser that connects early waits until the Lab runs.
func (e *environment) listenForLab(ctx context.Context) (err error) {
	if e.flags.Headless {
		return nil
	}

	var listen net.ListenConfig
	e.labListener, err = listen.Listen(ctx, "tcp", fmt.Sprint("127.0.0.1:", max(e.flags.Port-1, 0)))
	if err != nil {
		e.labListener, err = listen.Listen(ctx, "tcp", "127.0.0.1:0")
	}
	if err != nil {
		return err
	}
	e.onStop(func(context.Context) error {
		e.labListener.Close() // fails if the Lab has closed the listener already
		return nil
	})

	e.printLabURL = sync.OnceFunc(func() {
		fmt.Fprintf(e.log, "The Lab: http://%s (ready in a few seconds)\n", e.labListener.Addr())
	})
	return nil
}

// linkDatabase connects each region that has a standby to the primary through a link that
// the Lab can cut. The link adds no delay.
func (e *environment) linkDatabase(ctx context.Context) error {
	e.databaseLinks = wan.New(wan.Uniform(0))
	if e.flags.Headless || len(e.standbys) == 0 {
		return nil
	}

	primary, err := url.Parse(e.databaseURL)
	if err != nil {
		return err
	}
	e.databaseLinks.Place(primary.Host, e.regions[0])

	for region := range e.standbys {
		linked := *primary
		if linked.Host, err = e.databaseLinks.Forward(ctx, region, primary.Host); err != nil {
			return err
		}
		e.regionURLs[region] = linked.String()
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the nodes need the links until they have stopped
	var g errgroup.Group
	g.Go(func() error { return e.databaseLinks.Run(ctx) })
	e.onStop(func(context.Context) error {
		cancel()
		return g.Wait()
	})

	return nil
}

// serveLabAndSupervise serves the Lab and restarts killed nodes until ctx ends.
// The restarts end after the Lab, because the Lab may have killed nodes.
func (e *environment) serveLabAndSupervise(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	labDone := make(chan struct{})
	g.Go(func() error {
		defer close(labDone)
		return e.serveLab(ctx)
	})

	for _, n := range e.cluster.Nodes() {
		g.Go(func() error { return e.supervise(ctx, n, labDone) })
	}
	return g.Wait()
}

// serveLab serves the Lab until ctx ends. With --headless it only waits.
func (e *environment) serveLab(ctx context.Context) error {
	if e.flags.Headless {
		<-ctx.Done()
		return nil
	}

	config := lab.Config{
		Regions:     e.regions,
		Nodes:       e.cluster.Nodes(),
		DatabaseURL: e.databaseURL,
		Store:       e.store,
		Client:      e.client,
		Token:       userToken,
		Restarts:    &e.restarts,
		Isolate:     e.changeLinks((*wan.Network).Cut, (*postgres.Standby).PauseReplay),
		Reconnect:   e.changeLinks((*wan.Network).Heal, (*postgres.Standby).ResumeReplay),
	}
	if len(e.standbys) > 0 {
		config.Primary = e.regions[0]
	}

	return lab.Serve(ctx, e.labListener, config)
}

// changeLinks returns a function that cuts or restores a region's links: calls between nodes,
// connections to the primary, and replication. Gossip passes, because cutting gossip needs network namespaces.
// The function pauses a standby instead of cutting its link, so that the standby can catch up after any time.
func (e *environment) changeLinks(
	link func(n *wan.Network, a, b string), replay func(*postgres.Standby, context.Context) error,
) func(context.Context, string) error {
	return func(ctx context.Context, region string) (err error) {
		for _, other := range e.regions {
			if other != region {
				link(e.cluster.Network(), region, other)
				link(e.databaseLinks, region, other)
			}
			if standby := e.standbys[other]; standby != nil && (other == region || region == e.regions[0]) {
				err = errors.Join(err, replay(standby, ctx))
			}
		}
		return err
	}
}
