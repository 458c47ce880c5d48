package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/suite"
	"likewise/e2e/world"
)

const (
	// heldFor is how late a COMMIT is that arrives late: long enough for others to
	// run into its locks, short of the limit on idle transactions (2 s).
	heldFor = 700 * time.Millisecond
	// breakFor is how long COMMITs are broken, of each node one out of breakOneIn on
	// average: long enough for one that hangs, its look-up, and a repeat; fewestBroken have to be.
	breakFor     = 10 * time.Second
	breakOneIn   = 20
	fewestBroken = 12
	// mostUnknown bounds the callers who are not told what became of their writes:
	// those without a key whose COMMIT hung for longer than a forwarded call waits, and
	// those behind them in its worker. The slower the machine, the more share a COMMIT:
	// 13 were seen. Whether look-ups find the truth is the checkers' matter.
	mostUnknown = 40
)

// commits are the scenarios in which the way to the database breaks at a COMMIT.
func commits() []suite.Scenario {
	return []suite.Scenario{
		atCommit("reset at COMMIT", "a connection that breaks before its COMMIT arrives is no reason to fail: nothing was applied, and it is applied once",
			pgproxy.NotCommitted, pgproxy.DropCommitBefore()),
		atCommit("reset after COMMIT", "a COMMIT whose answer is lost is found, and has one effect",
			pgproxy.Committed, pgproxy.DropCommitReplyAfter(), pgproxy.StallCommitReply()),
		atCommit("held COMMIT", "a COMMIT that arrives late, behind everybody's back, has one effect or none, as its client was told",
			pgproxy.Unknown,
			pgproxy.HoldCommit().HealAfter(heldFor), pgproxy.HoldFlush().HealAfter(heldFor), pgproxy.StallCommit().HealAfter(heldFor)),
	}
}

// atCommit is a scenario that breaks COMMITs of all nodes in the ways given. The
// database has to make of them what is expected; Unknown: anything.
func atCommit(name, promise string, expected pgproxy.Outcome, faults ...pgproxy.Fault) suite.Scenario {
	wants := suite.Wants{GapWithin: 10 * time.Second, HealWithin: 10 * time.Second}
	if expected != pgproxy.Unknown {
		wants.MostUnknown = mostUnknown
	}
	return suite.Scenario{
		Name: name, Promise: promise,
		Setting: suite.Setting{Name: "proxied database", Change: func(cfg *world.Config) { cfg.ProxiedDatabase = true }},
		Wants:   wants,
		Run: on(func(ctx context.Context, l lab) error {
			b := &breaker{lab: l, faults: faults, expected: expected}
			return l.during(ctx, suite.Fault{
				Name:   name,
				Inject: func(context.Context) error { return nil }, // run does
				Proof:  b.proof,
				Heal:   b.heal,
			}, 0, b.run)
		}),
	}
}

// breaker breaks COMMITs and counts what became of them.
type breaker struct {
	lab
	faults   []pgproxy.Fault
	expected pgproxy.Outcome

	outcomes [pgproxy.NotCommitted + 1]atomic.Int64

	mu    sync.Mutex
	armed []*pgproxy.ArmedFault // guarded by mu
}

// run breaks COMMITs of every node for a while, one at a time of each.
func (b *breaker) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, breakFor)
	defer cancel()
	var all []func(context.Context) error
	for i, n := range b.World.Nodes() {
		proxy := b.World.Proxy(n.Name())
		random := rand.New(rand.NewPCG(b.Seed, uint64(i))) //nolint:gosec // it must be repeatable
		all = append(all, func(ctx context.Context) error {
			for ctx.Err() == nil {
				b.strike(ctx, proxy, random)
			}
			return nil
		})
	}
	return b.together(ctx, all...)
}

// strike breaks one COMMIT and waits for what becomes of it.
func (b *breaker) strike(ctx context.Context, proxy *pgproxy.Proxy, random *rand.Rand) {
	fault := b.faults[random.IntN(len(b.faults))]
	armed := proxy.Arm(fault.InAnySession().OnNth(1 + random.IntN(2*breakOneIn)))
	b.mu.Lock()
	b.armed = append(b.armed, armed)
	b.mu.Unlock()
	select {
	case <-armed.Done():
		b.outcomes[armed.Outcome()].Add(1)
	case <-ctx.Done():
	}
}

// heal delivers what is held back.
func (b *breaker) heal(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, armed := range b.armed {
		armed.Heal()
	}
	return nil
}

// proof says what the database made of the COMMITs that were broken.
func (b *breaker) proof(context.Context) (string, error) {
	committed, not := b.outcomes[pgproxy.Committed].Load(), b.outcomes[pgproxy.NotCommitted].Load()
	unknown := b.outcomes[pgproxy.Unknown].Load()
	said := fmt.Sprintf("of COMMITs that were broken, the database applied %d and did not apply %d", committed, not)
	if unknown > 0 {
		said += fmt.Sprintf("; of %d it did not say", unknown)
	}
	enough := committed + not + unknown
	if b.expected != pgproxy.Unknown {
		enough = b.outcomes[b.expected].Load()
	}
	if enough < fewestBroken {
		return "", fmt.Errorf("too few: %s", said)
	}
	return said, nil
}
