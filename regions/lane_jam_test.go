package regions

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// jam is a cluster whose front node has no connection to its home node, and gets none
// until it heals: what the front sends there gathers in the lane.
type jam struct {
	cluster

	heal  func()
	proxy *testProxy
}

func startJam(t *testing.T) jam {
	t.Helper()
	proxy := startProxy(t)
	j := jam{cluster: startCluster(t, oneRegion, func(cfg *Config, _ *Deps) {
		cfg.Peers.Proxy, cfg.Peers.HopTimeout = proxy.url, time.Minute
	}), proxy: proxy}
	j.heal = proxy.cut()
	t.Cleanup(j.heal) // before the nodes stop
	return j
}

// hopping is a write on its way from the front to the home node.
type hopping struct {
	user  storage.UserID
	leave context.CancelFunc
	done  chan reply
}

func (j jam) send(t *testing.T, user storage.UserID) hopping {
	t.Helper()
	return j.sendBy(t, testkit.Topology(t, 1), storage.Set{Video: "cat", User: user, Desired: storage.Like, Slot: rpc.SlotOf("cat", user)})
}

func (j jam) sendBy(t *testing.T, by routing.Topology, set storage.Set) hopping {
	t.Helper()
	ctx, leave := context.WithCancel(t.Context())
	t.Cleanup(leave)
	h := hopping{user: set.User, leave: leave, done: make(chan reply, 1)}
	go func() {
		result, err := j.front.peers.set(ctx, j.home.routingNode(), by, set)
		h.done <- reply{result, err}
	}()
	return h
}

// gather sends one write, which waits for a connection, and then the others, which
// wait for it.
func (j jam) gather(t *testing.T, users ...storage.UserID) (first hopping, others []hopping) {
	t.Helper()
	first = j.send(t, "first")
	j.await(t, 0, 1)
	for i, user := range users {
		others = append(others, j.send(t, user))
		j.await(t, i+1, 1)
	}
	return first, others
}

// await waits until so many writes wait in the lane to the home node, and so many
// calls are under way.
func (j jam) await(t *testing.T, waiting, calls int) {
	t.Helper()
	l := j.front.peers.lanes
	eventually(t, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		ln, ok := l.byAddr[j.home.PeerAddr()]
		return ok && len(ln.waiting) == waiting && len(l.calls) == calls
	}, 10*time.Second, time.Millisecond)
}

// requireCalls asks how many calls the home node was sent.
func (j jam) requireCalls(t *testing.T, want int) {
	t.Helper()
	line := fmt.Sprintf(`likewise_regions_calls_total{code="ok",procedure=%q} %d`, peerv1connect.PeerServiceSetManyProcedure, want)
	eventually(t, func() bool { return containsLine(page(t, j.home.url("/metrics")), line) },
		10*time.Second, 10*time.Millisecond, line)
}

func (h hopping) requireServed(t *testing.T) {
	t.Helper()
	r := <-h.done
	require.NoError(t, r.err, "%s", h.user)
	require.Equal(t, storage.Like, r.result.Reaction)
}

func (h hopping) requireNotSent(t *testing.T) {
	t.Helper()
	r := <-h.done
	var unsent *notSentError
	require.ErrorAs(t, r.err, &unsent, "%s", h.user)
	require.Equal(t, elsewhere, judge(r.err))
}

func (h hopping) requireUnknown(t *testing.T) {
	t.Helper()
	r := <-h.done
	require.ErrorIs(t, r.err, storage.ErrOutcomeUnknown, "%s", h.user)
}

// stall is a hook for a store that holds up the writes of some users.
type stall struct {
	users   []storage.UserID
	began   chan storage.UserID
	release chan struct{}
	ended   chan error // of contexts that ended before the release
}

func newStall(users ...storage.UserID) *stall {
	return &stall{
		users: users, began: make(chan storage.UserID, len(users)),
		release: make(chan struct{}), ended: make(chan error, len(users)),
	}
}

func (s *stall) before(ctx context.Context, set storage.Set) error {
	if !slices.Contains(s.users, set.User) {
		return nil
	}
	s.began <- set.User
	select {
	case <-s.release:
		return nil
	case <-ctx.Done():
		s.ended <- ctx.Err()
		return storage.ErrOutcomeUnknown
	}
}

// await waits until all of them are held up.
func (s *stall) await() {
	for range s.users {
		<-s.began
	}
}
