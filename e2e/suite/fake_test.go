package suite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
)

// fakeWorld is two regions with a client each, who asks a hundred times a second.
type fakeWorld struct {
	folder  string
	down    atomic.Bool // nobody is served
	usDown  atomic.Bool // nobody of us is served
	verdict Verdict
	sick    error // it never becomes healthy
	closed  bool
}

func (f *fakeWorld) ready(context.Context) error { return f.sick }
func (f *fakeWorld) dir() string                 { return f.folder }

func (f *fakeWorld) close(context.Context) error {
	f.closed = true
	return nil
}

func (f *fakeWorld) admit(s *Stage, _ func(*workload.Config)) error {
	s.clients, s.regions = &fakeClients{world: f, history: workload.NewHistory()}, []string{"eu", "us"}
	return nil
}

func (f *fakeWorld) judge(_ context.Context, s *Stage) (Verdict, error) {
	v := f.verdict
	v.Checked = int64(len(s.clients.History().Ops()))
	return v, nil
}

type fakeClients struct {
	world   *fakeWorld
	history *workload.History
}

// asks is how often a fake client asks.
const asks = 10 * time.Millisecond

func (c *fakeClients) Run(ctx context.Context) error {
	tick := time.NewTicker(asks)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		for i, region := range []string{"eu", "us"} {
			c.history.Add(c.op(i, region))
		}
	}
}

func (c *fakeClients) op(id int, region string) workload.Op {
	op := workload.Op{Kind: workload.Set, Client: id, Region: region, Call: c.history.Now() - asks/2, Return: c.history.Now()}
	if c.world.down.Load() || region == "us" && c.world.usDown.Load() {
		op.Outcome = workload.Failed
	}
	return op
}

func (c *fakeClients) History() *workload.History { return c.history }

func (c *fakeClients) Stats() workload.Stats {
	return workload.Stats{Acknowledged: int64(workload.Summarize(c.history.Ops()).Acknowledged)}
}

// outage is a fault by which nobody is served.
func (f *fakeWorld) outage() Fault {
	return Fault{
		Name:   "outage",
		Inject: func(context.Context) error { f.down.Store(true); return nil },
		Heal:   func(context.Context) error { f.down.Store(false); return nil },
		Proof:  func(context.Context) (string, error) { return "nobody is served", nil },
	}
}

// cutOff is a fault by which nobody of us is served.
func (f *fakeWorld) cutOff() Fault {
	return Fault{
		Name:   "us is cut off",
		Inject: func(context.Context) error { f.usDown.Store(true); return nil },
		Heal:   func(context.Context) error { f.usDown.Store(false); return nil },
		CutOff: []string{"us"},
	}
}

// fakes are the worlds that a runner opens.
type fakes struct {
	opened []*fakeWorld
	// next prepares the next one.
	next func(*fakeWorld)
	fail error
}

func (f *fakes) open(_ context.Context, _ Setting, dir string) (venue, error) {
	if f.fail != nil {
		return nil, f.fail
	}
	w := &fakeWorld{folder: dir}
	if f.next != nil {
		f.next(w)
	}
	f.opened = append(f.opened, w)
	return w, os.MkdirAll(dir, 0o750)
}

func (f *fakes) last() *fakeWorld { return f.opened[len(f.opened)-1] }

// newRunner returns a runner of fake worlds.
func newRunner(t *testing.T) (*Runner, *fakes) {
	t.Helper()
	r, f := New(Config{Seed: 7, Keep: t.TempDir()}), &fakes{}
	r.open = f.open
	return r, f
}

// quiet is a scenario in which nothing happens for a while.
func quiet(name string) Scenario {
	return Scenario{Name: name, Promise: "Nothing happens.", Run: func(ctx context.Context, s *Stage) error { return s.Let(ctx, time.Second) }}
}

// runOne runs one scenario.
func runOne(t *testing.T, r *Runner, s Scenario) Row {
	t.Helper()
	rows, err := r.Run(t.Context(), []Scenario{s})
	require.NoError(t, err)
	require.Len(t, rows, 1)
	return rows[0]
}

// anomaly is a broken promise.
func anomaly() check.Violation {
	return check.Violation{Rule: check.Drift, Subject: "cat", Detail: "3 likes; the rows say 2"}
}

var errBoom = errors.New("boom")

func numbered(name string, n int) []Scenario {
	var some []Scenario
	for i := range n {
		some = append(some, quiet(fmt.Sprintf("%s %d", name, i+1)))
	}
	return some
}
