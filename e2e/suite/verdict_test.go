package suite

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
)

func TestCountsHaveToBeShown(t *testing.T) {
	t.Parallel()
	unanswered := workload.CountRead{Return: 2 * time.Second, Outcome: workload.Failed}
	var m measured
	for name, l := range map[string]workload.CountRead{
		"while clients warmed up":   {Outcome: workload.Failed},
		"by another front door":     {Return: unanswered.Return, Outcome: workload.Failed, Retried: true},
		"as young as was asked for": {Return: unanswered.Return, Outcome: workload.Failed, MaxStaleness: time.Second},
		"of a video taken away":     {Return: unanswered.Return, Outcome: workload.Failed, Err: connect.NewError(connect.CodeNotFound, nil)},
		"at once":                   {Return: unanswered.Return, Outcome: workload.OK},
	} {
		m.look([]workload.CountRead{l}, time.Second)
		require.Zero(t, m.unshown, name)
	}
	m.look([]workload.CountRead{unanswered}, time.Second)
	require.Len(t, m.broken(Scenario{Wants: Wants{NoFailures: true}}), 1)
	require.Empty(t, m.broken(Scenario{}))

	silent := measured{counts: check.Unavailability{To: usualCounts + 1}}
	require.Len(t, silent.broken(Scenario{}), 1)
	require.Empty(t, silent.broken(Scenario{Wants: Wants{CountsWithin: -1}}))
}

func TestASoakForgivesLateNotNever(t *testing.T) {
	t.Parallel()
	m := measured{neverHealed: true, neverNoticed: "kill"}
	require.Len(t, m.never(), 2)
	require.Greater(t, (&Stage{crowded: true}).Patience(time.Second), (&Stage{}).Patience(time.Second))
	require.True(t, play{}.stage().crowded, "a soak does not limit")
}
