package pgproxy

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Outcome is the result of the COMMIT that triggered a fault.
type Outcome int

const (
	// Unknown means that the COMMIT has no result yet, or that the server disconnected without a reply.
	Unknown Outcome = iota
	// Committed means that the server acknowledged the COMMIT.
	Committed
	// NotCommitted means that the COMMIT never reached the server, or that the server rolled back.
	NotCommitted
)

func (o Outcome) String() string {
	return [...]string{Unknown: "unknown", Committed: "committed", NotCommitted: "not committed"}[o]
}

// ArmedFault controls and observes a fault after [Proxy.Arm]. It is safe for concurrent use.
type ArmedFault struct {
	fault     Fault
	remaining int // guarded by Proxy.mu; matching events until the fault triggers

	triggered, healed, done chan struct{}
	triggerOnce, healOnce   sync.Once
	outcome                 Outcome // written before done is closed
}

// Arm registers a fault, which takes effect when the event f.When occurs.
// If several faults wait for the same event, the oldest fault takes effect.
func (p *Proxy) Arm(f Fault) *ArmedFault {
	a := &ArmedFault{
		fault:     f,
		remaining: max(f.Nth, 1),
		triggered: make(chan struct{}),
		healed:    make(chan struct{}),
		done:      make(chan struct{}),
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if f.When != Immediately {
		p.waiting = append(p.waiting, a)
		return a
	}

	p.linkFaults = append(p.linkFaults, a)
	if f.Link == BlackHoled {
		a.markTriggered()
	}
	return a
}

// Triggered returns a channel that is closed when the fault has taken effect. [Delay] takes effect
// at the first delayed message, and [Refuse] at the first refused connection.
func (a *ArmedFault) Triggered() <-chan struct{} { return a.triggered }

// Heal ends the fault, and the proxy delivers the data that the fault has held. A fault that has
// not triggered yet is disarmed. Heal is idempotent.
func (a *ArmedFault) Heal() { a.healOnce.Do(func() { close(a.healed) }) }

// Done returns a channel that is closed when [ArmedFault.Outcome] is final. For a fault that does not act on a COMMIT,
// such as [Delay], the channel is never closed.
func (a *ArmedFault) Done() <-chan struct{} { return a.done }

// Outcome returns the result of the COMMIT that triggered the fault, or Unknown until Done is closed.
func (a *ArmedFault) Outcome() Outcome {
	if !isClosed(a.done) {
		return Unknown
	}
	return a.outcome
}

func (a *ArmedFault) markTriggered() {
	a.triggerOnce.Do(func() {
		close(a.triggered)
		if a.fault.After > 0 {
			time.AfterFunc(a.fault.After, a.Heal)
		}
	})
}

func (a *ArmedFault) setOutcome(o Outcome) {
	a.outcome = o
	close(a.done)
}

func (a *ArmedFault) isHealed() bool { return isClosed(a.healed) }

// awaitHeal blocks until the fault heals or timeout fires. It returns an error if ctx ends first.
func (a *ArmedFault) awaitHeal(ctx context.Context, timeout <-chan time.Time) error {
	select {
	case <-a.healed:
	case <-timeout:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// trigger records that an event, such as a COMMIT, has occurred in a session. It returns the armed fault that the event
// activates, or nil. The parameter application is the session's application_name.
func (p *Proxy) trigger(event Trigger, application string) *ArmedFault {
	p.mu.Lock()
	defer p.mu.Unlock()

	var activated *ArmedFault
	for _, a := range p.waiting {
		if a.isHealed() || a.fault.When != event || !a.fault.appliesTo(application) {
			continue
		}

		a.remaining--
		if a.remaining <= 0 && activated == nil {
			activated = a
		}
	}

	p.waiting = slices.DeleteFunc(p.waiting, func(a *ArmedFault) bool { return a == activated || a.isHealed() })
	if activated != nil && activated.fault.Link != healthy {
		p.linkFaults = append(p.linkFaults, activated)
	}
	return activated
}

// activeLinkFaults returns the faults that currently affect all connections.
func (p *Proxy) activeLinkFaults() []*ArmedFault {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.linkFaults = slices.DeleteFunc(p.linkFaults, (*ArmedFault).isHealed)
	return slices.Clone(p.linkFaults)
}

// awaitLink blocks for as long as [BlackHole] and [Delay] faults hold up traffic. Call it before forwarding data. It
// returns an error if ctx ends.
func (p *Proxy) awaitLink(ctx context.Context) error {
	for _, a := range p.activeLinkFaults() {
		switch a.fault.Link {
		case BlackHoled:
			_ = a.awaitHeal(ctx, nil) // ctx is checked below
		case delayed:
			a.markTriggered()
			_ = a.awaitHeal(ctx, time.After(a.fault.delay))
		}
	}
	return ctx.Err()
}

// refuseConnection reports whether a fault refuses new connections, and marks that fault as triggered.
func (p *Proxy) refuseConnection() bool {
	var refused bool
	for _, a := range p.activeLinkFaults() {
		if a.fault.Link == refusing {
			a.markTriggered()
			refused = true
		}
	}
	return refused
}
