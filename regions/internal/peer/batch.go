package peer

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// maxBatchDelay limits how long queued writes wait for the previous batch, counted from when that batch got its
// connection. The value is about the duration of a commit under load.
const maxBatchDelay = 10 * time.Millisecond

var (
	errMissingAnswer = errors.New("the call ended without an answer for this write")
	errUnknownAnswer = errors.New("the answer has a type that this release does not know")
)

// batch is one SetMany call in flight.
type batch struct {
	sender *sender
	queue  *queue
	writes []*pendingWrite
	cancel context.CancelCauseFunc
	sent   atomic.Bool // the call has a connection

	// sender.mu guards the fields below.
	waiters     int         // the number of writes that are not done
	answered    bool        // the peer has answered at least one write
	connectedAt time.Time   // zero until the call has a connection
	timer       *time.Timer // unblocks the queue; nil until a write waits for this batch
}

// startBatchLocked takes the next batch from an idle queue, which must not be empty. The returned
// function makes the call, and returns when every write of the batch has its reply.
func (s *sender) startBatchLocked(ctx context.Context, q *queue) (run func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	writes := q.takeBatchLocked()
	b := &batch{sender: s, queue: q, writes: writes, cancel: cancel, waiters: len(writes)}
	for _, write := range writes {
		write.batch = b
	}

	q.blockedBy = b
	s.inFlight[b] = struct{}{}
	s.running.Add(1)

	return func() {
		defer s.running.Done()
		defer cancel(nil)

		err := b.call(ctx)
		b.finish(err, context.Cause(ctx))
	}
}

// call sends the batch, and delivers each answer as it arrives.
func (b *batch) call(ctx context.Context) (err error) {
	defer rpc.Recover(&err)

	ctx, cancel := context.WithDeadlineCause(ctx, b.latestDeadline(), errHopTimeout)
	defer cancel()

	stream, err := b.queue.stub.SetMany(traceSent(ctx, &b.sent, b.onConnect), b.request())
	if err != nil {
		return err
	}

	for stream.Receive() {
		b.deliver(stream.Msg().GetAnswers())
	}
	_ = stream.Close() // the stream has already ended
	return stream.Err()
}

func (b *batch) latestDeadline() (latest time.Time) {
	for _, write := range b.writes {
		if write.deadline.After(latest) {
			latest = write.deadline
		}
	}
	return latest
}

func (b *batch) request() *peerv1.SetManyRequest {
	topology := b.writes[0].topology
	req := &peerv1.SetManyRequest{
		TopologyEpoch:    topology.epoch,
		TopologyHash:     topology.hash,
		DatabaseIdentity: b.sender.identity(),
		Sets:             make([]*peerv1.SetItem, len(b.writes)),
	}

	now := time.Now()
	for i, write := range b.writes {
		req.Sets[i] = setToProto(write.set, min(write.commitBy.Sub(now), write.deadline.Sub(now)))
		req.Sets[i].Traceparent = write.traceparent
	}
	return req
}

func (b *batch) onConnect() {
	b.sender.mu.Lock()
	defer b.sender.mu.Unlock()

	b.queue.connected = true
	b.connectedAt = time.Now()
	b.scheduleNextLocked()
}

// scheduleNextLocked makes sure that the next batch starts at most maxBatchDelay after b got its connection. To
// save the cost of a timer, it sets none while the queue is empty.
func (b *batch) scheduleNextLocked() {
	if b.queue.blockedBy != b || b.connectedAt.IsZero() || b.timer != nil {
		return
	}

	switch delay := maxBatchDelay - time.Since(b.connectedAt); {
	case delay <= 0:
		b.unblockQueueLocked()
	case len(b.queue.waiting) > 0:
		b.timer = time.AfterFunc(delay, func() {
			b.sender.mu.Lock()
			defer b.sender.mu.Unlock()
			b.unblockQueueLocked()
		})
	}
}

// unblockQueueLocked stops b from blocking its queue, and sends the waiting writes, if any, as the next batch.
func (b *batch) unblockQueueLocked() {
	if b.queue.blockedBy != b {
		return
	}

	b.queue.blockedBy = nil
	if b.timer != nil {
		b.timer.Stop()
	}

	if b.sender.closed {
		b.queue.failAllLocked(storage.ErrClosing)
	}
	if len(b.queue.waiting) > 0 {
		//nolint:forbidigo // a shared call must not inherit one caller's values or cancellation
		run := b.sender.startBatchLocked(context.Background(), b.queue)
		go run()
	}
}

func (b *batch) deliver(answers []*peerv1.SetAnswer) {
	b.sender.mu.Lock()
	defer b.sender.mu.Unlock()

	for _, answer := range answers {
		if i := int(answer.GetIndex()); i >= 0 && i < len(b.writes) {
			b.writes[i].finishLocked(replyFromProto(b.writes[i].node, answer))
		}
	}

	b.answered = b.answered || len(answers) > 0
	b.unblockQueueLocked()
}

// finish fails the writes of b that got no answer. If the peer was unreachable, it also fails the queued writes.
// err is the error of the SetMany call. cancelCause is the reason why this node canceled that call, or nil.
func (b *batch) finish(err, cancelCause error) {
	b.sender.mu.Lock()
	defer b.sender.mu.Unlock()

	delete(b.sender.inFlight, b)
	for _, write := range b.writes {
		if !write.done {
			write.finishLocked(reply{err: b.errorWithoutAnswer(write.node, err)})
		}
	}

	// If the call failed without an error reply from the peer, treat the peer as disconnected. A call that this
	// node canceled says nothing about the peer, unless the reason was Config.HopTimeout.
	abandoned := cancelCause != nil && !errors.Is(cancelCause, errHopTimeout)
	if err != nil && errorReply(err) == nil && !abandoned {
		b.queue.connected = false
		if !b.sent.Load() {
			b.queue.failAllLocked(err)
		}
	}

	b.unblockQueueLocked()
}

// errorWithoutAnswer returns the error for a write that is still unanswered when the SetMany call ends with err.
// An error from the peer counts as a rejection of the write only if the peer has answered no write of the batch.
// After an answer, the peer may have applied the other writes too, so their outcome is unknown.
func (b *batch) errorWithoutAnswer(node routing.Node, err error) error {
	if err == nil || b.answered && errorReply(err) != nil {
		return badReply(node, errMissingAnswer)
	}
	return callError(node, err, b.sent.Load())
}

func replyFromProto(node routing.Node, answer *peerv1.SetAnswer) reply {
	switch answer := answer.GetOutcome().(type) {
	case *peerv1.SetAnswer_Result:
		result, err := resultFromProto(answer.Result)
		if err != nil { // the peer has applied the write, but runs a newer release
			return reply{err: badReply(node, err)}
		}
		return reply{result: result}
	case *peerv1.SetAnswer_Error:
		return reply{err: fmt.Errorf("node %q: %w", node.Name, rpc.FromItemError(answer.Error))}
	default:
		return reply{err: badReply(node, errUnknownAnswer)}
	}
}
