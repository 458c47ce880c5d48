package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
)

// disable returns an acknowledged call that disables the video "cat".
func disable(called, returned time.Duration) workload.StateChange {
	return workload.StateChange{Video: "cat", Call: called, Return: returned}
}

func enable(called, returned time.Duration) workload.StateChange {
	c := disable(called, returned)
	c.Active = true
	return c
}

func unknownChange(c workload.StateChange) workload.StateChange {
	c.Outcome = workload.Unknown
	return c
}

func failedChange(c workload.StateChange) workload.StateChange {
	c.Outcome = workload.Failed
	return c
}

func rejectedAsDisabled(op opBuilder) opBuilder {
	op.Outcome = workload.VideoDisabled
	return op
}

func TestVideoStateCheckerFindsPeriodsWhenVideoIsCertainlyActiveOrDisabled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		changes          []workload.StateChange
		disabled, active []interval
	}{
		"no state change":           {nil, nil, nil},
		"disabled permanently":      {[]workload.StateChange{disable(10, 20)}, []interval{{20, maxTime}}, []interval{{minTime, 10}}},
		"disabled and then enabled": {[]workload.StateChange{disable(10, 20), enable(30, 40)}, []interval{{20, 30}}, []interval{{minTime, 10}, {40, maxTime}}},
		"disabled a second time": {
			[]workload.StateChange{disable(10, 20), enable(30, 40), disable(50, 60)},
			[]interval{{20, 30}, {60, maxTime}},
			[]interval{{minTime, 10}, {40, 50}},
		},
		"disable repeated while disabled":                  {[]workload.StateChange{disable(10, 20), disable(25, 27), enable(30, 40)}, []interval{{20, 30}}, []interval{{minTime, 10}, {40, maxTime}}},
		"disable and enable overlap":                       {[]workload.StateChange{disable(10, 20), enable(15, 25)}, nil, []interval{{minTime, 10}}},
		"enable is called when disable returns":            {[]workload.StateChange{disable(10, 20), enable(20, 30)}, nil, []interval{{minTime, 10}}},
		"disable and enable at the same instant":           {[]workload.StateChange{disable(10, 10), enable(10, 10)}, nil, []interval{{minTime, 10}}},
		"enable failed":                                    {[]workload.StateChange{disable(10, 20), failedChange(enable(30, 40))}, []interval{{20, maxTime}}, []interval{{minTime, 10}}},
		"enable has an unknown outcome":                    {[]workload.StateChange{disable(10, 20), unknownChange(enable(30, 40))}, []interval{{20, 30}}, []interval{{minTime, 10}}},
		"earlier unknown enable may take effect later":     {[]workload.StateChange{unknownChange(enable(5, 8)), disable(10, 20)}, nil, []interval{{minTime, 10}}},
		"unknown disable may take effect after the enable": {[]workload.StateChange{unknownChange(disable(10, 20)), enable(30, 40)}, nil, []interval{{minTime, 10}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.disabled, disabledIntervals(test.changes)["cat"])
			require.Equal(t, test.active, activeIntervals(test.changes)["cat"])
		})
	}
}

func TestVideoStateCheckerAcceptsCorrectHistories(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	for name, ops := range map[string][]workload.Op{
		"Sets are accepted only before and after the disabled interval": {
			at(10, 20, set(like).changed(none, 1)), at(130, 140, rejectedAsDisabled(set(none))), at(220, 230, set(none).changed(like, 2)),
		},
		"Sets that overlap a state change may have either outcome": {
			at(95, 112, set(like).changed(none, 1)), at(101, 105, rejectedAsDisabled(set(dislike))),
			at(195, 205, set(none).changed(like, 2)), at(198, 206, rejectedAsDisabled(set(none))),
		},
		"Get succeeds while disabled": {at(10, 20, set(like).changed(none, 1)), at(130, 140, get(like, 1))},
		"retry of an acknowledged Set succeeds while disabled": {
			at(10, 20, set(like).withKey("k").changed(none, 1)), at(130, 140, set(like).withKey("k").changed(none, 1)),
		},
		"retry of an unknown Set succeeds while disabled": {
			at(10, 20, set(like).withKey("k")), at(130, 140, set(like).withKey("k").changed(none, 1)),
		},
		"unknown Set from before takes effect after the enable": {at(90, 91, set(like)), at(130, 140, get(none, 0)), at(220, 230, get(like, 1))},
		"unknown Set sent while disabled takes effect after the enable": {
			at(130, 140, set(like)), at(150, 160, get(none, 0)), at(220, 230, get(like, 1)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, Report(VideoStates(ops, changes)))
			require.Empty(t, Report(checkLinearizable(ops, Options{StateChanges: changes})))
		})
	}
}

func TestVideoStateCheckerDetectsWronglyAcceptedOrRejectedWrites(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	for name, test := range map[string]struct {
		ops          []workload.Op
		wantRule     Rule // empty if only Linearizable can detect the anomaly
		linearizable bool
	}{
		"Set accepted while disabled":                                     {[]workload.Op{at(130, 140, set(like).changed(none, 1))}, AcceptedWhileDisabled, false},
		"no-op accepted while disabled":                                   {[]workload.Op{at(130, 140, set(none).unchanged(0))}, AcceptedWhileDisabled, false},
		"retry accepted although the first attempt came while disabled":   {[]workload.Op{at(120, 121, set(like).withKey("k")), at(130, 140, set(like).withKey("k").changed(none, 1))}, AcceptedWhileDisabled, false},
		"Set rejected before the disable":                                 {[]workload.Op{at(10, 20, rejectedAsDisabled(set(like)))}, RejectedWhileActive, true},
		"Set rejected after the enable":                                   {[]workload.Op{at(220, 230, rejectedAsDisabled(set(like)))}, RejectedWhileActive, true},
		"Gets reveal that an unknown Set took effect while disabled":      {[]workload.Op{at(90, 150, set(like)), at(120, 125, get(none, 0)), at(130, 140, get(like, 1))}, "", false},
		"Get reveals that an acknowledged Set took effect while disabled": {[]workload.Op{at(90, 150, set(like).changed(none, 1)), at(120, 125, get(none, 0))}, "", false},
		"version mismatch returned while disabled":                        {[]workload.Op{at(130, 140, set(like).expecting(4).mismatched(none, 0))}, "", false},
		"retry of an acknowledged Set rejected while disabled":            {[]workload.Op{at(10, 20, set(like).withKey("k").changed(none, 1)), at(130, 140, rejectedAsDisabled(set(like).withKey("k")))}, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rules := rulesOf(VideoStates(test.ops, changes))
			if test.wantRule == "" {
				require.Empty(t, rules)
			} else {
				require.Equal(t, []Rule{test.wantRule}, rules)
			}
			require.Equal(t, test.linearizable, len(checkLinearizable(test.ops, Options{StateChanges: changes})) == 0)
		})
	}
}

func TestLinearizableChecksIdempotencyKeyReuse(t *testing.T) {
	t.Parallel()
	reused := func(op opBuilder) opBuilder {
		op.Outcome = workload.KeyReused
		return op
	}
	for name, test := range map[string]struct {
		ops          []workload.Op
		linearizable bool
	}{
		"rejected for a different reaction":                {sequential(set(like).withKey("k").changed(none, 3), reused(set(none).withKey("k")), get(like, 3)), true},
		"rejected for a different expected version":        {sequential(set(like).withKey("k").changed(none, 3), reused(set(like).expecting(3).withKey("k"))), true},
		"rejected after an unknown Set that took effect":   {sequential(set(like).withKey("k"), reused(set(none).withKey("k")), get(like, 3)), true},
		"rejected after an unknown Set that had no effect": {sequential(set(like).withKey("k"), reused(set(none).withKey("k")), get(none, 0)), false},
		"rejected for an identical request":                {sequential(set(like).withKey("k").changed(none, 3), reused(set(like).withKey("k"))), false},
		"rejected although the key is new":                 {sequential(reused(set(none).withKey("k"))), false},
		"rejected although the first Set stored no result": {
			sequential(set(like).expecting(7).withKey("k").mismatched(none, 0), reused(set(none).withKey("k"))), false,
		},
		"accepted for a different reaction": {sequential(set(like).withKey("k").changed(none, 3), set(none).withKey("k").changed(like, 4)), false},
		"accepted for a different expected version": {
			sequential(set(like).withKey("k").changed(none, 3), set(like).expecting(0).withKey("k").changed(none, 3)), false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			violations := checkLinearizable(test.ops, Options{})
			require.Equal(t, test.linearizable, len(violations) == 0, Report(violations))
			for _, v := range violations {
				require.Equal(t, NotLinearizable, v.Rule)
			}
		})
	}
}

func TestDisabledVideoCheckerDetectsCountsThatChangeWhileVideoIsDisabled(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	reads := []workload.CountRead{
		countRead(5, 0, 90, 112, 113), // the as-of is before the video was disabled
		countRead(6, 1, 111, 115, 116), countRead(6, 1, 111, 190, 200),
		countRead(7, 1, 190, 190, 201), // the read returned after the call to enable began
	}
	require.Empty(t, Report(DisabledVideoCounts(reads, changes)))

	violations := DisabledVideoCounts(append(reads, countRead(6, 2, 150, 160, 161)), changes)
	require.Len(t, violations, 1)
	require.Equal(t, ChangedWhileDisabled, violations[0].Rule)
	require.Contains(t, violations[0].Detail, "6 likes, 1 dislikes")
	require.Contains(t, violations[0].Detail, "disabled from 110ns to 200ns")
}
