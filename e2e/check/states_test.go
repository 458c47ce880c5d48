package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
)

// disable and enable are changes of the video of the hand-made histories.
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

func shut(op opBuilder) opBuilder {
	op.Outcome = workload.VideoDisabled
	return op
}

func TestItIsKnownWhenAVideoTakesReactions(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		changes    []workload.StateChange
		shut, open []span
	}{
		"never said": {nil, nil, nil},
		"for good":   {[]workload.StateChange{disable(10, 20)}, []span{{20, forever}}, []span{{everBefore, 10}}},
		"for a time": {[]workload.StateChange{disable(10, 20), enable(30, 40)}, []span{{20, 30}}, []span{{everBefore, 10}, {40, forever}}},
		"again": {
			[]workload.StateChange{disable(10, 20), enable(30, 40), disable(50, 60)},
			[]span{{20, 30}, {60, forever}},
			[]span{{everBefore, 10}, {40, 50}},
		},
		"twice the same":              {[]workload.StateChange{disable(10, 20), disable(25, 27), enable(30, 40)}, []span{{20, 30}}, []span{{everBefore, 10}, {40, forever}}},
		"both at once":                {[]workload.StateChange{disable(10, 20), enable(15, 25)}, nil, []span{{everBefore, 10}}},
		"one at the end of the other": {[]workload.StateChange{disable(10, 20), enable(20, 30)}, nil, []span{{everBefore, 10}}},
		"both in one moment":          {[]workload.StateChange{disable(10, 10), enable(10, 10)}, nil, []span{{everBefore, 10}}},
		"one that failed":             {[]workload.StateChange{disable(10, 20), failedChange(enable(30, 40))}, []span{{20, forever}}, []span{{everBefore, 10}}},
		"one that may be":             {[]workload.StateChange{disable(10, 20), unknownChange(enable(30, 40))}, []span{{20, 30}}, []span{{everBefore, 10}}},
		"one that may yet":            {[]workload.StateChange{unknownChange(enable(5, 8)), disable(10, 20)}, nil, []span{{everBefore, 10}}},
		"it was not yet":              {[]workload.StateChange{unknownChange(disable(10, 20)), enable(30, 40)}, nil, []span{{everBefore, 10}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.shut, shutSpans(test.changes)["cat"])
			require.Equal(t, test.open, openSpans(test.changes)["cat"])
		})
	}
}

func TestSetsThatRespectAVideosStatePass(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	for name, ops := range map[string][]workload.Op{
		"before and after": {
			at(10, 20, set(like).changed(none, 1)), at(130, 140, shut(set(none))), at(220, 230, set(none).changed(like, 2)),
		},
		"in doubt, either": {
			at(95, 112, set(like).changed(none, 1)), at(101, 105, shut(set(dislike))),
			at(195, 205, set(none).changed(like, 2)), at(198, 206, shut(set(none))),
		},
		"read meanwhile": {at(10, 20, set(like).changed(none, 1)), at(130, 140, get(like, 1))},
		"a repeat of what was carried out before": {
			at(10, 20, set(like).under("k").changed(none, 1)), at(130, 140, set(like).under("k").changed(none, 1)),
		},
		"a repeat of what may have been carried out": {
			at(10, 20, set(like).under("k")), at(130, 140, set(like).under("k").changed(none, 1)),
		},
		"an unknown of before": {at(90, 91, set(like)), at(130, 140, get(none, 0)), at(220, 230, get(like, 1))},
		"an unknown of meanwhile, that waited": {
			at(130, 140, set(like)), at(150, 160, get(none, 0)), at(220, 230, get(like, 1)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, Report(VideoStates(ops, changes)))
			require.Empty(t, Report(Linearizable(ops, Options{StateChanges: changes})))
			require.Empty(t, Report(Versions(ops)))
		})
	}
}

func TestSetsThatIgnoreAVideosStateAreFound(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	for name, test := range map[string]struct {
		ops          []workload.Op
		byStates     Rule // empty: no answer shows it
		linearizable bool
	}{
		"taken meanwhile":           {[]workload.Op{at(130, 140, set(like).changed(none, 1))}, AcceptedWhileDisabled, false},
		"a no-op is a Set, too":     {[]workload.Op{at(130, 140, set(none).unchanged(0))}, AcceptedWhileDisabled, false},
		"under a key of meanwhile":  {[]workload.Op{at(120, 121, set(like).under("k")), at(130, 140, set(like).under("k").changed(none, 1))}, AcceptedWhileDisabled, false},
		"refused before":            {[]workload.Op{at(10, 20, shut(set(like)))}, RejectedWhileActive, true},
		"refused afterwards":        {[]workload.Op{at(220, 230, shut(set(like)))}, RejectedWhileActive, true},
		"by another's hand":         {[]workload.Op{at(90, 150, set(like)), at(120, 125, get(none, 0)), at(130, 140, get(like, 1))}, "", false},
		"acknowledged late":         {[]workload.Op{at(90, 150, set(like).changed(none, 1)), at(120, 125, get(none, 0))}, "", false},
		"its condition looked at":   {[]workload.Op{at(130, 140, set(like).expecting(4).refused(none, 0))}, "", false},
		"a repeat that was refused": {[]workload.Op{at(10, 20, set(like).under("k").changed(none, 1)), at(130, 140, shut(set(like).under("k")))}, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var rules []Rule
			for _, v := range VideoStates(test.ops, changes) {
				rules = append(rules, v.Rule)
			}
			if test.byStates == "" {
				require.Empty(t, rules)
			} else {
				require.Equal(t, []Rule{test.byStates}, rules)
			}
			require.Equal(t, test.linearizable, len(Linearizable(test.ops, Options{StateChanges: changes})) == 0)
		})
	}
}

func TestReusedKeysAreHeldAgainstWhatTheyStandFor(t *testing.T) {
	t.Parallel()
	reused := func(op opBuilder) opBuilder {
		op.Outcome = workload.KeyReused
		return op
	}
	for name, test := range map[string]struct {
		ops   []workload.Op
		right bool
	}{
		"for another reaction":   {story(set(like).under("k").changed(none, 3), reused(set(none).under("k")), get(like, 3)), true},
		"for another condition":  {story(set(like).under("k").changed(none, 3), reused(set(like).expecting(3).under("k"))), true},
		"after one that may be":  {story(set(like).under("k"), reused(set(none).under("k")), get(like, 3)), true},
		"then that one was":      {story(set(like).under("k"), reused(set(none).under("k")), get(none, 0)), false},
		"for the same":           {story(set(like).under("k").changed(none, 3), reused(set(like).under("k"))), false},
		"without an earlier one": {story(reused(set(none).under("k"))), false},
		"after a refusal, which is not kept": {
			story(set(like).expecting(7).under("k").refused(none, 0), reused(set(none).under("k"))), false,
		},
		"taken instead": {story(set(like).under("k").changed(none, 3), set(none).under("k").changed(like, 4)), false},
		"taken under another condition": {
			story(set(like).under("k").changed(none, 3), set(like).expecting(0).under("k").changed(none, 3)), false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := Linearizable(test.ops, Options{})
			require.Equal(t, test.right, len(found) == 0, Report(found))
			for _, v := range found {
				require.Equal(t, NotLinearizable, v.Rule)
			}
		})
	}
}

func TestCountsOfAVideoThatTakesNoneStandStill(t *testing.T) {
	t.Parallel()
	changes := []workload.StateChange{disable(100, 110), enable(200, 210)}
	answers := []workload.CountRead{
		shows(5, 0, 90, 112, 113), // as of before
		shows(6, 1, 111, 115, 116), shows(6, 1, 111, 190, 200),
		shows(7, 1, 190, 190, 201), // it may take some again
	}
	require.Empty(t, Report(DisabledVideoCounts(answers, changes)))

	found := DisabledVideoCounts(append(answers, shows(6, 2, 150, 160, 161)), changes)
	require.Len(t, found, 1)
	require.Equal(t, ChangedWhileDisabled, found[0].Rule)
	require.Contains(t, found[0].Detail, "6 likes, 1 dislikes")
	require.Contains(t, found[0].Detail, "until a change at 200ns")
}
