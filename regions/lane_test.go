package regions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// A call carries what has gathered, and each write has its own answer or its own error.
func TestWritesThatGatherShareACall(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	const each = 12
	refusals := make(map[storage.UserID]error)
	versions := make(map[storage.UserID]int64)
	var users []storage.UserID
	for i := range 4 * each {
		user := storage.UserID(fmt.Sprint("user", i))
		users = append(users, user)
		switch i % 4 {
		case 0:
			refusals[user] = &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: int64(i)}}
		case 1:
			refusals[user] = &storage.KeyReusedError{Key: string(user)}
		case 2:
			refusals[user] = &storage.OverloadedError{RetryAfter: time.Duration(i) * time.Second}
		default:
			versions[user] = int64(1000 + i)
			j.home.store.DB.PutState("cat", user, storage.State{Version: versions[user]})
		}
	}
	j.home.store.BeforeSet = func(_ context.Context, set storage.Set) error { return refusals[set.User] }
	first, others := j.gather(t, users...)
	j.heal()
	first.requireServed(t)
	for _, h := range others {
		r := <-h.done
		if refusal, ok := refusals[h.user]; ok {
			require.Equal(t, refused, judge(r.err))
			require.Equal(t, refusal, errors.Unwrap(r.err), "%s", h.user)
			continue
		}
		require.NoError(t, r.err)
		require.Equal(t, versions[h.user]+1, r.result.Version, "%s", h.user)
	}
	j.requireCalls(t, 2)
	ofSets := `procedure="/likewise.peer.v1.PeerService/SetMany"} `
	text := page(t, j.home.url("/metrics"))
	require.Contains(t, text, fmt.Sprintf(`likewise_regions_batch_items_total{code="ok",%s%d`, ofSets, each+1))
	require.Contains(t, text, fmt.Sprintf(`likewise_regions_batch_items_total{code="already_exists",%s%d`, ofSets, each))
	text = page(t, j.front.url("/metrics"))
	require.Contains(t, text, fmt.Sprintf(`likewise_regions_forwarded_total{call="set",outcome="served"} %d`, each+1))
	require.Contains(t, text, fmt.Sprintf(`likewise_regions_forwarded_total{call="set",outcome="refused"} %d`, 3*each))
}

// A busy lane loses nothing and mixes nothing up.
func TestManyWritesToOneNode(t *testing.T) {
	t.Parallel()
	const users, changes = 40, 25
	j := jam{cluster: startCluster(t, oneRegion)}
	by := testkit.Topology(t, 1)
	failures := make(chan error, users)
	for u := range users {
		user := storage.UserID(fmt.Sprint("user", u))
		go func() { failures <- j.changeOften(t.Context(), by, user, changes) }()
	}
	for range users {
		require.NoError(t, <-failures)
	}
	j.requireSets(t, users*changes, 0, 0)
}

// changeOften changes a user's reaction again and again, and checks each answer.
func (j jam) changeOften(ctx context.Context, by routing.Topology, user storage.UserID, changes int64) error {
	for before := range changes {
		set := storage.Set{Video: "cat", User: user, Slot: rpc.SlotOf("cat", user), Desired: []storage.Reaction{storage.Like, storage.Dislike}[before%2]}
		result, err := j.front.peers.set(ctx, j.home.routingNode(), by, set)
		if err != nil || result.Version != before+1 || result.Reaction != set.Desired {
			return fmt.Errorf("change %d of %s: %+v, %w", before, user, result, err)
		}
	}
	return nil
}

// One that is stuck holds up neither those beside it nor those after it.
func TestAStuckWriteHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	stuck := newStall("stuck")
	j.home.store.BeforeSet = stuck.before
	first, others := j.gather(t, "before", "stuck", "beside")
	j.heal()
	first.requireServed(t)
	others[0].requireServed(t)
	others[2].requireServed(t)
	stuck.await()
	j.send(t, "after").requireServed(t)
	require.Empty(t, others[1].done)
	close(stuck.release)
	others[1].requireServed(t)
}

// Also while none of a call is answered, the next one leaves.
func TestACallWithoutAnswersHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	j := jam{cluster: c}
	stuck := newStall("stuck")
	c.home.store.BeforeSet = stuck.before
	h := j.send(t, "stuck")
	stuck.await()
	j.send(t, "after").requireServed(t)
	close(stuck.release)
	h.requireServed(t)
}

// What was answered was answered; of the rest nobody knows.
func TestACallThatBreaksInTheMiddle(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	stuck := newStall("stuck1", "stuck2")
	j.home.store.BeforeSet = stuck.before
	first, others := j.gather(t, "well", "stuck1", "stuck2")
	j.heal()
	first.requireServed(t)
	others[0].requireServed(t)
	stuck.await()
	t.Cleanup(j.proxy.cut()) // a successful health probe would end the avoidance that the test checks
	j.proxy.breakAll()
	others[1].requireUnknown(t)
	others[2].requireUnknown(t)
	require.True(t, j.front.router.health.avoids(j.home.routingNode()))
	require.Error(t, <-stuck.ended, "the home node hears of it, too")
	require.Error(t, <-stuck.ended)
}

func TestACallThatGetsNoConnectionSendsNothing(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	first, others := j.gather(t, "alice", "bob")
	require.NoError(t, j.home.stop())
	j.heal() // the proxy answers 502
	first.requireNotSent(t)
	for _, h := range others {
		h.requireNotSent(t)
	}
	require.True(t, j.front.router.health.avoids(j.home.routingNode()))
	j.requireNone(t)
}

// requireNone asks that nothing is left on the way.
func (j jam) requireNone(t *testing.T) {
	t.Helper()
	j.await(t, 0, 0)
}

// A refusal of a call is one of every write in it.
func TestACallThatIsRefusedAsAWhole(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(*node){
		"by a node that leaves":               func(n *node) { n.leaving.Store(true) },
		"by a node with a newer topology":     func(n *node) { n.routes.Put(t, 2) },
		"by a node whose database is another": func(n *node) { n.routes.Set(routing.NewMap(testkit.Topology(t, 1).From("another database"), nil)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := startJam(t)
			refuse(j.home)
			first, others := j.gather(t, "alice", "bob")
			j.heal()
			for _, h := range append(others, first) {
				r := <-h.done
				require.Equal(t, elsewhere, judge(r.err), "%v", r.err)
			}
			require.Zero(t, j.home.store.Sets.Load())
			require.Zero(t, j.front.router.health.count(), "it answers")
		})
	}
}

// A call goes by one topology.
func TestWritesByTwoTopologiesShareNoCall(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	j.home.routes.Put(t, 2)
	set := func(user storage.UserID) storage.Set {
		return storage.Set{Video: "cat", User: user, Slot: rpc.SlotOf("cat", user), Desired: storage.Like}
	}
	first := j.sendBy(t, testkit.Topology(t, 2), set("first"))
	j.await(t, 0, 1)
	stale := j.sendBy(t, testkit.Topology(t, 1), set("stale"))
	j.await(t, 1, 1)
	fresh := j.sendBy(t, testkit.Topology(t, 2), set("fresh"))
	j.await(t, 2, 1)
	j.heal()
	first.requireServed(t)
	fresh.requireServed(t)
	require.Equal(t, elsewhere, judge((<-stale.done).err))
}

// A caller who leaves takes along what was not sent, and disturbs nobody.
func TestACallerWhoLeavesTheLane(t *testing.T) {
	t.Parallel()

	t.Run("while it waits", func(t *testing.T) {
		t.Parallel()
		j := startJam(t)
		first, others := j.gather(t, "stays", "leaves", "remains")
		others[1].leave()
		others[1].requireNotSent(t)
		j.heal()
		first.requireServed(t)
		others[0].requireServed(t)
		others[2].requireServed(t)
		require.EqualValues(t, 3, j.home.store.Sets.Load())
		require.Zero(t, j.home.store.DB.State("cat", "leaves").Version)
	})

	t.Run("before there is a connection", func(t *testing.T) {
		t.Parallel()
		j := startJam(t)
		first, others := j.gather(t, "next")
		first.leave()
		first.requireNotSent(t)
		j.heal()
		others[0].requireServed(t)
		require.EqualValues(t, 1, j.home.store.Sets.Load())
	})

	t.Run("when it was sent", func(t *testing.T) {
		t.Parallel()
		j := startJam(t)
		stuck := newStall("stays", "leaves")
		j.home.store.BeforeSet = stuck.before
		first, others := j.gather(t, "stays", "leaves")
		j.heal()
		first.requireServed(t)
		stuck.await()
		others[1].leave()
		others[1].requireUnknown(t)
		require.Empty(t, stuck.ended)
		close(stuck.release)
		others[0].requireServed(t)
	})

	t.Run("as the last of a call", func(t *testing.T) {
		t.Parallel()
		j := startJam(t)
		stuck := newStall("one", "two")
		j.home.store.BeforeSet = stuck.before
		first, others := j.gather(t, "one", "two")
		j.heal()
		first.requireServed(t)
		stuck.await()
		for _, h := range others {
			h.leave()
			h.requireUnknown(t)
		}
		require.ErrorIs(t, <-stuck.ended, context.Canceled, "nobody waits for it")
		require.ErrorIs(t, <-stuck.ended, context.Canceled)
		j.requireNone(t)
	})
}

func TestAFullLaneRefuses(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	first, _ := j.gather(t)
	ln := j.front.peers.lanes.byAddr[j.home.PeerAddr()]
	j.front.peers.lanes.mu.Lock()
	for range maxWaiting - 1 { // of callers who are not in a hurry
		ln.waiting = append(ln.waiting, &posted{node: j.home.routingNode(), epoch: 1, set: storage.Set{Video: "cat", User: "u"}, reply: make(chan reply, 1)})
	}
	j.front.peers.lanes.mu.Unlock()
	last := j.send(t, "last")
	j.await(t, maxWaiting, 1)
	_, _, err := j.front.peers.lanes.post(t.Context(), &posted{node: j.home.routingNode()})
	require.Equal(t, elsewhere, judge(err), "it has no connection: another node may serve")

	j.front.peers.lanes.mu.Lock()
	ln.open = true // as if it had
	j.front.peers.lanes.mu.Unlock()
	r := <-j.send(t, "surplus").done
	require.Equal(t, refused, judge(r.err))
	var overloaded *storage.OverloadedError
	require.ErrorAs(t, r.err, &overloaded)
	_, definite := errors.AsType[*rpc.NothingChangedError](r.err)
	require.True(t, definite)
	require.Zero(t, j.front.router.health.count(), "it is no fault of the node")
	first.leave()
	last.leave()
	last.requireNotSent(t)
}

// A panic ends one write, not the process, and says nothing of what it did.
func TestAPanicInOneWriteOfACall(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	j.home.store.BeforeSet = func(_ context.Context, set storage.Set) error {
		if set.User == "odd" {
			panic("a row that cannot be")
		}
		return nil
	}
	first, others := j.gather(t, "even", "odd")
	j.heal()
	first.requireServed(t)
	others[0].requireServed(t)
	others[1].requireUnknown(t)
	require.Contains(t, page(t, j.home.url("/metrics")), "likewise_regions_panics_total 1")
	require.Len(t, j.home.logs.FilterMessage("items of a batch failed").All(), 1)
}

// Nobody works on what its caller does not wait for, whoever shares the call.
func TestAWriteEndsNoLaterThanItsCaller(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	remaining := make(chan time.Duration, 2)
	j.home.store.BeforeSet = func(ctx context.Context, set storage.Set) error {
		if deadline, ok := ctx.Deadline(); ok && set.User == "hasty" {
			remaining <- time.Until(deadline)
		}
		return nil
	}
	first := j.send(t, "first")
	j.await(t, 0, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	done, by := make(chan error, 1), testkit.Topology(t, 1)
	go func() {
		_, err := j.front.peers.set(ctx, j.home.routingNode(), by, storage.Set{Video: "cat", User: "hasty", Desired: storage.Like})
		done <- err
	}()
	j.await(t, 1, 1)
	patient := j.send(t, "patient")
	j.await(t, 2, 1)
	j.heal()
	first.requireServed(t)
	patient.requireServed(t)
	require.NoError(t, <-done)
	require.LessOrEqual(t, <-remaining, 20*time.Second-rpc.NetworkReserve)
}

// A call stays within what the other node takes, whatever it carries.
func TestTheSizeOfACall(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 128)
	version := int64(1) << 62
	for name, set := range map[string]storage.Set{
		"short":   {Video: "v", User: "u"},
		"long":    {Video: storage.VideoID(long), User: storage.UserID(strings.Repeat("x", storage.MaxSubject)), IdempotencyKey: long, ExpectedVersion: &version, Desired: storage.Dislike},
		"escaped": {Video: "v", User: storage.UserID(strings.Repeat("!2F", storage.MaxSubject))},
	} {
		ln := &lane{open: true}
		for range maxWaiting {
			ln.waiting = append(ln.waiting, &posted{set: set, deadline: time.Now().Add(time.Hour)})
		}
		sets := ln.takeLocked()
		require.Greater(t, len(sets), 32, name)
		require.LessOrEqual(t, len(sets), maxSets, name)
		require.Less(t, proto.Size((&laneCall{sets: sets}).toPeer()), maxPeerMessage, name)
		require.Len(t, ln.waiting, maxWaiting-len(sets))
	}
}

// While a node has no connection, a call risks one write: the others stay unsent.
func TestALaneWithoutAConnectionSendsOneWrite(t *testing.T) {
	t.Parallel()
	ln := &lane{waiting: []*posted{{}, {}}}
	require.Len(t, ln.takeLocked(), 1)
	require.Len(t, ln.waiting, 1)
}

// A node that could not be reached fails all that wait for it at once. A call that
// its callers gave up says nothing of the node.
func TestWhatTheEndOfACallSaysOfItsNode(t *testing.T) {
	t.Parallel()
	unreachable := errors.New("no route to host")
	for name, test := range map[string]struct {
		givenUp error
		sent    bool
		open    bool
		refused bool
	}{
		"unreachable":         {refused: true},
		"unreachable in time": {givenUp: errHopTimeout, refused: true},
		"broken":              {sent: true},
		"callers left":        {givenUp: context.Canceled, open: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			waits := &posted{reply: make(chan reply, 1)}
			ln := &lane{open: true, waiting: []*posted{waits}}
			call := &laneCall{lanes: newLanes(nil), lane: ln}
			call.sent.Store(test.sent)
			call.end(unreachable, test.givenUp)
			require.Equal(t, test.open, ln.open)
			require.Equal(t, test.refused, waits.ended)
		})
	}
}

// So do its answers.
func TestTheSizeOfAnAnswer(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	var settled []settledSet
	for i := range maxAnswers {
		settled = append(settled, settledSet{index: i, err: &rpc.NothingChangedError{Cause: &storage.KeyReusedError{Key: strings.Repeat("x", 128)}}})
	}
	ends := n.observer.ItemErrors("p")
	require.Less(t, proto.Size(answersToPeer(t.Context(), ends, settled)), maxPeerMessage/2)
}

func TestALaneThatIsForgottenEndsWhatItBegan(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	first, others := j.gather(t, "waits")
	j.front.peers.forget(routing.NewMap(testkit.Topology(t, 1), nil))
	require.Empty(t, j.front.peers.lanes.byAddr)
	j.heal()
	first.requireServed(t)
	others[0].requireServed(t)
}

func TestALaneThatIsClosedEndsAll(t *testing.T) {
	t.Parallel()
	j := startJam(t)
	first, others := j.gather(t, "waits")
	j.front.peers.close()
	first.requireNotSent(t)
	others[0].requireNotSent(t)
	j.send(t, "late").requireNotSent(t)
}

func TestAnswersThatCannotBeUnderstood(t *testing.T) {
	t.Parallel()
	node := routing.Node{Name: "n1"}
	for name, answer := range map[string]*peerv1.SetAnswer{
		"none":                        {},
		"a reaction of later version": {Outcome: &peerv1.SetAnswer_Result{Result: &peerv1.SetResult{Reaction: 9}}},
		"an error of later version":   {Outcome: &peerv1.SetAnswer_Error{Error: &likewisev1.ItemError{Code: "weary"}}},
	} {
		require.ErrorIs(t, replyFromPeer(node, answer).err, storage.ErrOutcomeUnknown, name)
	}
	refusal := connect.NewWireError(connect.CodeUnavailable, rpc.ErrDraining)
	refusal.AddDetail(rpc.ToConnect(rpc.ErrDraining).Details()[0])
	call := &laneCall{}
	require.ErrorIs(t, call.verdict(node, refusal), rpc.ErrDraining)
	require.ErrorIs(t, call.verdict(node, nil), storage.ErrOutcomeUnknown, "it said nothing of it")
	call.answered = true
	require.ErrorIs(t, call.verdict(node, refusal), storage.ErrOutcomeUnknown, "it had begun")
}
