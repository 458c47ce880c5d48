package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
)

// servedWithin is the promise: how soon somebody else writes the slots of a home
// node that was killed.
const servedWithin = 2 * time.Second

// processes are the scenarios in which nodes die, stop and come back.
func processes() []suite.Scenario {
	return []suite.Scenario{
		{
			Name:    "kill",
			Promise: "a node that is killed costs its clients a retry at their other address, and nothing that was acknowledged",
			Run:     on(kill),
			Wants:   suite.Wants{NoticeWithin: servedWithin, GapWithin: 4 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "kill of a home node",
			Promise: "the slots of a home node that is killed under load are written again within 2 s, by others",
			Run:     on(killHome),
			Wants:   suite.Wants{NoticeWithin: servedWithin, GapWithin: 4 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "kill of a region",
			Promise: "the slots of a region whose nodes all are killed are written again within 2 s, by other regions",
			Run:     on(killRegion),
			Wants:   suite.Wants{CountsWithin: -1, NoticeWithin: servedWithin, GapWithin: 4 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "kill of everybody in turn",
			Promise: "every node dies once under load, two of them never far apart, and nothing that was acknowledged is lost",
			Run:     on(killAll),
			Wants:   suite.Wants{GapWithin: 4 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "pause",
			Promise: "the slots of a node that hangs for 6 s are written again within 3 s, by others, and it undoes nothing when it goes on",
			Run:     on(pause),
			Wants:   suite.Wants{HealWithin: 10 * time.Second},
		},
		{
			Name:    "pause between round trips",
			Promise: "a node that stops in the middle of a transaction frees its slots within 3 s",
			Run:     on(pauseBetween),
			// It sees by callers of its own that slots are free: to stop a node at the
			// right moment takes tries, which clients notice as well.
			Wants: suite.Wants{HealWithin: 10 * time.Second},
		},
		{
			Name:    "restart",
			Promise: "a node that is told to restart does so under load, and no client sees a failure",
			Run:     on(restart),
			Wants:   suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 3 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "rolling restart",
			Promise: "all nodes restart one after the other under load, and no client sees a failure",
			Run:     on(rollingRestart),
			Wants:   suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 3 * time.Second, HealWithin: 10 * time.Second},
		},
		{
			Name:    "drain of a region",
			Promise: "a region gives its slots away and its nodes go, and no client that knows addresses elsewhere sees a failure",
			Traffic: everywhere,
			Run:     on(drainRegion),
			Wants:   suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 3 * time.Second, HealWithin: 15 * time.Second},
		},
		{
			Name:    "second node of one name",
			Promise: "a second process under the name of a node that runs ends by itself, and no client sees a failure",
			Run:     on(twin),
			Wants:   suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 3 * time.Second},
		},
		{
			Name:    "node of an older topology",
			Promise: "a node that slept through a change of the topology goes by it within 10 s, and its clients' writes succeed in between",
			Run:     on(olderTopology),
			Wants:   suite.Wants{HealWithin: 15 * time.Second},
		},
	}
}

// killed is a node that is killed until it is started again.
func (l lab) killed(ctx context.Context, n *cluster.Node) (suite.Fault, error) {
	hits, err := l.homes(ctx, n)
	if err != nil {
		return suite.Fault{}, err
	}
	pid := n.Pid()
	return suite.Fault{
		Name: "kill -9 of " + n.Name(),
		Inject: func(context.Context) error {
			n.Kill()
			return nil
		},
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("process %d is gone", pid), isGone(pid)
		},
		Heal: l.supervised(n),
		Hits: hits,
	}, nil
}

// stopped is a node that hangs until it goes on.
func (l lab) stopped(ctx context.Context, n *cluster.Node) (suite.Fault, error) {
	hits, err := l.homes(ctx, n)
	if err != nil {
		return suite.Fault{}, err
	}
	return suite.Fault{
		Name:   "SIGSTOP of " + n.Name(),
		Inject: func(context.Context) error { return n.Signal(syscall.SIGSTOP) },
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("process %d is in state T", n.Pid()), isStopped(n.Pid())
		},
		Heal: func(context.Context) error { return n.Signal(syscall.SIGCONT) },
		Hits: hits,
	}, nil
}

// drained is a node that is told to end, until it is started again. Its Inject
// returns when it has ended.
func (l lab) drained(n *cluster.Node) suite.Fault {
	pid := n.Pid()
	return suite.Fault{
		Name:   "drain of " + n.Name(),
		Inject: n.Terminate,
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("process %d is gone", pid), isGone(pid)
		},
		Heal: l.supervised(n),
	}
}

func kill(ctx context.Context, l lab) error {
	fault, err := l.killed(ctx, l.anyNode())
	if err != nil {
		return err
	}
	return l.during(ctx, fault, 4*time.Second)
}

// killHome measures the promise by writes of its own to the slots of the victim,
// through all other nodes. It stays dead for longer than the promise.
func killHome(ctx context.Context, l lab) error {
	victim := l.anyNode()
	fault, err := l.killed(ctx, victim)
	if err != nil {
		return err
	}
	return l.whileSlotsAreWritten(ctx, fault, servedWithin, victim)
}

// whileSlotsAreWritten injects a fault that takes home nodes away, and demands
// that their slots are written within limit through everybody else.
func (l lab) whileSlotsAreWritten(ctx context.Context, fault suite.Fault, limit time.Duration, victims ...*cluster.Node) error {
	const each, lasts = 6, 6 * time.Second
	c := l.caller("slots")
	var users []string
	for _, victim := range victims {
		some, err := c.usersAt(ctx, victim, each)
		if err != nil {
			return err
		}
		users = append(users, some...)
	}
	err := l.during(ctx, fault, lasts, func(ctx context.Context) error {
		return c.mustLike(ctx, limit, l.others(victims...), users)
	})
	return errors.Join(err, c.shown(ctx, soon, l.World.Nodes(), int64(len(users))))
}

// killRegion kills all nodes of a region at once.
func killRegion(ctx context.Context, l lab) error {
	region := pick(l, l.World.Regions())
	victims := l.nodesOf(region)
	hits, err := l.homes(ctx, victims...)
	if err != nil {
		return err
	}
	var pids []int
	for _, n := range victims {
		pids = append(pids, n.Pid())
	}
	return l.whileSlotsAreWritten(ctx, suite.Fault{
		Name: "kill -9 of all nodes of " + region,
		Inject: func(context.Context) error {
			for _, n := range victims {
				n.Kill()
			}
			return nil
		},
		Proof: func(context.Context) (string, error) {
			var errs []error
			for _, pid := range pids {
				errs = append(errs, isGone(pid))
			}
			return fmt.Sprintf("processes %v are gone", pids), errors.Join(errs...)
		},
		Heal:   func(ctx context.Context) error { return l.startAll(ctx, victims) },
		Hits:   hits,
		CutOff: []string{region},
	}, servedWithin, victims...)
}

func (l lab) startAll(ctx context.Context, nodes []*cluster.Node) error {
	var all []func(context.Context) error
	for _, n := range nodes {
		all = append(all, l.supervised(n))
	}
	return l.together(ctx, all...)
}

// killAll kills every node once, the next one right after the last is back: the
// failure detectors of the others have not noticed yet.
func killAll(ctx context.Context, l lab) error {
	const dead, between = 500 * time.Millisecond, 500 * time.Millisecond
	nodes := slices.Clone(l.World.Nodes())
	l.Rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	for _, n := range nodes {
		fault, err := l.killed(ctx, n)
		if err != nil {
			return err
		}
		if err := errors.Join(l.during(ctx, fault, dead), l.Let(ctx, between)); err != nil {
			return err
		}
	}
	return nil
}

// pause measures the promise by writes of its own: clients whose front door hangs
// wait for as long as they please.
func pause(ctx context.Context, l lab) error {
	victim := l.anyNode()
	fault, err := l.stopped(ctx, victim)
	if err != nil {
		return err
	}
	return l.whileSlotsAreWritten(ctx, fault, freedWithin, victim)
}

// freedWithin is the promise: how long a node that stopped or vanished can hold
// up a slot.
const freedWithin = 3 * time.Second

// pauseBetween makes the way from the database to a node so long that a
// transaction waits for its second round trip, and stops the node then.
func pauseBetween(ctx context.Context, l lab) error {
	const late, lasts = 400 * time.Millisecond, 6 * time.Second
	victim := pick(l, l.elsewhere(primaryRegion))
	hang, err := l.stopped(ctx, victim)
	if err != nil {
		return err
	}
	sessions, err := l.sessionsOf(ctx, victim)
	if err != nil {
		return err
	}
	defer sessions.close(ctx)
	inject := hang.Inject
	hang.Name += " between two round trips"
	hang.Inject = func(ctx context.Context) error {
		slow := l.World.Network().Impair(netsim.Impairment{Delay: late}, netsim.Link{From: "primary", To: victim.Name(), Service: netsim.Database})
		defer slow.Heal()
		for try := range 50 {
			err := l.within(ctx, 2*time.Second, "a transaction of "+victim.Name()+" waited for its second round trip", sessions.idleInTransaction)
			if err = errors.Join(err, inject(ctx)); err != nil {
				return err
			}
			// What was on its way to the database when the node stopped arrives.
			if err := l.Let(ctx, late/2); err != nil {
				return err
			}
			if idle, err := sessions.idleInTransaction(ctx); err != nil || idle {
				return err
			}
			l.Say("the transaction was over before %s stopped: trying again (%d)", victim.Name(), try+1)
			if err := hang.Heal(ctx); err != nil {
				return err
			}
		}
		return errors.New("no transaction was open whenever it stopped")
	}
	stopped := hang.Proof
	hang.Proof = func(ctx context.Context) (string, error) {
		proof, err := stopped(ctx)
		return proof + "; the database had waited for its second round trip", err
	}
	c := l.caller("held")
	users, err := c.userInEachSlotOf(ctx, victim)
	if err != nil {
		return err
	}
	return l.during(ctx, hang, lasts, func(ctx context.Context) error {
		return c.mustLike(ctx, freedWithin, l.others(victim), users)
	})
}

func restart(ctx context.Context, l lab) error {
	return l.during(ctx, l.drained(l.anyNode()), time.Second)
}

// supervised starts a node again. Where limits do not hold it tries again for a
// while, as whatever runs a node would: on a busy machine a node may find no database
// in time, and end.
func (l lab) supervised(n *cluster.Node) func(context.Context) error {
	return func(ctx context.Context) error {
		spare := l.Patience(soon) - soon
		for began := time.Now(); ; {
			err := n.Restart(ctx)
			if err == nil || time.Since(began) >= spare {
				return err
			}
			if waited := l.Let(ctx, time.Second); waited != nil {
				return errors.Join(err, waited)
			}
		}
	}
}

// rollingRestart drains one node after the other and starts it again at once, as
// a deployment does.
func rollingRestart(ctx context.Context, l lab) error {
	for _, n := range l.World.Nodes() {
		if err := l.during(ctx, l.drained(n), 0); err != nil {
			return err
		}
		if err := l.inEveryMap(ctx, soon, l.World.Nodes(), len(l.World.Nodes())); err != nil {
			return err
		}
	}
	return nil
}

// soon is long enough for whatever should happen at once, on a busy machine.
const soon = 10 * time.Second

// everywhere lets clients know the front doors of all regions, those of their own
// first.
func everywhere(cfg *workload.Config) {
	regions := slices.Clone(cfg.Regions)
	for i, own := range cfg.Regions {
		addrs, ops, doors := slices.Clone(own.Addrs), slices.Clone(own.OpsAddrs), slices.Clone(own.NodeNames)
		for _, other := range cfg.Regions {
			if other.Name != own.Name {
				addrs, ops, doors = append(addrs, other.Addrs...), append(ops, other.OpsAddrs...), append(doors, other.NodeNames...)
			}
		}
		regions[i].Addrs, regions[i].OpsAddrs, regions[i].NodeNames = addrs, ops, doors
	}
	cfg.Regions = regions
}

// drainRegion takes a region out for maintenance: first its slots, then its nodes.
func drainRegion(ctx context.Context, l lab) error {
	region := l.far()
	moved, err := l.Fault(ctx, l.reserved("the slots of "+region+" go to "+primaryRegion, l.World.Nodes(), func(_ int, home string) string {
		if home == region {
			return primaryRegion
		}
		return home
	}))
	if err != nil {
		return err
	}
	var all []func(context.Context) error
	for _, n := range l.nodesOf(region) {
		all = append(all, func(ctx context.Context) error { return l.during(ctx, l.drained(n), 2*time.Second) })
	}
	if err := l.together(ctx, all...); err != nil {
		return err
	}
	return moved.Heal(ctx)
}
