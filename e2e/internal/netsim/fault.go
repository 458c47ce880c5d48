package netsim

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// Impairment describes how a fault changes packets. The zero value changes nothing.
type Impairment struct {
	// Cut drops every packet. The sender gets no error.
	Cut bool
	// Loss is the probability, from 0 to 1, that a packet is dropped.
	Loss float64
	// Duplicate is the probability, from 0 to 1, that a packet arrives twice.
	Duplicate float64
	// Delay is added to the normal latency of each packet.
	Delay time.Duration
	// Jitter adds a random delay between 0 and Jitter to each packet, which reorders packets.
	Jitter time.Duration
}

// ActiveFault is a network fault that [Network.Impair] has started. It is safe for concurrent use.
type ActiveFault struct {
	impairment Impairment
	links      []Link
	router     *router
	affected   atomic.Int64
}

// Impair applies an impairment to the packets of the given links, until the caller heals the fault.
// If several faults match a packet, the highest loss, duplication, delay and jitter apply.
func (n *Network) Impair(impairment Impairment, links ...Link) *ActiveFault {
	f := &ActiveFault{impairment: impairment, links: slices.Clone(links), router: n.router}

	n.router.mu.Lock()
	defer n.router.mu.Unlock()
	n.router.faults = append(n.router.faults, f)
	return f
}

// Heal ends the fault. Packets that are already delayed keep their arrival time. Heal is idempotent.
func (f *ActiveFault) Heal() {
	f.router.mu.Lock()
	defer f.router.mu.Unlock()
	f.router.faults = slices.DeleteFunc(f.router.faults, func(other *ActiveFault) bool { return other == f })
}

// Affected returns how many packets the fault has dropped, duplicated or delayed. Tests use the
// number to prove that the fault took effect.
func (f *ActiveFault) Affected() int64 { return f.affected.Load() }

func (f *ActiveFault) matches(from, to *host, service Service) bool {
	return slices.ContainsFunc(f.links, func(l Link) bool { return l.matches(from, to, service) })
}

// applyFaults decides whether the faults drop, duplicate or delay one packet. The result has one extra delay for each
// time that the packet must be delivered. It is empty for a dropped packet, and has two elements for a duplicated
// packet.
func applyFaults(faults []*ActiveFault, random *rand.Rand) []time.Duration {
	if len(faults) == 0 {
		return []time.Duration{0}
	}

	// Draw once per packet, not once per fault, so that two faults with 10% loss each drop 10% of the packets, not 19%.
	lossDraw := random.Float64()
	duplicateDraw := random.Float64()

	dropped := false
	for _, f := range faults {
		if f.impairment.Cut || f.impairment.Loss > lossDraw {
			f.affected.Add(1)
			dropped = true
		}
	}
	if dropped {
		return nil
	}

	var combined Impairment
	for _, f := range faults {
		i := f.impairment
		if i.Duplicate > duplicateDraw || i.Delay > 0 || i.Jitter > 0 {
			f.affected.Add(1)
		}
		combined.Duplicate = max(combined.Duplicate, i.Duplicate)
		combined.Delay = max(combined.Delay, i.Delay)
		combined.Jitter = max(combined.Jitter, i.Jitter)
	}

	delay := func() time.Duration {
		return combined.Delay + time.Duration(random.Float64()*float64(combined.Jitter))
	}
	if combined.Duplicate > duplicateDraw {
		return []time.Duration{delay(), delay()}
	}
	return []time.Duration{delay()}
}
