//go:build unguarded

package negative

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/harness/pgproxy"
	"likewise/routing"
	"likewise/storage"
)

const (
	callers = 24
	fights  = 4 // of each caller, in an act
)

// fight has callers change a few reactions against each other, at every door.
func fight(is judge) act {
	return func(t *testing.T, a *arena) (int, []finding) {
		p := a.people()
		var all sync.WaitGroup
		for id := range callers {
			who := person{p, id}
			all.Go(func() {
				for range fights {
					key := p.key("fought-over", rand.IntN(3))
					who.set(t.Context(), rand.IntN(len(p.doors)), key, storage.Reaction(rand.IntN(3)))
				}
			})
		}
		all.Wait()
		return len(p.ops), is(t, p)
	}
}

// unheard breaks a connection when its COMMIT is applied, before the node hears of
// it.
func unheard(t *testing.T, a *arena) (int, []finding) {
	return hit(t, a, pgproxy.DropCommitReplyAfter())
}

// late breaks a connection before a COMMIT reaches the database, and delivers it
// later.
func late(t *testing.T, a *arena) (int, []finding) {
	const after = 300 * time.Millisecond
	return hit(t, a, pgproxy.HoldCommit().HealAfter(after))
}

// hit has callers fight while a fault hits one of their commits.
func hit(t *testing.T, a *arena, f pgproxy.Fault) (int, []finding) {
	t.Helper()
	armed := a.link.Arm(f.OnNth(1 + rand.IntN(fights)))
	defer armed.Heal()
	ops, seen := fight(promises)(t, a)
	select {
	case <-armed.Triggered():
	default:
		require.FailNow(t, "the fault did not take hold: it proves nothing")
	}
	return ops, seen
}

// repeatBlindly lets the home node of a reaction commit a dislike, which carried no
// key, and hides that from it, so that it answers nobody. Whoever sent it there by way
// of another node may be told that nobody knows; if it is sent again, it finds itself.
func repeatBlindly(t *testing.T, a *arena) (int, []finding) {
	const home, away = 0, 1
	who := person{a.people(), 0}
	key := who.keyAt(routing.Region(a.nodes[home].Region()))
	eventually(t, "the home node serves", func() bool {
		return who.set(t.Context(), away, key, storage.Like).Outcome == workload.OK
	})
	a.awaitHealth(t) // after a slow first hop, the other node avoids the home node
	before := a.unanswered(t, away)
	stalled := a.link.Arm(pgproxy.StallCommitReply())
	defer stalled.Heal()
	who.set(t.Context(), away, key, storage.Dislike)
	select {
	case <-stalled.Done():
	case <-time.After(patience):
	}
	require.Equal(t, pgproxy.Committed, stalled.Outcome(), "the home node did not commit: it proves nothing")
	require.Greater(t, a.unanswered(t, away), before, "the home node answered: it proves nothing")
	a.link.ResetAll() // the home node need not wait for an answer any more
	seen := promises(t, who.people)
	a.awaitHealth(t)
	return len(who.ops), seen
}

// keyAt is a reaction whose home is a region.
func (p *people) keyAt(home routing.Region) workload.Key {
	var regions []routing.Region
	for _, n := range p.nodes {
		regions = append(regions, routing.Region(n.Region()))
	}
	topology := routing.Contiguous(regions)
	for user := 0; ; user++ {
		key := p.key("repeated", user)
		if topology[routing.SlotOf(string(key.Video), string(key.User))] == home {
			return key
		}
	}
}

// unanswered is how many writes a node has sent to another one without an answer.
func (a *arena) unanswered(t *testing.T, node int) float64 {
	t.Helper()
	return a.metric(t, a.nodes[node], "likewise_regions_forwarded_total", `call="set"`, `outcome="unknown"`)
}
