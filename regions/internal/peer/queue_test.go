package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// attempt is a handle to a write that the node c.front forwards to the node c.home. The write runs in its own
// goroutine.
type attempt struct {
	cancel context.CancelFunc
	done   chan reply
}

// start sends a user's like, and returns when the write has finished or is blocked.
func (c *cluster) start(ctx context.Context, epoch int64, user storage.UserID) attempt {
	ctx, cancel := context.WithCancel(ctx)
	a, topology := attempt{cancel, make(chan reply, 1)}, testkit.Topology(c.t, epoch)
	go func() {
		result, err := c.front.client.set(ctx, c.home.Node, topology, like(user, ""))
		a.done <- reply{result, err}
	}()
	synctest.Wait()
	return a
}

// queueUp stalls the TLS handshake with the home node, and sends the users' likes. The first write
// waits for the connection, and the other writes wait in the queue. Call heal to end the stall.
func (c *cluster) queueUp(users ...storage.UserID) (attempts []attempt) {
	c.network.Partition(c.front.Name, c.home.Name, testkit.Stall)
	for _, user := range users {
		attempts = append(attempts, c.start(c.t.Context(), 1, user))
	}
	return attempts
}

func (c *cluster) heal() {
	c.network.Partition(c.front.Name, c.home.Name, testkit.Healthy)
	synctest.Wait()
}

// stallWrites blocks the users' writes in the home node's store until release is called. If a
// write's context ends first, ended receives the context's error.
func (c *cluster) stallWrites(users ...storage.UserID) (release func(), ended chan error) {
	released, ended := make(chan struct{}), make(chan error, len(users))
	c.home.store.BeforeSet = func(ctx context.Context, set storage.Set) error {
		if !slices.Contains(users, set.User) {
			return nil
		}
		select {
		case <-released:
			return nil
		case <-ctx.Done():
			ended <- ctx.Err()
			return storage.ErrOutcomeUnknown
		}
	}
	return func() { close(released) }, ended
}

// requireOutcome waits for the attempts, and asserts their outcome.
func requireOutcome(t *testing.T, want outcome, attempts ...attempt) {
	t.Helper()
	for i, a := range attempts {
		err := (<-a.done).err
		require.Equal(t, want.label(), classify(err).label(), "attempt %d: %v", i, err)
	}
}

func TestQueueBatchesWritesAndAnswersEachSeparately(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		var users []storage.UserID
		rejections := make(map[storage.UserID]error)
		for i := range 2 * maxAnswers {
			user := storage.UserID(fmt.Sprint("user", i))
			users = append(users, user)
			c.home.store.DB.PutState("cat", user, storage.State{Version: int64(i)})
			rejections[user] = []error{
				nil, &storage.KeyReusedError{Key: string(user)}, &storage.OverloadedError{RetryAfter: time.Duration(i) * time.Second},
				&storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: int64(i)}},
			}[i%4]
		}
		c.home.store.BeforeSet = func(_ context.Context, set storage.Set) error { return rejections[set.User] }
		attempts := c.queueUp(users...)
		c.heal()
		for i, a := range attempts {
			r := <-a.done
			require.Equal(t, rejections[users[i]], errors.Unwrap(r.err))
			require.True(t, r.err != nil || r.result.Version == int64(i+1))
		}
		const procedure = `procedure="/likewise.peer.v1.PeerService/SetMany"}`
		require.Contains(t, c.home.metrics(), `likewise_regions_calls_total{code="ok",`+procedure+" 2\n")
		require.Contains(t, c.home.metrics(), `likewise_regions_batch_items_total{code="already_exists",`+procedure+" 32\n")
		require.Contains(t, c.front.metrics(), `likewise_regions_forwarded_total{call="set",outcome="served"} 32`)
		require.Contains(t, c.front.metrics(), `likewise_regions_forwarded_total{call="set",outcome="refused"} 96`)
	})
}

func TestQueueDeliversEachConcurrentWriteOnce(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		const users, changes = 40, 25
		topology := testkit.Topology(t, 1)
		var callers sync.WaitGroup
		for u := range users {
			callers.Go(func() {
				set := like(storage.UserID(fmt.Sprint("user", u)), "")
				for version := range int64(changes) {
					set.Desired = []storage.Reaction{storage.Like, storage.Dislike}[version%2]
					result, err := c.front.client.set(t.Context(), c.home.Node, topology, set)
					assert.NoError(t, err) //nolint:testifylint // require must not run in this goroutine
					assert.Equal(t, []any{set.Desired, version + 1}, []any{result.Reaction, result.Version})
				}
			})
		}
		callers.Wait()
		c.requireSets(users*changes, 0, 0)
	})
}

func TestQueueIsNotBlockedByStalledWrite(t *testing.T) {
	t.Parallel()
	runInCluster(t, "in a shared batch", oneRegion, func(t *testing.T, c *cluster) {
		release, _ := c.stallWrites("stalled")
		began, a := time.Now(), c.queueUp("first", "before", "stalled", "after")
		c.heal()
		requireOutcome(t, served, a[0], a[1], a[3], c.start(t.Context(), 1, "later"))
		require.Zero(t, time.Since(began))
		release()
		requireOutcome(t, served, a[2])
	})
	runInCluster(t, "alone in its batch", oneRegion, func(t *testing.T, c *cluster) {
		release, _ := c.stallWrites("stalled")
		began, stalled := time.Now(), c.start(t.Context(), 1, "stalled")
		requireOutcome(t, served, c.start(t.Context(), 1, "later"))
		require.Equal(t, maxBatchDelay, time.Since(began))
		release()
		requireOutcome(t, served, stalled)
	})
}

// R36: a forwarded write waits neither for the reply to an earlier write, nor for a new connection after a quiet hour.
func TestQueueSendsWriteToDistantPeerInOneRoundTrip(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		const roundTrip = 80 * time.Millisecond
		c.network.SetLatency(roundTrip / 2)
		c.mustSet("") // opens the connection
		var callers sync.WaitGroup
		for _, pause := range append(slices.Repeat([]time.Duration{3 * time.Millisecond}, 50), time.Hour) {
			<-time.After(pause)
			callers.Go(func() {
				began := time.Now()
				_, err := c.set("")
				assert.NoError(t, err) //nolint:testifylint // require must not run in this goroutine
				assert.LessOrEqual(t, time.Since(began), roundTrip+maxBatchDelay, "after a pause of %s", pause)
			})
		}
		callers.Wait()
	})
}

func TestBatchWithBrokenConnectionKeepsEarlierAnswers(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		_, ended := c.stallWrites("stalled")
		a := c.queueUp("first", "answered", "stalled")
		c.heal()
		c.isolateFront(testkit.Refuse) // a probe would mark the node as up again
		c.network.Reset(c.front.Name, c.home.Name)
		requireOutcome(t, served, a[0], a[1])
		requireOutcome(t, unknown, a[2])
		require.True(t, c.front.health.isDown(c.home.Node))
		require.ErrorIs(t, <-ended, context.Canceled)
	})
}

func TestBatchThatCannotConnectReportsAllQueuedWritesAsNotApplied(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		a := c.queueUp("first", "alice", "bob")
		c.network.Reset(c.front.Name, c.home.Name)
		began := time.Now()
		requireOutcome(t, notApplied, a...)
		require.Zero(t, time.Since(began))
		require.True(t, c.front.health.isDown(c.home.Node))
		require.Empty(t, c.front.client.sender.inFlight)
	})
}

func TestBatchRejectedByPeerReportsEveryWriteAsNotApplied(t *testing.T) {
	t.Parallel()
	for name, reject := range map[string]func(*cluster){
		"draining":         func(c *cluster) { c.home.StartDraining() },
		"newer topology":   func(c *cluster) { c.home.setTopology(testkit.Topology(c.t, 2)) },
		"another database": func(c *cluster) { c.home.setTopology(testkit.Topology(c.t, 1).From("another database")) },
	} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			reject(c)
			a := c.queueUp("first", "alice", "bob")
			c.heal()
			requireOutcome(t, notApplied, a...)
			c.requireSets(0, 0, 0)
			require.False(t, c.front.health.isDown(c.home.Node))
		})
	}
}

func TestBatchDoesNotMixWritesOfDifferentTopologyEpochs(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.home.setTopology(testkit.Topology(t, 2))
		stale := c.queueUp("first", "stale")
		current := c.start(t.Context(), 2, "current")
		c.heal()
		requireOutcome(t, notApplied, stale...)
		requireOutcome(t, served, current)
	})
}

func TestBatchDoesNotInheritContextValuesOfEarlierCaller(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		calls := make(chan struct{}, 10)
		traced := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{WroteHeaders: func() { calls <- struct{}{} }})
		c.queueUp()
		first, second := c.start(traced, 1, "first"), c.start(t.Context(), 1, "second")
		c.heal()
		requireOutcome(t, served, first, second)
		require.Len(t, calls, 1, "the first caller's trace sees only its own call")
	})
}

func TestBatchKeepsDeadlineOfEachWrite(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		var timeouts sync.Map
		c.home.store.BeforeSet = func(ctx context.Context, set storage.Set) error {
			deadline, _ := ctx.Deadline()
			timeouts.Store(set.User, time.Until(deadline))
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		defer cancel()
		a := append(c.queueUp("first", "long"), c.start(ctx, 1, "short"))
		c.heal()
		requireOutcome(t, served, a...)
		long, _ := timeouts.Load(storage.UserID("long"))
		short, _ := timeouts.Load(storage.UserID("short"))
		require.Equal(t, []any{750 * time.Millisecond, 300 * time.Millisecond}, []any{long, short}, "a quarter is reserved for the reply")
	})
}

func TestQueueCancelsOnlyWritesWhoseCallersCancel(t *testing.T) {
	t.Parallel()
	for name, canceled := range map[string]int{"write that waits for a connection": 0, "write in the queue": 1} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			a := c.queueUp("alice", "bob", "carol")
			a[canceled].cancel()
			requireOutcome(t, notApplied, a[canceled])
			c.heal()
			requireOutcome(t, served, a[1-canceled], a[2])
			c.requireSets(2, 0, 0)
		})
	}
	runInCluster(t, "one write of a sent batch", oneRegion, func(t *testing.T, c *cluster) {
		release, ended := c.stallWrites("alice", "bob")
		a := c.queueUp("first", "alice", "bob")
		c.heal()
		a[1].cancel()
		requireOutcome(t, unknown, a[1])
		synctest.Wait()
		require.Empty(t, ended)
		release()
		requireOutcome(t, served, a[2])
	})
	runInCluster(t, "all writes of a sent batch", oneRegion, func(t *testing.T, c *cluster) {
		_, ended := c.stallWrites("alice", "bob")
		a := c.queueUp("first", "alice", "bob")
		c.heal()
		a[1].cancel()
		a[2].cancel()
		requireOutcome(t, unknown, a[1], a[2])
		require.Equal(t, []error{context.Canceled, context.Canceled}, []error{<-ended, <-ended}, "the peer stops both writes")
		require.Empty(t, c.front.client.sender.inFlight)
	})
}

func TestQueueSendsWaitingWritesAfterSenderRemovesQueue(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		a := c.queueUp("first", "queued")
		c.front.client.sender.retain(nil)
		require.Empty(t, c.front.client.sender.queues)
		c.heal()
		requireOutcome(t, served, a...)
	})
}

func TestQueueSendsNothingAfterClose(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		a := c.queueUp("first", "queued")
		c.front.Close()
		requireOutcome(t, notApplied, append(a, c.start(t.Context(), 1, "late"))...)
	})
}

func TestQueueRejectsWriteWhenFull(t *testing.T) {
	t.Parallel()
	s, q := newSender(nil, nil), &queue{waiting: make([]*pendingWrite, maxQueued)}
	s.queues[""] = q
	_, _, err := s.enqueue(t.Context(), &pendingWrite{})
	require.Equal(t, notApplied, classify(err), "the peer may be down, so another node may serve the write")

	q.connected = true
	_, _, err = s.enqueue(t.Context(), &pendingWrite{})
	require.Equal(t, rejected, classify(err))
	require.Positive(t, requireErrorType[*storage.OverloadedError](t, err).RetryAfter)
	require.False(t, isUnanswered(err), "overload does not mark the peer as down")
}

func TestBatchStaysWithinWriteCountAndMessageSizeLimits(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 128)
	for name, set := range map[string]storage.Set{
		"short":   {Video: "v", User: "u"},
		"long":    {Video: storage.VideoID(strings.Repeat("x", storage.MaxVideoID)), User: storage.UserID(strings.Repeat("x", storage.MaxSubject)), IdempotencyKey: long, ExpectedVersion: new(int64(1) << 62), Desired: storage.Dislike},
		"escaped": {Video: "v", User: storage.UserID(strings.Repeat("!2F", storage.MaxSubject))},
	} {
		q := &queue{waiting: slices.Repeat([]*pendingWrite{{set: set, deadline: time.Now().Add(time.Hour)}}, maxQueued)}
		require.Len(t, q.takeBatchLocked(), 1, "without a connection, a batch has one write")
		q.connected = true
		writes := q.takeBatchLocked()
		require.Greater(t, len(writes), 32, name)
		require.LessOrEqual(t, len(writes), maxBatchWrites, name)
		require.Less(t, proto.Size((&batch{writes: writes, sender: newSender(nil, func() string { return long })}).request()), maxMessageBytes, name)
		require.Len(t, q.waiting, maxQueued-1-len(writes))
	}
}

func TestBatchFailureFailsQueuedWritesOnlyIfDialFailed(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		cancelCause                     error
		sent, wantConnected, wantFailed bool
	}{
		"dial failed":      {wantFailed: true},
		"dial timed out":   {cancelCause: errHopTimeout, wantFailed: true},
		"connection broke": {sent: true},
		"callers canceled": {cancelCause: context.Canceled, wantConnected: true},
	} {
		queued := &pendingWrite{reply: make(chan reply, 1)}
		b := &batch{sender: newSender(nil, nil), queue: &queue{connected: true, waiting: []*pendingWrite{queued}}}
		b.sent.Store(tc.sent)
		b.finish(errors.New("no route to host"), tc.cancelCause)
		require.Equal(t, tc.wantConnected, b.queue.connected, name)
		require.Equal(t, tc.wantFailed, queued.done, name)
	}
}

func TestBatchReportsUnknownOutcomeIfAnswerIsMissingOrUnrecognized(t *testing.T) {
	t.Parallel()
	var node routing.Node
	for name, answer := range map[string]*peerv1.SetAnswer{
		"empty":                       {},
		"reaction of a newer release": {Outcome: &peerv1.SetAnswer_Result{Result: &peerv1.SetResult{Reaction: 9}}},
		"error of a newer release":    {Outcome: &peerv1.SetAnswer_Error{Error: &likewisev1.ItemError{Code: "new_code"}}},
	} {
		require.ErrorIs(t, replyFromProto(node, answer).err, storage.ErrOutcomeUnknown, name)
	}
	draining := connect.NewWireError(connect.CodeUnavailable, rpc.ErrDraining)
	draining.AddDetail(rpc.ToConnect(rpc.ErrDraining).Details()[0])
	require.ErrorIs(t, new(batch).errorWithoutAnswer(node, draining), rpc.ErrDraining)
	require.ErrorIs(t, new(batch).errorWithoutAnswer(node, nil), storage.ErrOutcomeUnknown)
	require.ErrorIs(t, (&batch{answered: true}).errorWithoutAnswer(node, draining), storage.ErrOutcomeUnknown, "the peer had started the batch")
}
