package workload

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
)

// client follows one plan from one region.
type client struct {
	*Traffic
	id   int
	home int // index of its region
	plan *plan
}

func (t *Traffic) newClient(id int) *client {
	return &client{Traffic: t, id: id, home: id % len(t.regions), plan: newPlan(t.cfg, id)}
}

// run follows the plan until ctx ends. A step that has begun is finished: it is
// detached from ctx and bounded by its own deadlines.
func (c *client) run(ctx context.Context) error {
	for c.limit.Wait(ctx) == nil && ctx.Err() == nil {
		if err := c.step(context.WithoutCancel(ctx), c.plan.next()); err != nil {
			return fmt.Errorf("client %d: %w", c.id, err)
		}
	}
	return nil
}

// step does one step. Its error is the observer's: what servers answer is
// recorded and never ends a client.
func (c *client) step(ctx context.Context, s step) error {
	if s.onShut {
		s.key.Video = c.shutVideo()
		s.look.videos = []string{s.key.Video}
	}
	switch s.shape {
	case shapeCounts:
		c.look(ctx, s, look{videos: []string{s.key.Video}})
		return nil
	case shapeLook:
		c.look(ctx, s, s.look)
		return nil
	case shapeGet:
		c.readOwn(ctx, s)
		return nil
	case shapeDuplicate:
		return c.together(ctx, s, repeat(c.order(s), s.copies))
	case shapeRace:
		return c.together(ctx, s, []order{c.order(s), c.rivalOrder(s)})
	default:
		return c.together(ctx, s, []order{c.order(s)})
	}
}

// together sends orders on one key at the same time and learns from the reply
// with the highest version.
func (c *client) together(ctx context.Context, s step, orders []order) error {
	done := make([]told, len(orders))
	g, ctx := errgroup.WithContext(ctx)
	for i, o := range orders {
		g.Go(func() (err error) {
			if done[i], err = c.set(ctx, o); err == nil {
				c.record(done[i].op) // at once, for who looks on
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	newest := State{Version: -1}
	for _, t := range done {
		c.learn(t)
		if (t.op.Outcome == OK || t.op.Refused == VersionMismatch) && t.op.State.Version > newest.Version {
			newest = t.op.State
		}
	}
	if newest.Version >= 0 {
		c.plan.learn(s, newest)
	}
	c.plan.remember(s)
	return nil
}

func (c *client) record(op Op) {
	c.history.Add(op)
	c.meter.set(op)
}

// learn keeps what was told beside the outcome of an order.
func (c *client) learn(t told) {
	if t.op.Outcome != OK || !c.cfg.More.Looks && c.cfg.More.Tokens == 0 {
		return
	}
	receipt := &Receipt{Key: t.op.Key, Reaction: t.op.State.Reaction, Token: t.token, Start: t.op.Start, End: t.op.End}
	c.plan.keep(receipt)
	if counts := t.counts; counts != nil && c.cfg.More.Looks {
		l := Look{
			Client: c.id, Region: t.op.Region, Door: t.op.Door, Video: t.op.Key.Video, Start: t.op.Start, End: t.op.End,
			Beside: true,
		}
		if t.included {
			l.Own = receipt
		}
		l.show(counts)
		c.history.AddLooks(l)
	}
}

// readOwn reads until it is answered, like set: a read has no effect, so any
// attempt may be repeated.
func (c *client) readOwn(ctx context.Context, s step) {
	d := c.regions[c.home]
	op, first := Op{Kind: Get, Key: s.key, Client: c.id, Region: d.region, Start: c.history.Now(), Outcome: Failed}, d.next()
	for op.Attempts < c.cfg.MaxAttempts {
		door := d.at(first + uint64(op.Attempts)) //nolint:gosec // not negative
		op.Attempts++
		v := c.readOnce(ctx, d, door, &op)
		if !v.again {
			break
		}
		pause(ctx, v.pause)
	}
	op.End = c.history.Now()
	c.history.Add(op)
}

// readOnce asks one front door and fills in what the reply says.
func (c *client) readOnce(ctx context.Context, d *doors, door door, op *Op) verdict {
	op.Door = door.name
	ctx, cancel := context.WithTimeout(ctx, c.cfg.AttemptTimeout)
	defer cancel()
	ctx, err := d.tokens.attach(ctx, op.Key.User)
	if err == nil {
		var reply *likewisev1.GetReactionResponse
		reply, err = door.client.GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: op.Key.Video})
		op.State = State{Reaction: reply.GetReaction(), Version: reply.GetVersion()}
	}
	op.Err = err
	if err != nil {
		op.State = State{}
	} else {
		op.Outcome = OK
	}
	return judge(err)
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
