package workload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

// defaultBackoff is the pause between two attempts, unless the node asks for a different pause.
const defaultBackoff = 20 * time.Millisecond

// client simulates one app that calls the API. In a loop, it asks its [generator] for a random action (a [step]), sends
// that action's requests, and waits for the replies.
type client struct {
	*Workload
	id        int
	generator *generator
}

func (w *Workload) newClient(id int) *client {
	return &client{Workload: w, id: id, generator: newGenerator(w.cfg, id, w.toggledVideo)}
}

// run performs random actions, one at a time, until ctx ends. It always finishes the current action, so that the client
// learns the outcome of its requests.
func (c *client) run(ctx context.Context) error {
	for c.limiter.Wait(ctx) == nil && ctx.Err() == nil {
		if err := c.execute(context.WithoutCancel(ctx), c.generator.next()); err != nil {
			return fmt.Errorf("client %d: %w", c.id, err)
		}
	}
	return nil
}

// execute sends the requests of the action s: either one count read, or several concurrent Sets or Gets. It passes the
// results of Sets and Gets to the [generator], which builds later requests from them.
func (c *client) execute(ctx context.Context, s step) error {
	if s.countRead != nil {
		return c.readCounts(ctx, s.countRead)
	}

	ops := make([]Op, len(s.requests))
	writes := make([]*AckedWrite, len(s.requests))
	var g errgroup.Group
	for i, req := range s.requests {
		g.Go(func() error {
			op, reply, err := c.sendWithRetries(ctx, req)
			if err != nil {
				return err
			}

			ops[i] = op
			writes[i] = c.record(op, reply)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}

	c.generator.observe(s, ops, writes)
	return nil
}

// sendWithRetries tries the nodes of the request's region in turn, until an attempt succeeds,
// a retry is useless or unsafe, or MaxAttempts is reached.
// It returns the finished operation, and the reply if the operation is an acknowledged Set.
func (c *client) sendWithRetries(ctx context.Context, req request) (op Op, reply *likewisev1.SetReactionResponse, err error) {
	token, err := c.token(req.Key.User)
	if err != nil {
		return op, nil, err
	}

	r := c.regions[req.region]
	op = req.Op
	op.Client = c.id
	op.Region = r.name
	op.Call = c.history.Now()

	timeout := cmp.Or(req.firstTimeout, c.cfg.AttemptTimeout)
	unknown := false
	for first := int(r.turn.Add(1)); op.Attempts < c.cfg.MaxAttempts; timeout = c.cfg.AttemptTimeout {
		if op.Kind == Set && c.cfg.BeforeSet != nil {
			if err := c.cfg.BeforeSet(op.Key.Video, req.believed, op.Desired); err != nil {
				return op, nil, err
			}
		}

		n := r.nodes[(first+op.Attempts)%len(r.nodes)]
		op.Node = n.name
		op.Attempts++

		attemptCtx, cancel := context.WithTimeout(ctx, timeout)
		reply = attempt(verify.WithToken(attemptCtx, token), n, &op)
		cancel()

		unknown = unknown || op.Outcome == Unknown
		// Without an idempotency key, a retry after an unknown outcome could apply the Set twice.
		if !retryable(op.Err) || unknown && op.IdempotencyKey == "" {
			break
		}
		storage.Sleep(ctx, backoff(op, len(r.nodes)))
	}

	if unknown && op.Outcome != OK {
		// An earlier attempt may still take effect, even though the last attempt did not.
		op.Outcome = Unknown
		op.Result = Result{}
	}
	op.Return = c.history.Now()
	return op, reply, nil
}

// backoff returns how long to wait before retrying op. The parameter nodes is the number of nodes in op's region.
func backoff(op Op, nodes int) time.Duration {
	delay := ErrorDetail[*likewisev1.RetryAfter](op.Err).GetDelay()
	if !delay.IsValid() {
		return defaultBackoff
	}

	// If the region has a node that this Set has not tried yet, shorten the requested delay: that node may accept the
	// Set at once. Do not shorten the delay after an overload error, because quick retries would overload the other
	// nodes too.
	if op.Kind == Set && op.Attempts < nodes && connect.CodeOf(op.Err) != connect.CodeResourceExhausted {
		return min(delay.AsDuration(), defaultBackoff)
	}
	return delay.AsDuration()
}

// record adds an operation to the history. If the operation is an acknowledged Set, record also measures its latency,
// and returns the Set with its consistency token. Otherwise it returns nil.
func (c *client) record(op Op, reply *likewisev1.SetReactionResponse) *AckedWrite {
	c.history.Add(op)
	if op.Kind != Set || op.Outcome != OK {
		return nil
	}

	c.meter.record(setLatency, op.Return-op.Call)
	write := &AckedWrite{Key: op.Key, Reaction: op.Result.Reaction, Call: op.Call, Return: op.Return, Token: reply.GetConsistencyToken()}
	if c.cfg.Mix.RecordCountReads && reply.GetCounts() != nil {
		read := CountRead{Client: c.id, Region: op.Region, Node: op.Node, Call: op.Call, Return: op.Return, InSetReply: true}
		if reply.GetCountsIncludeChange() {
			read.Includes = write
		}
		c.history.addCountReads(c.withCounts(read, op.Key.Video, reply.GetCounts()))
	}

	return write
}
