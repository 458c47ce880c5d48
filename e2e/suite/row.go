package suite

import (
	"fmt"
	"slices"
	"time"

	"likewise/e2e/check"
)

// Row is what became of one run of a scenario.
type Row struct { //nolint:recvcheck // it is filled in, and printed as a value
	Scenario, Promise string
	// Seed is the scenario's own; it follows from the run's (SeedOf).
	Seed uint64

	// OK, Failed and Unknown count the Sets and Gets of clients by how they ended,
	// those before the clients were warm left out.
	// Refusals that are no fault are among OK.
	OK, Failed, Unknown int64
	// Checked counts the Sets and Gets that were judged, the strong reads of every
	// key at the end included. Answers counts the answers to reads of counts that
	// were; one that names a hundred videos counts a hundred times.
	Checked, Answers int64
	// Anomalies is how many promises were broken. Drift is the sum of the distances
	// between what is shown and stored and what the rows say.
	Anomalies, Drift int64

	// Notice, Heal, Gap and CountsGap are what the package's documentation
	// defines. Zero: there was nothing to measure.
	Notice, Heal, Gap, CountsGap time.Duration
	// Took is how long the whole of it took, preparations and judging included.
	Took time.Duration

	// Proofs says by what one saw that the faults took hold.
	Proofs []string
	// Violations are the broken promises.
	Violations []check.Violation
	// Problems says, in one line each, why the scenario did not succeed. None: it
	// did.
	Problems []string
	// Kept is the folder of its history and logs, if they were kept.
	Kept string

	// unsound says that its world may not be what it should be any more: more went
	// wrong than that a limit was passed.
	unsound bool
}

// Right reports whether the scenario succeeded.
func (r Row) Right() bool { return len(r.Problems) == 0 }

// measured fills in what was measured.
func (r *Row) measured(m measured, proofs []string) {
	r.OK, r.Failed, r.Unknown = m.ok, m.failed, m.unknown
	r.Notice, r.Heal = m.notice, m.heal
	r.Gap, r.CountsGap = m.connected.Duration(), m.counts.Duration()
	r.Proofs, r.unsound = proofs, m.neverHealed
}

// judged fills in what a judge found. In a negative control that has to be
// something.
func (r *Row) judged(v Verdict, control bool) {
	r.Checked, r.Answers, r.Drift = v.Checked, v.Answers, v.Drift
	r.Violations, r.Anomalies = v.Violations, int64(len(v.Violations))
	switch {
	case control && !slices.ContainsFunc(v.Violations, isLoss):
		r.Problems = append(r.Problems, "what was acknowledged was lost, and nobody noticed: this checks nothing")
	case !control && r.Anomalies > 0:
		r.unsound = true
		r.Problems = append(r.Problems, fmt.Sprintf("%d promises were broken; the first: %s", r.Anomalies, firstOf(v.Violations)))
	}
}

// isLoss reports whether a broken promise is that of what was acknowledged.
func isLoss(v check.Violation) bool {
	return v.Rule == check.NotLinearizable || v.Rule == check.VersionDecreased
}
