//go:build unguarded && faults

package sqlstore_test

import (
	"math"
	"testing"

	"likewise/storage/guard"
)

func TestWithoutGuardsOfStandbys(t *testing.T) {
	runNegativeControls(t, map[string]negativeControl{
		"warnings are ignored: an acknowledged write is on no standby":      {[]*bool{&guard.Warnings}, unreplicated},
		"replication waits are cancelled: an unreplicated write is visible": {[]*bool{&guard.Cancel}, unreplicatedRead},
		"no timeline check: a stale primary receives writes":                {[]*bool{&guard.Timeline}, stalePrimaryReturns},
		"no identity: a standby shows likes that the primary has lost":      {[]*bool{&guard.Identity}, standbyAfterDataLoss},
		// With this guard off, the count query takes its snapshot, pauses, and only then computes its as-of time. WAL
		// replay continues during the pause, so the as-of claims writes that the snapshot lacks.
		"no heartbeat: the as-of covers writes that the count lacks": {[]*bool{&guard.Heartbeat}, standbyReadsDuringWrites(math.MaxInt)},
	})
}
