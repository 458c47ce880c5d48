package workload

import (
	"context"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
)

// order is one Set to be brought through, by retries if need be.
type order struct {
	doors    *doors
	step     step
	want     likewisev1.Reaction
	patience time.Duration
}

func (o order) idempotencyKey() string { return o.step.idempotencyKey }

func (c *client) order(s step) order {
	o := order{doors: c.regions[c.home], step: s, want: s.want, patience: s.patience}
	if s.elsewhere {
		o.doors = c.farDoors(s)
	}
	return o
}

// rivalOrder is the other half of a race: the same user, another region (if
// there is one) and an opinion of its own.
func (c *client) rivalOrder(s step) order {
	return order{doors: c.farDoors(s), step: s, want: s.rival}
}

// farDoors are those of another region, if there is one.
func (c *client) farDoors(s step) *doors {
	far := c.home
	if n := len(c.regions); n > 1 {
		far = (c.home + 1 + s.far%(n-1)) % n
	}
	return c.regions[far]
}

func repeat(o order, copies int) []order {
	orders := make([]order, copies)
	for i := range orders {
		orders[i] = o
	}
	return orders
}

// told is what came of an order.
type told struct {
	op       Op
	token    string
	counts   *likewisev1.Counts
	included bool // the counts hold the change
}

// set brings one order through. It repeats an attempt that surely did nothing,
// and any attempt under an idempotency key.
func (c *client) set(ctx context.Context, o order) (told, error) {
	t := told{op: Op{
		Kind: Set, Key: o.step.key, Client: c.id, Region: o.doors.region,
		Desired: o.want, Expected: o.step.expected, IdempotencyKey: o.idempotencyKey(),
		Start: c.history.Now(), Outcome: Failed,
	}}
	op, first := &t.op, o.doors.next()
	for op.Attempts < c.cfg.MaxAttempts {
		door := o.doors.at(first + uint64(op.Attempts)) //nolint:gosec // not negative
		op.Attempts++
		op.Door = door.name
		v, err := c.attempt(ctx, o, door, &t)
		if err != nil {
			return t, err
		}
		op.take(v)
		if !v.again || v.outcome == Unknown && op.IdempotencyKey == "" {
			break
		}
		pause(ctx, o.doors.pauseAfter(op.Attempts, v, op.Err))
	}
	op.End = c.history.Now()
	return t, nil
}

// take learns the verdict on the last attempt. After one whose outcome is unknown
// no refusal says that nothing happened: that attempt may have its effect yet.
func (op *Op) take(v verdict) {
	if v.outcome != Failed {
		op.Outcome = v.outcome
	}
	if op.Outcome == Failed {
		op.Refused = refusalOf(op.Err)
	}
	if mismatch, ok := Detail[*likewisev1.VersionMismatch](op.Err); ok && op.Refused == VersionMismatch {
		op.State = State{Reaction: mismatch.GetReaction(), Version: mismatch.GetVersion()}
	}
}

// pauseAfter is how long to wait after an attempt. Another node may do at once
// what this one cannot, but that overload is not to be spread.
func (d *doors) pauseAfter(attempts int, v verdict, err error) time.Duration {
	if attempts < len(d.all) && connect.CodeOf(err) != connect.CodeResourceExhausted {
		return min(v.pause, defaultPause)
	}
	return v.pause
}

// attempt sends an order to one front door and fills in what the reply says.
func (c *client) attempt(ctx context.Context, o order, door door, t *told) (verdict, error) {
	if err := c.observe(ctx, o); err != nil {
		return verdict{}, err
	}
	op := &t.op
	timeout := c.cfg.AttemptTimeout
	if o.patience > 0 && op.Attempts == 1 {
		timeout = o.patience
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ctx, err := o.doors.tokens.attach(ctx, op.Key.User)
	if err != nil {
		op.Err = err
		return verdict{outcome: Failed}, nil
	}
	ctx, sent := watched(ctx)
	reply, err := door.client.SetReaction(ctx, &likewisev1.SetReactionRequest{
		VideoId: op.Key.Video, Reaction: o.want, IdempotencyKey: op.IdempotencyKey, ExpectedVersion: op.Expected,
	})
	op.Err = err
	if err == nil {
		op.State = State{Reaction: reply.GetReaction(), Version: reply.GetVersion()}
		op.Previous, op.Changed = reply.GetPreviousReaction(), reply.GetChanged()
		t.token, t.counts, t.included = reply.GetConsistencyToken(), reply.GetCounts(), reply.GetCountsIncludeChange()
	}
	v := judge(err)
	if v.outcome == Unknown && !sent.Load() {
		v.outcome = Failed
	}
	return v, nil
}

// watched returns a context for one call, and whether there ever was a connection
// to send it on: without one, nothing was sent.
func watched(ctx context.Context) (context.Context, *atomic.Bool) {
	sent := new(atomic.Bool)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	}), sent
}

func (c *client) observe(ctx context.Context, o order) error {
	if c.cfg.Observer == nil {
		return nil
	}
	return c.cfg.Observer.Attempt(ctx, Attempt{
		Video: o.step.key.Video, User: o.step.key.User, From: o.step.was, To: o.want,
	})
}
