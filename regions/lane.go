package regions

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// lanes carry this node's writes to other nodes, many in one call, for a call
// costs both nodes many times what a write does. They are safe for concurrent use.
//
// There is a lane to each node, and it works as group commit does, without a timer
// for a lone write: one that finds the lane free leaves at once, and what comes while
// a call begins leaves with the next. A call begins until it has a connection, and
// then until its first answers come, or for lanePatience. So neither a slot that is
// stuck nor a long way holds up what comes later.
//
// What waits in a lane was surely not sent.
type lanes struct {
	// dial returns a client of the node at an address. It does not block.
	dial func(addr string) peerv1connect.PeerServiceClient

	mu     sync.Mutex
	byAddr map[string]*lane       // guarded by mu
	calls  map[*laneCall]struct{} // guarded by mu; under way
	closed bool                   // guarded by mu; no call is begun any more

	running sync.WaitGroup // calls under way
}

const (
	// lanePatience is for how long a call on a connection keeps the next one waiting:
	// about as long as a commit takes under load, so that there is much to gather, and
	// little beside the way to another continent.
	lanePatience = 10 * time.Millisecond
	// maxWaiting is how many writes wait in a lane: as many as wait for a worker, see
	// groupcommit.Config.
	maxWaiting = 4096
	// maxSetsBytes bounds the writes of one call, so that they stay below maxPeerMessage
	// whatever their encoding adds.
	maxSetsBytes = maxPeerMessage / 2
)

// lane is the way to one node.
type lane struct {
	client peerv1connect.PeerServiceClient

	// All guarded by lanes.mu.
	waiting   []*posted // in order of arrival; for as long as a call begins
	beginning *laneCall // nil: the lane is free
	// open means that the last call had a connection. Otherwise the next one takes a
	// single write, so that the others stay surely unsent.
	open bool
}

// posted is a write on its way to another node.
type posted struct {
	node     routing.Node
	epoch    int64 // of the topology by which it goes there
	hash     uint64
	set      storage.Set
	deadline time.Time
	reply    chan reply // holds one

	call  *laneCall // guarded by lanes.mu; nil while it waits
	ended bool      // guarded by lanes.mu; it has its reply, or its caller has left
}

// reply is what becomes of a posted write.
type reply struct {
	result storage.Result
	err    error
}

func newLanes(dial func(addr string) peerv1connect.PeerServiceClient) *lanes {
	return &lanes{dial: dial, byAddr: make(map[string]*lane), calls: make(map[*laneCall]struct{})}
}

// to returns a client of the node at an address.
func (l *lanes) to(addr string) peerv1connect.PeerServiceClient {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ofLocked(addr).client
}

func (l *lanes) ofLocked(addr string) *lane {
	ln, ok := l.byAddr[addr]
	if !ok {
		ln = &lane{client: l.dial(addr)}
		l.byAddr[addr] = ln
	}
	return ln
}

// retain forgets the lanes to all other addresses. What is on its way there goes on.
func (l *lanes) retain(known map[string]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for addr := range l.byAddr {
		if !known[addr] {
			delete(l.byAddr, addr)
		}
	}
}

// close gives up the calls under way, refuses what waits and what comes, and returns
// when all have ended.
func (l *lanes) close() {
	l.mu.Lock()
	l.closed = true
	for call := range l.calls {
		call.giveUp(storage.ErrClosing)
	}
	l.mu.Unlock()
	l.running.Wait()
}

// set sends a write to another node, once, and waits for what becomes of it as long
// as ctx, which must have a deadline. Its errors are those of peerClient.set.
func (l *lanes) set(ctx context.Context, node routing.Node, by routing.Topology, set storage.Set) (storage.Result, error) {
	deadline, _ := ctx.Deadline()
	p := &posted{node: node, epoch: by.Epoch, hash: by.Hash(), set: set, deadline: deadline, reply: make(chan reply, 1)}
	ln, run, err := l.post(ctx, p)
	if err != nil {
		return storage.Result{}, err
	}
	if run != nil {
		run()
	}
	select {
	case r := <-p.reply:
		return r.result, r.err
	case <-ctx.Done():
		r := l.leave(ctx, ln, p)
		return r.result, r.err
	}
}

var errNoWay = errors.New("many wait for a connection already")

var errLaneFull = &rpc.NothingChangedError{Cause: &storage.OverloadedError{RetryAfter: storage.RetryAfter}}

// post puts a write into the lane to its node, or refuses it. If the lane is free,
// run is not nil and makes the call for it, so that a lone write changes no goroutine.
func (l *lanes) post(ctx context.Context, p *posted) (ln *lane, run func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln = l.ofLocked(p.node.PeerAddr)
	switch {
	case l.closed:
		return nil, nil, notSent(p.node, storage.ErrClosing)
	case len(ln.waiting) >= maxWaiting && ln.open:
		return nil, nil, errLaneFull
	case len(ln.waiting) >= maxWaiting:
		return nil, nil, notSent(p.node, errNoWay)
	}
	ln.waiting = append(ln.waiting, p)
	if ln.beginning == nil {
		return ln, l.beginLocked(ctx, context.WithoutCancel(ctx), ln), nil
	}
	ln.beginning.hurryLocked()
	return ln, nil, nil
}

// leave is what a caller does who waits no longer.
func (l *lanes) leave(ctx context.Context, ln *lane, p *posted) reply {
	if r, ok := l.withdraw(context.Cause(ctx), ln, p); ok {
		return r
	}
	return <-p.reply
}

// withdraw ends a write without its reply. It is not ok if the reply is there, or
// comes at once because the call is given up: nobody else waits for it. Such a call
// may find out that nothing was sent.
func (l *lanes) withdraw(cause error, ln *lane, p *posted) (r reply, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case p.ended:
		return reply{}, false
	case p.call == nil:
		ln.waiting = slices.DeleteFunc(ln.waiting, func(other *posted) bool { return other == p })
		return reply{err: notSent(p.node, cause)}, true
	case p.call.wanted == 1:
		p.call.giveUp(cause)
		return reply{}, false
	default:
		p.ended = true
		p.call.wanted--
		return reply{err: lost(p.node, cause)}, true
	}
}

// takeLocked removes from a lane what goes with the next call: writes by one topology.
func (ln *lane) takeLocked() []*posted {
	first := ln.waiting[0]
	n, bytes := 1, first.bytes()
	for ; ln.open && n < min(len(ln.waiting), maxSets); n++ {
		next := ln.waiting[n]
		bytes += next.bytes()
		if next.epoch != first.epoch || next.hash != first.hash || bytes > maxSetsBytes {
			break
		}
	}
	sets := slices.Clone(ln.waiting[:n])
	ln.waiting = slices.Delete(ln.waiting, 0, n)
	return sets
}

// refuseLocked tells all that wait that they were not sent.
func (ln *lane) refuseLocked(cause error) {
	for _, p := range ln.waiting {
		p.endLocked(reply{err: notSent(p.node, cause)})
	}
	ln.waiting = nil
}

// bytes is how long a write's texts are, and about what the rest of it takes.
func (p *posted) bytes() int {
	const rest = 48
	return len(p.set.Video) + len(p.set.User) + len(p.set.IdempotencyKey) + rest
}

// endLocked gives a write its reply, unless it has one or its caller has left.
func (p *posted) endLocked(r reply) {
	if p.ended {
		return
	}
	p.ended = true
	p.reply <- r
	if p.call != nil {
		p.call.wanted--
	}
}
