package runner

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/stored"
	"likewise/e2e/harness/testcluster"
	"likewise/storage"
)

// verify waits until the database has finished all in-flight writes. It then checks the history of operations, the
// counts and the change log.
func (s *ScenarioContext) verify() testcluster.Result {
	ctx := s.T.Context()
	url := s.Config.DatabaseURL
	require.NoError(s.T, stored.Settle(ctx, url))

	snapshot, err := stored.SnapshotSince(ctx, url, s.changeLog.next, s.Prefix)
	require.NoError(s.T, err)
	videos, logViolations := s.changeLog.verify(snapshot, s.Prefix)

	var restarted []string
	for _, n := range s.Nodes() {
		if n.Pid() != s.initialPids[n.Name()] {
			restarted = append(restarted, n.Name())
		}
	}

	result := s.Check(s.T, s.history, testcluster.CheckOptions{
		Ops:             s.extraOps,
		Videos:          videos,
		RestartedNodes:  restarted,
		TombstonesSwept: true,
		DatabaseSettled: true,
		RestoredAt:      s.restoredAt,
		RestoreBegan:    s.restoreBegan,
	})
	result.Violations = append(result.Violations, logViolations...)
	return result
}

// checkViolations fails the test if there is a violation.
// With expectLostWrites, it instead fails the test unless a violation shows a lost write.
func (s *ScenarioContext) checkViolations(violations []check.Violation, expectLostWrites bool) {
	showsLostWrite := func(v check.Violation) bool { return v.Rule == check.NotLinearizable }

	switch {
	case expectLostWrites && !slices.ContainsFunc(violations, showsLostWrite):
		s.T.Errorf("the checkers detected no lost write")
	case !expectLostWrites && len(violations) > 0:
		s.T.Errorf("the cluster violated its invariants:\n%s", check.Report(violations))
	}
}

// changeLogVerifier checks the change log of a cluster that several scenarios share. After each scenario, it checks
// only the entries added since the previous scenario. Each scenario has its own videos, so replaying these entries
// must reproduce all stored rows and counts of the scenario's videos.
type changeLogVerifier struct {
	next     map[storage.Slot]int64 // the first offset of the next part, by slot
	verified []string               // the video prefixes of earlier scenarios
}

// verify checks the change log entries that were written during one scenario. The parameter prefix begins the names of
// that scenario's videos. The entries must have consecutive offsets, and must not change a video of an earlier
// scenario. Replaying the entries must reproduce the stored rows and counts of this scenario's videos. verify returns
// the scenario's changed videos and the violations.
func (v *changeLogVerifier) verify(part check.Snapshot, prefix string) (videos []storage.VideoID, violations []check.Violation) {
	violations = check.Gaps(part, v.next)

	own := part
	own.Changes = nil
	for _, change := range part.Changes {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(string(change.Key.Video), prefix) }
		switch {
		case hasPrefix(prefix):
			own.Changes = append(own.Changes, change)
			videos = append(videos, change.Key.Video)
		case slices.ContainsFunc(v.verified, hasPrefix):
			violations = append(violations, check.Violation{
				Rule: check.BadChange, Subject: change.Key.String(),
				Detail: fmt.Sprintf("slot %d, offset %d: the change was committed after its scenario had been verified", change.Slot, change.Offset),
			})
		}
	}

	v.next = part.Heads
	v.verified = append(v.verified, prefix)
	return videos, append(violations, check.Replay(own)...)
}

// checkTotals holds the totals of the checkers: the operations and count reads checked, the violations found, and the
// drift. Drift is how far the counts in the database and at the nodes differ from a recount.
type checkTotals struct {
	ops, countReads, violations int
	drift                       int64
}

func totalsOf(r testcluster.Result) checkTotals {
	return checkTotals{r.Ops, r.CountReads, len(r.Violations), r.Drift}
}

func (c checkTotals) plus(other checkTotals) checkTotals {
	return checkTotals{c.ops + other.ops, c.countReads + other.countReads, c.violations + other.violations, c.drift + other.drift}
}

func (c checkTotals) String() string {
	return fmt.Sprintf("checked %d operations and %d count reads; %d violations, drift %d", c.ops, c.countReads, c.violations, c.drift)
}

// saveHistoryOnFailure writes the history of a failed scenario into the folder of the cluster's logs.
func (s *ScenarioContext) saveHistoryOnFailure() {
	if !s.T.Failed() || s.history == nil {
		return
	}

	ops := slices.Concat(s.history.Ops(), s.extraOps)
	slices.SortStableFunc(ops, func(a, b workload.Op) int { return cmp.Compare(a.Call, b.Call) })

	var opLines, readLines bytes.Buffer
	for _, op := range ops {
		fmt.Fprintln(&opLines, describe(op))
	}
	for _, read := range s.history.CountReads() {
		fmt.Fprintf(&readLines, "%s, called at %s: %s; %s, source %s, error %v\n",
			read.Video, read.Call, read, read.Outcome, read.Source, read.Err)
	}

	assert.NoError(s.T, os.WriteFile(filepath.Join(s.dir, "operations.txt"), opLines.Bytes(), 0o600))
	assert.NoError(s.T, os.WriteFile(filepath.Join(s.dir, "count-reads.txt"), readLines.Bytes(), 0o600))
}
