//go:build unguarded

package negative

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// oneWorker makes what comes to a node while its transaction is under way one
// batch.
var oneWorker = []string{"--commit-workers", "1"}

// stepTimeout bounds each step of a schedule. It is less than the time that a
// transaction waits for a lock.
const stepTimeout = time.Second

// crosswise has two nodes write the same counter shards. One subtracts from a and
// adds to m and z, the other subtracts from z and adds to a. Somebody else holds m
// until both are at it:
//
//	one    a is locked, m is awaited     then z is awaited
//	other  z is locked, a is awaited
//
// Whoever locks what is there first, in order, does not have z before it has a. The
// database says whether it had to break a deadlock. Where a busy machine takes too
// long for a step, nothing comes of it.
func crosswise(t *testing.T, a *arena) (int, []finding) {
	p := a.people()
	video := func(name string) string { return fmt.Sprintf("%s-%d", name, p.acts) }
	one, other := p.queue(0), p.queue(1)
	for i, name := range []string{"a", "m", "z", "one", "other"} {
		require.Equal(t, workload.OK, one.who.set(t.Context(), 0, p.keyIn(video(name), routing.Slot(i)), storage.Like).Outcome)
	}
	m := p.hold(t, video("m"))
	p.gather(t, one, video("one"), 5,
		wish{p.keyIn(video("a"), 0), storage.None}, wish{p.keyIn(video("m"), 6), storage.Like}, wish{p.keyIn(video("z"), 7), storage.Like})
	p.gather(t, other, video("other"), 8,
		wish{p.keyIn(video("z"), 2), storage.None}, wish{p.keyIn(video("a"), 9), storage.Like})
	m()
	one.asking.Wait()
	other.asking.Wait()
	return len(p.ops), deadlocks(t, a)
}

// wish is a reaction that somebody wants.
type wish struct {
	key     workload.Key
	desired storage.Reaction
}

// keyIn is a reaction to a video in a slot.
func (p *people) keyIn(video string, slot routing.Slot) workload.Key {
	for user := 0; ; user++ {
		key := p.key(video, user)
		if routing.SlotOf(string(key.Video), string(key.User)) == slot {
			return key
		}
	}
}

// queue is where people wait at a node.
type queue struct {
	who    person
	door   int
	asking sync.WaitGroup
}

func (p *people) queue(door int) *queue { return &queue{who: person{p, door}, door: door} }

func (q *queue) ask(ctx context.Context, w wish) {
	q.asking.Go(func() { q.who.set(ctx, q.door, w.key, w.desired) })
}

// gather has a node carry out wishes in one transaction, and returns when that
// waits for a lock. It keeps the node busy meanwhile with another video.
func (p *people) gather(t *testing.T, q *queue, busy string, slot routing.Slot, wishes ...wish) {
	t.Helper()
	waiting := p.blocked(t)
	release := p.hold(t, busy)
	defer release()
	leader := p.queue(q.door)
	leader.ask(t.Context(), wish{p.keyIn(busy, slot), storage.Like})
	p.step(t, func() bool { return p.blocked(t) > waiting })
	for _, w := range wishes {
		q.ask(t.Context(), w)
	}
	node := p.nodes[q.door]
	p.step(t, func() bool { return p.metric(t, node, "likewise_storage_waiting_writes") == float64(len(wishes)) })
	release()
	leader.asking.Wait()
	p.step(t, func() bool { return p.blocked(t) > waiting })
}

// step waits for a step of a schedule, for as long as it may take.
func (p *people) step(t *testing.T, taken func() bool) {
	t.Helper()
	for began := time.Now(); !taken() && time.Since(began) < stepTimeout; {
		wait(t.Context(), 5*time.Millisecond)
	}
}

// hold locks the counter shards of a video, as a transaction would.
func (a *arena) hold(t *testing.T, video string) (release func()) {
	t.Helper()
	tx, err := storagetest.Conn(t, a.url).Begin(t.Context())
	require.NoError(t, err)
	tag, err := tx.Exec(t.Context(), "SELECT 1 FROM counter_shards WHERE video_id = $1 FOR UPDATE", video)
	require.NoError(t, err)
	require.EqualValues(t, 1, tag.RowsAffected(), "a video that nobody hurries to has one counter shard")
	return sync.OnceFunc(func() { require.NoError(t, tx.Rollback(context.WithoutCancel(t.Context()))) })
}

// blocked is how many transactions of nodes wait for a lock.
func (a *arena) blocked(t *testing.T) (n int) {
	t.Helper()
	require.NoError(t, a.conn.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity
		WHERE datname = current_database() AND application_name = 'likewise-write' AND wait_event_type = 'Lock'`).Scan(&n))
	return n
}

// deadlocks asks the database how many it had to break. It says so late; the nodes
// know at once whether they had to begin anew.
func deadlocks(t *testing.T, a *arena) []finding {
	t.Helper()
	restarts := 0.0
	for _, n := range a.nodes {
		restarts += a.metric(t, n, "likewise_storage_attempt_failures_total", `class="restart"`)
	}
	if restarts == 0 {
		return nil
	}
	var broken int64
	eventually(t, "the database tells of a deadlock", func() bool {
		require.NoError(t, a.conn.QueryRow(t.Context(),
			"SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()").Scan(&broken))
		return broken > 0
	})
	return []finding{{by: "pg_stat_database", what: fmt.Sprintf("%d deadlocks; %v transactions began anew", broken, restarts)}}
}
