package peer

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

const (
	// maxQueued limits the writes in one queue. It equals the default size of the queue in which a node collects
	// writes for a shared database transaction (group commit).
	maxQueued = 4096
	// maxBatchWrites limits the writes of one SetMany call. peer.proto states the same limit.
	maxBatchWrites = 256
	// maxBatchBytes limits the estimated size of a batch, so that the encoded batch fits maxMessageBytes.
	maxBatchBytes = maxMessageBytes / 2
)

var (
	errQueueFull    = &rpc.NothingChangedError{Cause: &storage.OverloadedError{RetryAfter: storage.RetryAfter}}
	errNoConnection = errors.New("too many writes are waiting for a connection")
)

// sender sends writes to peers in batches, because a call costs both nodes much more than one
// more write in a call does. It keeps one queue for each peer, and is safe for concurrent use.
//
// If a queue is idle, a write is sent at once. Writes that arrive after it wait, and form the next batch. The
// next batch starts when the previous batch gets its first reply, or has been connected for maxBatchDelay.
type sender struct {
	newStub  func(addr string) peerv1connect.PeerServiceClient // does not block
	identity func() string                                     // see Router.liveIdentity
	running  sync.WaitGroup                                    // counts the batches in flight

	mu       sync.Mutex          // also guards the mutable fields of each queue, batch and pendingWrite
	queues   map[string]*queue   // guarded by mu; by the peer's address
	inFlight map[*batch]struct{} // guarded by mu
	closed   bool                // guarded by mu
}

// queue holds the writes for one peer that are not sent yet.
type queue struct {
	stub peerv1connect.PeerServiceClient

	waiting   []*pendingWrite // in order of arrival
	blockedBy *batch          // the batch that the waiting writes wait for; nil if the queue is idle
	// connected says whether the latest batch got a connection. While it is false, the peer may be down, and each
	// batch takes only one write. The other writes stay unsent, so the Router can retry them at another node
	// without the risk of applying them twice.
	connected bool
}

// pendingWrite is a write whose caller waits for a peer's reply.
type pendingWrite struct {
	node        routing.Node
	topology    topologyID // of the map that chose the node
	set         storage.Set
	commitBy    time.Time  // the peer starts no COMMIT after this time
	deadline    time.Time  // the caller stops waiting at this time
	reply       chan reply // has room for the one reply
	traceparent string     // the caller's span; empty if tracing is off

	batch *batch // nil while the write is in the queue
	done  bool   // the write has its reply, or its caller has stopped waiting
}

type topologyID struct {
	epoch int64
	hash  uint64
}

type reply struct {
	result storage.Result
	err    error
}

func newSender(newStub func(addr string) peerv1connect.PeerServiceClient, identity func() string) *sender {
	return &sender{newStub: newStub, identity: identity, queues: make(map[string]*queue), inFlight: make(map[*batch]struct{})}
}

// stub returns the RPC client for a peer.
func (s *sender) stub(node routing.Node) peerv1connect.PeerServiceClient {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queueLocked(node).stub
}

func (s *sender) queueLocked(node routing.Node) *queue {
	q, ok := s.queues[node.PeerAddr]
	if !ok {
		q = &queue{stub: s.newStub(node.PeerAddr)}
		s.queues[node.PeerAddr] = q
	}
	return q
}

// retain removes the queues of peers that have left the cluster. nameByAddr maps the address of each current node
// to its name. Writes that already wait in a removed queue are still sent.
func (s *sender) retain(nameByAddr map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.queues, func(addr string, _ *queue) bool { return nameByAddr[addr] == "" })
}

// close cancels the batches in flight and waits for them to end. Queued and later writes fail as not sent.
func (s *sender) close() {
	s.mu.Lock()
	s.closed = true
	for b := range s.inFlight {
		b.cancel(storage.ErrClosing)
	}
	s.mu.Unlock()

	s.running.Wait()
}

// send sends a write to a peer at most once, and waits for the reply. ctx must have a deadline.
func (s *sender) send(
	ctx context.Context, node routing.Node, topology routing.Topology, set storage.Set, commitBy time.Time,
) (storage.Result, error) {
	deadline, _ := ctx.Deadline()
	write := &pendingWrite{
		node:        node,
		topology:    topologyID{topology.Epoch, topology.Hash()},
		set:         set,
		commitBy:    commitBy,
		deadline:    deadline,
		reply:       make(chan reply, 1),
		traceparent: rpc.Traceparent(ctx),
	}

	q, run, err := s.enqueue(ctx, write)
	if err != nil {
		return storage.Result{}, err
	}
	if run != nil {
		run()
	}

	var r reply
	select {
	case r = <-write.reply:
	case <-ctx.Done():
		s.cancel(q, write, context.Cause(ctx))
		r = <-write.reply
	}
	return r.result, r.err
}

// enqueue adds a write to its peer's queue. If the queue was idle, enqueue returns a function [run] that sends
// the write, and the caller must call it. Otherwise [run] is nil, and a later batch sends the write.
func (s *sender) enqueue(ctx context.Context, write *pendingWrite) (q *queue, run func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	q = s.queueLocked(write.node)
	switch {
	case s.closed:
		return nil, nil, notSent(write.node, storage.ErrClosing)
	case len(q.waiting) >= maxQueued && q.connected:
		return nil, nil, errQueueFull
	case len(q.waiting) >= maxQueued:
		return nil, nil, notSent(write.node, errNoConnection)
	}

	q.waiting = append(q.waiting, write)
	if q.blockedBy == nil {
		return q, s.startBatchLocked(ctx, q), nil
	}

	q.blockedBy.scheduleNextLocked()
	return q, nil, nil
}

// cancel ends a write whose caller stops waiting. Normally the write fails at once. If it is the last unanswered
// write of a batch, cancel aborts the batch's call, and the write fails when that call has ended.
func (s *sender) cancel(q *queue, write *pendingWrite, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case write.done:
	case write.batch == nil:
		q.waiting = slices.DeleteFunc(q.waiting, func(other *pendingWrite) bool { return other == write })
		write.finishLocked(reply{err: notSent(write.node, cause)})
	case write.batch.waiters == 1:
		write.batch.cancel(cause) // the end of the batch may prove that the write was not sent
	default:
		write.finishLocked(reply{err: replyLost(write.node, cause)})
	}
}

// takeBatchLocked removes the writes of the next batch from the queue. All these writes use the same topology.
func (q *queue) takeBatchLocked() []*pendingWrite {
	first := q.waiting[0]
	size := first.estimatedSize()

	n := 1
	for q.connected && n < min(len(q.waiting), maxBatchWrites) {
		next := q.waiting[n]
		size += next.estimatedSize()
		if next.topology != first.topology || size > maxBatchBytes {
			break
		}
		n++
	}

	writes := slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	return writes
}

// failAllLocked fails every waiting write as not sent.
func (q *queue) failAllLocked(cause error) {
	for _, write := range q.waiting {
		write.finishLocked(reply{err: notSent(write.node, cause)})
	}
	q.waiting = nil
}

// estimatedSize returns the approximate size of the encoded write, in bytes.
func (w *pendingWrite) estimatedSize() int {
	const otherFields = 48
	return len(w.set.Video) + len(w.set.User) + len(w.set.IdempotencyKey) + len(w.traceparent) + otherFields
}

// finishLocked passes a reply to the write's caller. Only the first reply counts.
func (w *pendingWrite) finishLocked(r reply) {
	if w.done {
		return
	}

	w.done = true
	w.reply <- r
	if w.batch != nil {
		w.batch.waiters--
	}
}
