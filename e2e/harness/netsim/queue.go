package netsim

import (
	"bytes"
	"container/heap"
	"context"
	"sync"
	"time"
)

// queue holds packets until they are due. Those due at one time leave in the
// order in which they came.
type queue struct {
	mu      sync.Mutex
	flights flights // guarded by mu
	count   uint64  // of all there were; guarded by mu
	sooner  chan struct{}
}

// flight is a packet on its way.
type flight struct {
	due    time.Time
	number uint64
	to     *port
	packet []byte
}

func newQueue() *queue { return &queue{sooner: make(chan struct{}, 1)} }

// put copies packet.
func (q *queue) put(due time.Time, to *port, packet []byte) {
	f := &flight{due: due, to: to, packet: bytes.Clone(packet)}
	q.mu.Lock()
	q.count++
	f.number = q.count
	heap.Push(&q.flights, f)
	first := q.flights.all[0] == f
	q.mu.Unlock()
	if !first {
		return // run will wake up for an earlier one
	}
	select {
	case q.sooner <- struct{}{}:
	default:
	}
}

// run delivers until ctx ends or a port fails. What is not due then is
// dropped.
func (q *queue) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var landed []*flight
	for {
		var wait time.Duration
		landed, wait = q.take(landed[:0], time.Now())
		for _, f := range landed {
			if err := f.to.send(f.packet); err != nil {
				return err
			}
		}
		if len(landed) > 0 {
			continue // it took time
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-q.sooner:
		case <-ctx.Done():
			return nil
		}
	}
}

// idle is how long to wait for nothing; put wakes run.
const idle = time.Hour

// take appends what is due at now, and says how long it is to the next.
func (q *queue) take(landed []*flight, now time.Time) ([]*flight, time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.flights.Len() > 0 {
		if wait := q.flights.all[0].due.Sub(now); wait > 0 {
			return landed, wait
		}
		landed = append(landed, heap.Pop(&q.flights).(*flight)) //nolint:forcetypeassert // Push takes nothing else
	}
	return landed, idle
}

// flights are the heap that container/heap keeps: the first is due next.
type flights struct{ all []*flight }

func (f *flights) Len() int { return len(f.all) }

func (f *flights) Less(i, j int) bool {
	a, b := f.all[i], f.all[j]
	if a.due.Equal(b.due) {
		return a.number < b.number
	}
	return a.due.Before(b.due)
}

func (f *flights) Swap(i, j int) { f.all[i], f.all[j] = f.all[j], f.all[i] }

func (f *flights) Push(x any) {
	f.all = append(f.all, x.(*flight)) //nolint:forcetypeassert // put gives nothing else
}

func (f *flights) Pop() any {
	last := len(f.all) - 1
	x := f.all[last]
	f.all[last] = nil
	f.all = f.all[:last]
	return x
}
