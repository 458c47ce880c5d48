package suite

import (
	"fmt"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
)

// measured are the figures of one run of a scenario.
type measured struct {
	ok, failed, unknown int64
	notice, heal        time.Duration
	neverNoticed        string // the name of a fault
	neverHealed         bool
	connected, counts   check.Unavailability
	unshown             int64 // reads of counts that asked for nothing special, and failed
	firstFailed         string
	firstUnknown        string
}

// measure looks at everything that clients went through. The scenario began at
// from, everything was healed at healed, and the clients stopped at to.
func measure(beats []check.OpSample, incidents []incident, regions []string, from, healed, to time.Duration) measured {
	var m measured
	for _, i := range incidents {
		took, ok := i.notice(beats)
		if !ok {
			m.neverNoticed = i.name
		}
		m.notice = max(m.notice, took)
	}
	heal, ok := well(beats, healed, regions)
	m.heal, m.neverHealed = heal, !ok
	m.connected, m.counts = gaps(beats, incidents, regions, from, to)
	return m
}

func silenceOf(what string, s check.Unavailability) string {
	return fmt.Sprintf("the silence of client %d in %s, who asks for %s,", s.Client, s.Region, what)
}

// count counts the operations that ended after from by how they ended. Before, the
// clients warmed up.
func (m *measured) count(ops []workload.Op, from time.Duration) {
	for i := range ops {
		switch op := &ops[i]; {
		case op.Return < from:
		case op.Outcome == workload.Unknown:
			if m.unknown++; m.unknown == 1 {
				m.firstUnknown = described(op)
			}
		case op.Outcome == workload.Failed:
			if m.failed++; m.failed == 1 {
				m.firstFailed = described(op)
			}
		default:
			m.ok++
		}
	}
}

// described says what became of an operation, and after how long.
func described(op *workload.Op) string {
	return fmt.Sprintf("a %s of %q by %q that began at %s, %d attempts in %s, the last at %s: %v",
		op.Kind, op.Key.Video, op.Key.User, op.Call.Round(time.Millisecond), op.Attempts,
		(op.Return - op.Call).Round(time.Millisecond), op.Node, op.Err)
}

// never returns what did not come at all, which no limit excuses.
func (m *measured) never() []string {
	var problems []string
	if m.neverNoticed != "" {
		problems = append(problems, fmt.Sprintf("nobody whom %q hit was served again", m.neverNoticed))
	}
	if m.neverHealed {
		problems = append(problems, "clients did not recover after everything was healed")
	}
	return problems
}

// broken returns what of a scenario's limits was passed.
func (m *measured) broken(s Scenario) []string {
	var problems []string
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if s.Wants.NoFailures && m.failed > 0 {
		report("%d operations failed; none may; the first: %s", m.failed, m.firstFailed)
	}
	if s.Wants.NoUnknown && m.unknown > 0 {
		report("%d operations have an unknown outcome; none may; the first: %s", m.unknown, m.firstUnknown)
	}
	if most := s.Wants.MostUnknown; most > 0 && m.unknown > most {
		report("%d operations have an unknown outcome; %d may; the first: %s", m.unknown, most, m.firstUnknown)
	}
	if s.Wants.NoFailures && m.unshown > 0 {
		report("%d reads of counts without a condition were not answered; all must be", m.unshown)
	}
	passed := func(what string, took, limit time.Duration) {
		if limit > 0 && took > limit {
			report("%s took %s, and may take %s", what, took.Round(time.Millisecond), limit)
		}
	}
	passed("to be served again", m.notice, s.Wants.NoticeWithin)
	passed("to heal", m.heal, s.healWithin())
	passed(silenceOf("Sets and Gets", m.connected), m.connected.Duration(), s.Wants.GapWithin)
	passed(silenceOf("counts", m.counts), m.counts.Duration(), s.countsWithin())
	return problems
}

// look counts the reads of counts that ended after from and were answered by nobody,
// though they asked for nothing special.
func (m *measured) look(looks []workload.CountRead, from time.Duration) {
	for i := range looks {
		if l := &looks[i]; l.Return >= from && l.MustSucceed() && !l.Retried && l.Outcome != workload.OK {
			m.unshown++
		}
	}
}
