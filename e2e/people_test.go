package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
)

// callers is how many people act at once where a crowd does.
const callers = 100

// people ask through front doors; what they asked and were told is recorded.
type people struct {
	d     *deployment
	began time.Time

	mu         sync.Mutex
	ops        []workload.Op // guarded by mu
	troubles   []error       // guarded by mu
	unexpected []error       // guarded by mu
}

// newPeople returns people whose troubles are shown if the test fails.
func newPeople(t *testing.T, d *deployment) *people {
	t.Helper()
	p := &people{d: d, began: time.Now()}
	t.Cleanup(func() {
		for _, err := range p.troubles[:min(len(p.troubles), maxTroubles)] {
			if t.Failed() {
				t.Log(err)
			}
		}
	})
	return p
}

// maxTroubles is how many failed calls a failed test shows.
const maxTroubles = 20

func set(key workload.Key, desired storage.Reaction) workload.Op {
	return workload.Op{Kind: workload.Set, Key: key, Desired: desired}
}

func keyed(op workload.Op, idempotencyKey string) workload.Op {
	op.IdempotencyKey = idempotencyKey
	return op
}

func get(key workload.Key) workload.Op { return workload.Op{Kind: workload.Get, Key: key} }

// do carries out one operation at a front door, once, and records it.
func (p *people) do(ctx context.Context, n *cluster.Node, op workload.Op) workload.Op {
	bearer, err := token(string(op.Key.User))
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	op = workload.Send(verify.WithToken(ctx, bearer), p.d.clients[n.Name()], p.began, op)
	err = op.Err

	p.mu.Lock()
	defer p.mu.Unlock()
	p.ops = append(p.ops, op)
	if err == nil {
		return op
	}
	err = fmt.Errorf("%s at %s: %w", op, n.Name(), err)
	p.troubles = append(p.troubles, err)
	if !expected(err) {
		p.unexpected = append(p.unexpected, err)
	}
	return op
}

// expected reports whether an error may come of load, races and faults alone.
func expected(err error) bool {
	if !connect.IsWireError(err) {
		return true
	}
	switch connect.CodeOf(err) {
	case connect.CodeFailedPrecondition, connect.CodeAlreadyExists, connect.CodeResourceExhausted,
		connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled:
		return true
	default:
		return false
	}
}

// crowd carries out all operations at once, each at the next front door, and
// returns them in the same order.
func (p *people) crowd(ctx context.Context, doors []*cluster.Node, ops []workload.Op) []workload.Op {
	done := make([]workload.Op, len(ops))
	start := make(chan struct{})
	var all sync.WaitGroup
	for i, op := range ops {
		op.Client = i
		all.Go(func() {
			<-start
			done[i] = p.do(ctx, doors[i%len(doors)], op)
		})
	}
	close(start)
	all.Wait()
	return done
}

// history returns what was recorded, and fails the test if anybody was answered
// what nobody should be.
func (p *people) history(t *testing.T) []workload.Op {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	require.NoError(t, errors.Join(p.unexpected...))
	return append([]workload.Op(nil), p.ops...)
}

// byAll is one operation, asked for by every caller of a crowd.
func byAll(op workload.Op) []workload.Op {
	ops := make([]workload.Op, callers)
	for i := range ops {
		ops[i] = op
	}
	return ops
}

// count counts the operations for which something is true.
func count(ops []workload.Op, is func(workload.Op) bool) int {
	n := 0
	for _, op := range ops {
		if is(op) {
			n++
		}
	}
	return n
}

func succeeded(op workload.Op) bool { return op.Outcome == workload.OK }
func changed(op workload.Op) bool   { return op.Outcome == workload.OK && op.Result.Changed }
func unknown(op workload.Op) bool   { return op.Outcome == workload.Unknown }
func refused(op workload.Op) bool   { return op.Outcome == workload.VersionMismatch }
