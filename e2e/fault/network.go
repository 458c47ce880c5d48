package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/check"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
)

// rejoinedWithin is the promise: how soon after a cut every node is in everyone's
// map again and shows the same counts, without a hand.
const rejoinedWithin = 10 * time.Second

// broken is a fault of the network.
func (l lab) broken(name string, weather netsim.Impairment, ways []netsim.Link, cutOff ...string) suite.Fault {
	var broken *netsim.ActiveFault
	return suite.Fault{
		Name: name,
		Inject: func(context.Context) error {
			broken = l.World.Network().Impair(weather, ways...)
			return nil
		},
		Proof: func(context.Context) (string, error) {
			if broken.Affected() == 0 {
				return "", errors.New("not one packet was hit")
			}
			return fmt.Sprintf("%d packets were hit", broken.Affected()), nil
		},
		Heal: func(context.Context) error {
			broken.Heal()
			return nil
		},
		CutOff: cutOff,
	}
}

// borders are all ways between a region and the others, of one service.
func borders(region string, service netsim.Service) []netsim.Link {
	return netsim.Bidirectional(netsim.Link{From: region, To: netsim.Except(region), Service: service})
}

// networks are the scenarios in which links break.
func networks() []suite.Scenario {
	cut := netsim.Impairment{Cut: true}
	return append(isolations(), []suite.Scenario{
		passing("gossip of a region cut", "a region whose gossip alone is cut serves as before, though the others take it for dead",
			8*time.Second, suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 5 * time.Second, HealWithin: 15 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				region := l.far()
				return l.broken("gossip of "+region, cut, borders(region, netsim.Gossip)), l.nodesOf(region)
			}),
		passing("calls of a region cut", "nodes that cannot be called by others are passed by within 3 s",
			9*time.Second, suite.Wants{NoticeWithin: 3 * time.Second, GapWithin: 7 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				region := l.far()
				return l.broken("node calls of "+region, cut, borders(region, netsim.Peer)), l.nodesOf(region)
			}),
		passing("database of a region cut", "the slots of a region that lost its way to the database alone are written by others, and its front doors send there what they get",
			9*time.Second, suite.Wants{NoticeWithin: servedElsewhereWithin, GapWithin: 7 * time.Second, HealWithin: 15 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				region := l.far()
				return l.broken("database of "+region, cut, nodesTo(l, region, "primary")), l.nodesOf(region)
			}),
		{
			Name:    "regions split",
			Promise: "two regions that cannot reach each other go on by way of the third, which both reach",
			Run:     on(split),
			Wants:   suite.Wants{NoticeWithin: servedElsewhereWithin, GapWithin: 6 * time.Second, HealWithin: 15 * time.Second},
		},
		passing("loss", "with every fifth packet between regions lost, all go on, slower",
			// A conditional write of a slot there takes two hops of a second, in each of a
			// client's four attempts; and a connection that loses the same packet time and
			// again waits twice as long each time.
			16*time.Second, suite.Wants{GapWithin: 14 * time.Second, HealWithin: 15 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				return l.broken("loss of 20 % between regions", netsim.Impairment{Loss: 0.2}, between(l)), nil
			}),
		passing("delay", "with a region 300 ms further away, and packets that overtake each other, all go on, slower",
			// A conditional write of a slot there takes two hops of a second, in each of a
			// client's four attempts; and after one that was in vain the next may take as long.
			12*time.Second, suite.Wants{GapWithin: 14 * time.Second, HealWithin: 15 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				region := l.far()
				return l.broken("delay of "+region, netsim.Impairment{Delay: 150 * time.Millisecond, Jitter: 100 * time.Millisecond}, borders(region, netsim.Any)), nil
			}),
		passing("duplicates", "packets that arrive twice, and out of order, change nothing",
			6*time.Second, suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 4 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				return l.broken("every third packet twice", netsim.Impairment{Duplicate: 0.3, Jitter: 2 * time.Millisecond}, []netsim.Link{{}}), nil
			}),
		passing("front door cut", "clients whose way to one front door is cut go by the other one",
			12*time.Second, suite.Wants{NoFailures: true, GapWithin: 8 * time.Second},
			func(l lab) (suite.Fault, []*cluster.Node) {
				n := l.anyNode()
				way := netsim.Link{From: clientsOf(n.Region()), To: n.Name(), Service: netsim.API}
				return l.broken("front door of "+n.Name(), cut, netsim.Bidirectional(way)), nil
			}),
		{
			Name:    "flapping link",
			Promise: "a link of a region that comes and goes every second leaves nothing broken behind",
			Run:     on(flapping),
			Wants:   suite.Wants{HealWithin: 20 * time.Second},
		},
	}...)
}

// passing is a scenario with one fault that is there for a while. The fault hits
// the writes of some home nodes, or everybody's.
func passing(name, promise string, d time.Duration, wants suite.Wants, fault func(lab) (suite.Fault, []*cluster.Node)) suite.Scenario {
	return suite.Scenario{
		Name: name, Promise: promise, Wants: wants,
		Run: on(func(ctx context.Context, l lab) (err error) {
			f, victims := fault(l)
			if len(victims) > 0 {
				if f.Hits, err = l.homes(ctx, victims...); err != nil {
					return err
				}
			}
			return l.during(ctx, f, d)
		}),
	}
}

// clientsOf is the host of a region's clients.
func clientsOf(region string) string { return region + "-clients" }

// nodesTo are the ways between the nodes of a region and a host, for the database.
// Its standby is left out, which may go on following.
func nodesTo(l lab, region, host string) []netsim.Link {
	var ways []netsim.Link
	for _, n := range l.nodesOf(region) {
		ways = append(ways, netsim.Bidirectional(netsim.Link{From: n.Name(), To: host, Service: netsim.Database})...)
	}
	return ways
}

// between are all ways between regions.
func between(l lab) []netsim.Link {
	var ways []netsim.Link
	for _, region := range l.World.Regions() {
		ways = append(ways, netsim.Link{From: region, To: netsim.Except(region)})
	}
	return ways
}

// isolation is a region without the database that is cut off, in one way or
// another.
type isolation struct {
	name, promise string
	ways          func(region string) []netsim.Link
	lasts         time.Duration
	// hears means that what others say still reaches the region, for a while.
	hears bool
}

// isolations are the scenarios in which a whole region is cut off.
func isolations() []suite.Scenario {
	all := func(region string) []netsim.Link { return borders(region, netsim.Any) }
	var scenarios []suite.Scenario
	for _, i := range []isolation{
		{
			name:    "region isolated",
			promise: "the others go on and serve its slots; it shows counts with an honest age and refuses writes clearly, in time; all heals by itself within 10 s",
			ways:    all, lasts: 10 * time.Second,
		},
		{
			name:    "region isolated for 90 s",
			promise: "the same, for longer than the others remember the dead: it is back in everyone's map, with equal counts, within 10 s, without a hand",
			ways:    all, lasts: 90 * time.Second,
		},
		{
			name:    "one way out",
			promise: "a region that hears and is not heard is as good as cut off, and harms nobody",
			ways:    func(region string) []netsim.Link { return []netsim.Link{{From: region, To: netsim.Except(region)}} },
			lasts:   9 * time.Second, hears: true,
		},
		{
			name:    "one way in",
			promise: "a region that is heard and hears nothing is as good as cut off, and harms nobody",
			ways:    func(region string) []netsim.Link { return []netsim.Link{{From: netsim.Except(region), To: region}} },
			lasts:   9 * time.Second,
		},
	} {
		scenarios = append(scenarios, suite.Scenario{
			Name: i.name, Promise: i.promise, Limit: i.lasts + time.Minute,
			Run: on(i.run),
			Wants: suite.Wants{
				NoticeWithin: servedElsewhereWithin, GapWithin: 8 * time.Second, HealWithin: 20 * time.Second,
				CountsWithin: max(0, i.lasts-countsLast) + 8*time.Second,
			},
		})
	}
	return append(scenarios, suite.Scenario{
		Name:    "writer's region isolated",
		Promise: "the region with the database goes on alone; the others show counts with an honest age and refuse writes clearly, in time",
		Run:     on(isolateWriter),
		Wants:   suite.Wants{GapWithin: 8 * time.Second, HealWithin: 20 * time.Second},
	})
}

// countsLast is how old counts may become that are shown to those who do not say how
// old they may be: a minute, and a margin less.
const countsLast = 50 * time.Second

// servedElsewhereWithin is how soon others write the slots of a region that does
// not answer: a node that hangs is called in vain for a second, and then avoided.
const servedElsewhereWithin = 4 * time.Second

// run cuts a region off, and asks both sides what they promise.
func (i isolation) run(ctx context.Context, l lab) error {
	region := l.far()
	inside, outside := l.nodesOf(region), l.elsewhere(region)
	c := l.caller("cut-off")
	if err := c.begin(ctx); err != nil {
		return err
	}
	abandoned, err := c.usersAt(ctx, pick(l, inside), 6)
	if err != nil {
		return err
	}
	fault := l.broken(i.name+": "+region, netsim.Impairment{Cut: true}, i.ways(region), region)
	if fault.Hits, err = l.homes(ctx, inside...); err != nil {
		return err
	}
	whiles := []func(context.Context) error{
		c.refusing(inside, i.lasts),
		func(ctx context.Context) error { return c.mustLike(ctx, servedElsewhereWithin, outside, abandoned) },
	}
	if !i.hears {
		whiles = append(whiles, c.aging(inside, i.lasts))
	}
	if err := l.during(ctx, fault, i.lasts, whiles...); err != nil {
		return err
	}
	return c.rejoined(ctx, 1+int64(len(abandoned)))
}

// isolateWriter cuts the region of the database off.
func isolateWriter(ctx context.Context, l lab) error {
	const lasts = 10 * time.Second
	inside, outside := l.nodesOf(primaryRegion), l.elsewhere(primaryRegion)
	c := l.caller("alone")
	if err := c.begin(ctx); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(l.World.Regions()), func(r string) bool { return r == primaryRegion })
	fault := l.broken("isolation of "+primaryRegion, netsim.Impairment{Cut: true}, borders(primaryRegion, netsim.Any), others...)
	users := []string{c.user(), c.user(), c.user(), c.user(), c.user(), c.user()}
	err := l.during(ctx, fault, lasts, c.refusing(outside, lasts), c.aging(outside, lasts), func(ctx context.Context) error {
		return c.mustLike(ctx, servedElsewhereWithin, inside, users)
	})
	if err != nil {
		return err
	}
	return c.rejoined(ctx, 1+int64(len(users)))
}

// begin has one user like the video, and waits until all show it.
func (c *caller) begin(ctx context.Context) error {
	if err := c.mustLike(ctx, soon, c.World.Nodes(), []string{c.user()}); err != nil {
		return err
	}
	return errors.Join(c.shown(ctx, soon, c.World.Nodes(), 1), c.young(ctx, soon, c.World.Nodes()))
}

// refusing has nodes that are cut off refuse one write after the other, until d is
// nearly over, and demands that they do so clearly.
func (c *caller) refusing(nodes []*cluster.Node, d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		began := time.Now()
		var all []func(context.Context) error
		for _, n := range nodes {
			all = append(all, func(ctx context.Context) error {
				for {
					if err := c.refuses(ctx, n); err != nil || time.Since(began) > d-2*refuseWithin {
						return err
					}
				}
			})
		}
		return c.together(ctx, all...)
	}
}

// aging has nodes that hear nothing show counts for d, and demands that these are
// of an honest age.
func (c *caller) aging(nodes []*cluster.Node, d time.Duration) func(context.Context) error {
	const (
		// underWay is how long after a cut what was on its way still arrives.
		underWay = 500 * time.Millisecond
		every    = 500 * time.Millisecond
	)
	return func(ctx context.Context) error {
		began := time.Now()
		for time.Since(began) < min(d, countsLast) {
			if err := errors.Join(c.honest(ctx, nodes, began.Add(underWay), 1), c.Let(ctx, every)); err != nil {
				return err
			}
		}
		return nil
	}
}

// rejoined demands, right after healing, that all nodes know each other and show
// the same young counts in time.
func (c *caller) rejoined(ctx context.Context, likes int64) error {
	all, healed := c.World.Nodes(), time.Now()
	err := c.together(ctx,
		func(ctx context.Context) error { return c.inEveryMap(ctx, rejoinedWithin, all, len(all)) },
		func(ctx context.Context) error {
			return errors.Join(c.shown(ctx, rejoinedWithin, all, likes), c.young(ctx, rejoinedWithin, all))
		})
	c.Say("all nodes know each other, and show the same counts, %s after healing", time.Since(healed).Round(10*time.Millisecond))
	return err
}

// split cuts two regions from each other. It hits who calls in one of them about a
// key whose home is the other.
func split(ctx context.Context, l lab) error {
	const lasts = 8 * time.Second
	hitIn := map[string]func(check.OpSample) bool{}
	for one, other := range map[string]string{"us": "ap", "ap": "us"} {
		var err error
		if hitIn[one], err = l.homes(ctx, l.nodesOf(other)...); err != nil {
			return err
		}
	}
	fault := l.broken("us and ap", netsim.Impairment{Cut: true}, netsim.Bidirectional(netsim.Link{From: "us", To: "ap"}))
	fault.Hits = func(b check.OpSample) bool { return hitIn[b.Region] != nil && hitIn[b.Region](b) }
	return l.during(ctx, fault, lasts)
}

// flapping cuts a region off for a second, five times.
func flapping(ctx context.Context, l lab) error {
	region := l.far()
	for range 5 {
		fault := l.broken("a second without "+region, netsim.Impairment{Cut: true}, borders(region, netsim.Any), region)
		if err := errors.Join(l.during(ctx, fault, time.Second), l.Let(ctx, time.Second)); err != nil {
			return err
		}
	}
	return nil
}
