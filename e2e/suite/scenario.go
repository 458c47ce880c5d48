package suite

import (
	"context"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/world"
)

// Scenario is one way in which things break, and what must hold nevertheless.
type Scenario struct {
	// Name is short, such as "kill of a home node". The seed of what chance decides
	// in it is made from the run's seed and this name.
	Name string
	// Promise says in one sentence what must hold.
	Promise string
	// Setting is the world that it needs. Zero: the one that most share.
	Setting Setting
	// Spoils says that its world is of no use afterwards, and must be closed.
	Spoils bool
	// Traffic changes what clients do. Nil: as they do in most.
	Traffic func(*workload.Config)
	// Run injects faults by Stage.Fault, and returns when it has seen enough of
	// them. It need not heal them. Its error fails the scenario.
	Run func(ctx context.Context, s *Stage) error
	// Limit bounds Run. Zero: two minutes.
	Limit time.Duration
	// Wants are limits beyond those that every scenario has.
	Wants Wants
	// Control says that it is a negative control: a guard is off, and it succeeds
	// only if the judge finds a broken promise.
	Control bool
}

// Setting is the kind of world that scenarios need. One world serves all
// scenarios of a run whose settings have the same name, one after the other.
type Setting struct {
	Name string
	// Change changes the usual configuration. Nil: not at all.
	Change func(*world.Config)
}

// Wants are limits of one scenario. A limit of zero is none.
type Wants struct {
	// NoFailures and NoUnknown: no operation may end so.
	NoFailures, NoUnknown bool
	// MostUnknown bounds the operations that have an unknown outcome. Zero: it does
	// not.
	MostUnknown int64
	// CountsWithin bounds for how long a client may be shown no counts, in whatever
	// region. Zero: 8 s. Negative: where nobody is left to show any, it does not.
	CountsWithin time.Duration
	// NoticeWithin, HealWithin and GapWithin bound what the package's
	// documentation defines. HealWithin is 30 s where it is zero.
	NoticeWithin, HealWithin, GapWithin time.Duration
}

const (
	usualLimit = 2 * time.Minute
	usualHeal  = 30 * time.Second
	// usualCounts is two attempts of a client at front doors that say nothing, and a
	// third.
	usualCounts = 8 * time.Second
)

func (s Scenario) limit() time.Duration {
	if s.Limit > 0 {
		return s.Limit
	}
	return usualLimit
}

// countsWithin is zero for no limit.
func (s Scenario) countsWithin() time.Duration {
	switch {
	case s.Wants.CountsWithin < 0:
		return 0
	case s.Wants.CountsWithin > 0:
		return s.Wants.CountsWithin
	default:
		return usualCounts
	}
}

func (s Scenario) healWithin() time.Duration {
	if s.Wants.HealWithin > 0 {
		return s.Wants.HealWithin
	}
	return usualHeal
}
