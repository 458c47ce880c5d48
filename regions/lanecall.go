package regions

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// laneCall is one call with the writes that it carries.
type laneCall struct {
	lanes  *lanes
	lane   *lane
	sets   []*posted
	giveUp context.CancelCauseFunc
	// follow begins the lane's next call. It is called with lanes.mu held.
	follow func()
	sent   atomic.Bool // it was given a connection

	// All guarded by lanes.mu.
	wanted    int         // writes that have no reply, and whose callers wait
	answered  bool        // it has answers
	connected time.Time   // zero until it has a connection
	patience  *time.Timer // nil while no other write waits for it to begin
}

// beginLocked begins the next call of a free lane in which something waits, and
// returns what makes it: it returns when all its writes have their replies, which is
// soon when ctx ends. The calls that follow run in goroutines, under detached, which
// has no end.
func (l *lanes) beginLocked(ctx, detached context.Context, ln *lane) (run func()) {
	ctx, giveUp := context.WithCancelCause(ctx)
	call := &laneCall{lanes: l, lane: ln, sets: ln.takeLocked(), giveUp: giveUp}
	call.wanted = len(call.sets)
	for _, p := range call.sets {
		p.call = call
	}
	call.follow = func() {
		switch {
		case len(ln.waiting) == 0:
		case l.closed:
			ln.refuseLocked(storage.ErrClosing)
		default:
			run := l.beginLocked(detached, detached, ln)
			go run()
		}
	}
	ln.beginning = call
	l.calls[call] = struct{}{}
	l.running.Add(1)
	return func() {
		defer l.running.Done()
		defer giveUp(nil)
		err := call.exchange(ctx)
		call.end(err, context.Cause(ctx))
	}
}

// exchange makes the call, and hands out its answers as they come.
func (c *laneCall) exchange(ctx context.Context) (err error) {
	defer rpc.Recover(&err)
	ctx, cancel := context.WithDeadlineCause(ctx, c.deadline(), errHopTimeout)
	defer cancel()
	answers, err := c.lane.client.SetMany(c.trace(ctx), c.toPeer())
	if err != nil {
		return err
	}
	for answers.Receive() {
		c.deliver(answers.Msg().GetAnswers())
	}
	_ = answers.Close() // it was read to its end
	return answers.Err()
}

// deadline is when nobody waits any more.
func (c *laneCall) deadline() time.Time {
	latest := c.sets[0].deadline
	for _, p := range c.sets[1:] {
		if p.deadline.After(latest) {
			latest = p.deadline
		}
	}
	return latest
}

// trace returns a context for the call that takes note of its connection; see
// traceSending.
func (c *laneCall) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { c.sent.Store(false) },
		GotConn: func(httptrace.GotConnInfo) {
			c.sent.Store(true)
			c.connect()
		},
	})
}

func (c *laneCall) connect() {
	c.lanes.mu.Lock()
	defer c.lanes.mu.Unlock()
	c.lane.open, c.connected = true, time.Now()
	c.hurryLocked()
}

// hurryLocked sees to it that the call has begun when its patience is over. A timer
// is only for those who wait for that: one that is not needed costs a lone write more
// than all the rest here.
func (c *laneCall) hurryLocked() {
	if c.lane.beginning != c || c.connected.IsZero() || c.patience != nil {
		return
	}
	switch left := lanePatience - time.Since(c.connected); {
	case left <= 0:
		c.begunLocked()
	case len(c.lane.waiting) > 0:
		c.patience = time.AfterFunc(left, c.begun)
	}
}

// begun lets the next call of the lane begin.
func (c *laneCall) begun() {
	c.lanes.mu.Lock()
	defer c.lanes.mu.Unlock()
	c.begunLocked()
}

func (c *laneCall) begunLocked() {
	if c.lane.beginning != c {
		return
	}
	c.lane.beginning = nil
	if c.patience != nil {
		c.patience.Stop()
	}
	c.follow()
}

// deliver hands out answers.
func (c *laneCall) deliver(answers []*peerv1.SetAnswer) {
	c.lanes.mu.Lock()
	defer c.lanes.mu.Unlock()
	for _, answer := range answers {
		if i := int(answer.GetIndex()); i >= 0 && i < len(c.sets) {
			p := c.sets[i]
			p.endLocked(replyFromPeer(p.node, answer))
		}
	}
	c.answered = c.answered || len(answers) > 0
	c.begunLocked()
}

// end gives what has no answer its reply, by how the call ended; givenUp is why it
// was given up, if it was. If the node could not be reached, what waits for the same
// has waited long enough.
func (c *laneCall) end(err, givenUp error) {
	l := c.lanes
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.calls, c)
	for _, p := range c.sets {
		p.endLocked(reply{err: c.verdict(p.node, err)})
	}
	// A call whose callers have left says nothing of the node.
	if err != nil && answerOf(err) == nil && (givenUp == nil || errors.Is(givenUp, errHopTimeout)) {
		c.lane.open = false
		if !c.sent.Load() {
			c.lane.refuseLocked(err)
		}
	}
	c.begunLocked()
}

var (
	errUnanswered = errors.New("the call ended without an answer for it")
	errNoOutcome  = errors.New("its answer is of a kind that is not known here")
)

// verdict is what the call's end says of a write that has no answer. An error
// refuses the call as a whole only if it comes before all answers.
func (c *laneCall) verdict(node routing.Node, err error) error {
	if err == nil || c.answered && answerOf(err) != nil {
		return fmt.Errorf("%w: node %q: %w", storage.ErrOutcomeUnknown, node.Name, errUnanswered)
	}
	return hopError(err, c.sent.Load(), node)
}

func (c *laneCall) toPeer() *peerv1.SetManyRequest {
	now := time.Now()
	req := &peerv1.SetManyRequest{
		TopologyEpoch: c.sets[0].epoch,
		TopologyHash:  c.sets[0].hash,
		Sets:          make([]*peerv1.SetItem, len(c.sets)),
	}
	for i, p := range c.sets {
		req.Sets[i] = setToPeer(p.set, p.deadline.Sub(now))
	}
	return req
}

func replyFromPeer(node routing.Node, answer *peerv1.SetAnswer) reply {
	switch outcome := answer.GetOutcome().(type) {
	case *peerv1.SetAnswer_Result:
		result, err := resultFromPeer(outcome.Result)
		if err != nil { // it was applied, and the other node speaks of something newer than we know
			return reply{err: fmt.Errorf("%w: node %q: %w", storage.ErrOutcomeUnknown, node.Name, err)}
		}
		return reply{result: result}
	case *peerv1.SetAnswer_Error:
		return reply{err: fmt.Errorf("node %q: %w", node.Name, rpc.FromItemError(outcome.Error))}
	default:
		return reply{err: fmt.Errorf("%w: node %q: %w", storage.ErrOutcomeUnknown, node.Name, errNoOutcome)}
	}
}
