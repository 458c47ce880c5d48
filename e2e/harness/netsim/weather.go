package netsim

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// Impairment is what a fault does to packets. The zero value does nothing.
type Impairment struct {
	// Cut drops every packet. The sender is not told.
	Cut bool
	// Loss is the share of packets that are dropped, from 0 to 1.
	Loss float64
	// Duplicate is the share of packets that arrive twice, from 0 to 1.
	Duplicate float64
	// Delay comes on top of the distance, in each direction that is hit.
	Delay time.Duration
	// Jitter is the bound of a further delay, evenly spread and drawn for each
	// packet by itself: packets overtake each other.
	Jitter time.Duration
}

func (w Impairment) slows() bool { return w.Delay > 0 || w.Jitter > 0 }

func (w Impairment) worst(other Impairment) Impairment {
	return Impairment{
		Cut:       w.Cut || other.Cut,
		Loss:      max(w.Loss, other.Loss),
		Duplicate: max(w.Duplicate, other.Duplicate),
		Delay:     max(w.Delay, other.Delay),
		Jitter:    max(w.Jitter, other.Jitter),
	}
}

// ActiveFault is one fault that is or was on the network. Its methods are safe for
// concurrent use.
type ActiveFault struct {
	weather Impairment
	ways    []Link
	network *Network
	held    atomic.Int64
}

// Heal ends the fault: packets that are sent from now on pass. Those that it
// delayed arrive when they were to. Healing again does nothing.
func (b *ActiveFault) Heal() { b.network.heal(b) }

// Affected returns how many packets the fault has dropped, doubled or delayed so
// far. It is the proof that a fault took hold.
func (b *ActiveFault) Affected() int64 { return b.held.Load() }

func (b *ActiveFault) takes(from, to *host, service Service) bool {
	return slices.ContainsFunc(b.ways, func(w Link) bool { return w.takes(from, to, service) })
}

// forecast is what packets between two hosts for one service meet: the worst
// of what each fault does.
type forecast struct {
	Impairment
	faults []*ActiveFault
}

// fate is what becomes of one packet.
type fate struct {
	copies int // 0: it is lost
	delays [2]time.Duration
}

// meet draws the fate of a packet, and lets those faults know that had a hand
// in it.
func (f *forecast) meet(random *rand.Rand) fate {
	lost, doubled := 1.0, 1.0 // a share that is greater hits the packet
	if f.Loss > 0 {
		lost = random.Float64()
	}
	if f.Duplicate > 0 {
		doubled = random.Float64()
	}
	if f.Cut || f.Loss > lost {
		f.note(func(w Impairment) bool { return w.Cut || w.Loss > lost })
		return fate{}
	}
	f.note(func(w Impairment) bool { return w.Duplicate > doubled || w.slows() })
	out := fate{copies: 1}
	if f.Duplicate > doubled {
		out.copies = 2
	}
	for i := range out.copies {
		out.delays[i] = f.Delay
		if f.Jitter > 0 {
			out.delays[i] += time.Duration(random.Int64N(int64(f.Jitter)))
		}
	}
	return out
}

func (f *forecast) note(had func(Impairment) bool) {
	for _, b := range f.faults {
		if had(b.weather) {
			b.held.Add(1)
		}
	}
}
