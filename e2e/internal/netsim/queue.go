package netsim

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"sync"
	"time"
)

// delayQueue holds packets until they are due. Packets with the same due time keep their order.
type delayQueue struct {
	newHead chan struct{} // wakes run when the earliest due time changes

	mu      sync.Mutex
	packets []*delayedPacket // guarded by mu; sorted by due time
}

type delayedPacket struct {
	due  time.Time
	to   *port
	data []byte
}

func newDelayQueue() *delayQueue { return &delayQueue{newHead: make(chan struct{}, 1)} }

// add queues a copy of packet.
func (q *delayQueue) add(due time.Time, to *port, packet []byte) {
	p := &delayedPacket{due: due, to: to, data: bytes.Clone(packet)}

	q.mu.Lock()
	defer q.mu.Unlock()

	i := sort.Search(len(q.packets), func(i int) bool { return q.packets[i].due.After(due) })
	q.packets = slices.Insert(q.packets, i, p)

	if i == 0 {
		select {
		case q.newHead <- struct{}{}:
		default:
		}
	}
}

// run delivers each packet when it is due, until ctx ends or a write to a TUN device fails.
func (q *delayQueue) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		p, wait := q.pop()
		if p != nil {
			if err := p.to.send(p.data); err != nil {
				return err
			}
			continue
		}

		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-q.newHead:
		case <-ctx.Done():
			return nil
		}
	}
}

// pop removes and returns the first packet if that packet is due. Otherwise pop returns how long to wait.
func (q *delayQueue) pop() (*delayedPacket, time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.packets) == 0 {
		return nil, time.Hour // add ends the wait early
	}

	p := q.packets[0]
	if wait := time.Until(p.due); wait > 0 {
		return nil, wait
	}

	q.packets[0] = nil
	q.packets = q.packets[1:]
	return p, 0
}
