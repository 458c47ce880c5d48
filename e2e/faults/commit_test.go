//go:build faults

package faults

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/routing"
	"likewise/storage"
)

// commitDelay is how long a fault holds back a COMMIT, so that other writes wait for the transaction's locks.
// It is shorter than the 2 s after which the database ends an idle transaction.
const commitDelay = 500 * time.Millisecond

// Clients use one key concurrently through two nodes, while a proxy disturbs one node's connection to the database
// during a transaction. Each write must take effect at most once, and each reply must match the write's effect.
func TestCommitFaultsUnderTraffic(t *testing.T) {
	t.Parallel()
	f := start(t, cluster.Config{})
	nodes := []*cluster.Node{f.target, f.startRival(t).Nodes()[0]}
	for i, fault := range pgproxy.Faults() {
		if fault.When == pgproxy.Immediately {
			continue // this fault does not aim at a transaction
		}
		duration := commitDelay
		if fault.Link == pgproxy.BlackHoled {
			duration = 3 * time.Second // the database ends the idle transaction after 2 s
		}
		for nth := 1; nth <= shortOr(1, 2); nth++ {
			t.Run(fmt.Sprintf("%s/%d", fault.Name, nth), func(t *testing.T) {
				t.Cleanup(f.proxy.ResetAll) // frees the pool: pgx waits 15 s for the server to close an abandoned connection
				key := keysInSlot(storage.VideoID(fmt.Sprint("video-", i, "-", nth)), routing.Slot(2*i+nth), 1)[0]
				armed := f.arm(t, fault.OnNth(nth).HealAfter(duration))
				r := f.NewRecorder(t)
				raceOnKey(t, r, nodes, key, uint64(nth))
				await(t, "the fault takes effect", armed.Triggered())
				armed.Heal()
				f.Verify(t, r.History)
				t.Logf("the commit's outcome: %s; writes: %+v", armed.Outcome(), workload.Summarize(r.Ops()))
			})
		}
	}
}

// raceOnKey runs six clients. Each client sends twelve random operations on the key to random nodes.
func raceOnKey(t *testing.T, r *testcluster.Recorder, nodes []*cluster.Node, key workload.Key, seed uint64) {
	var clients sync.WaitGroup
	for client := range 6 {
		random := rand.New(rand.NewPCG(seed, uint64(client)))
		clients.Go(func() {
			for range 12 {
				op := randomOp(random, key)
				op.Client = client
				r.Do(t.Context(), nodes[random.IntN(len(nodes))], op)
			}
		})
	}
	clients.Wait()
}

func randomOp(random *rand.Rand, key workload.Key) workload.Op {
	op := testcluster.Set(key, storage.Reaction(random.IntN(3)))
	switch random.IntN(6) {
	case 0:
		return testcluster.Get(key)
	case 1: // each reaction has only two idempotency keys, so clients repeat them
		op.IdempotencyKey = fmt.Sprint(op.Desired, "-", random.IntN(2))
	case 2:
		op.Expected = new(random.Int64N(10))
	}
	return op
}
