package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

const (
	none    = storage.None
	like    = storage.Like
	dislike = storage.Dislike
)

func acked(r storage.Reaction, version int64) Op {
	return Op{Kind: Set, Desired: r, Result: Result{Reaction: r, Version: version, Changed: true}}
}

func get(r storage.Reaction, version int64) Op {
	return Op{Kind: Get, Result: Result{Reaction: r, Version: version}}
}

func unknown(r storage.Reaction) Op { return Op{Kind: Set, Desired: r, Outcome: Unknown} }

func failed(r storage.Reaction) Op { return Op{Kind: Set, Desired: r, Outcome: Failed} }

func TestLostWriteCheckReportsFinalStateThatContradictsHistory(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		ops   []Op
		final Op
		lost  int
	}{
		"highest acknowledged version":           {[]Op{acked(dislike, 8), acked(like, 7), acked(like, 7)}, get(dislike, 8), 0},
		"failed Set had no effect":               {[]Op{failed(like)}, get(none, 0), 0},
		"unknown Set had no effect":              {[]Op{acked(like, 7), unknown(none)}, get(like, 7), 0},
		"two unknown Sets took effect":           {[]Op{acked(like, 7), unknown(none), unknown(dislike)}, get(dislike, 9), 0},
		"unknown Set created the row":            {[]Op{unknown(like)}, get(like, 4711), 0},
		"lower version":                          {[]Op{acked(like, 7), acked(none, 8), unknown(like)}, get(like, 7), 1},
		"row is missing":                         {[]Op{acked(like, 7)}, get(none, 0), 1},
		"same version with a different reaction": {[]Op{acked(like, 7)}, get(dislike, 7), 1},
		"failed Set took effect":                 {[]Op{acked(like, 7), failed(none)}, get(none, 8), 1},
		"reaction that no unknown Set desired":   {[]Op{acked(like, 7), unknown(none)}, get(dislike, 8), 1},
		"more new versions than unknown Sets":    {[]Op{acked(like, 7), unknown(none)}, get(none, 9), 1},
		"one version had two reactions":          {[]Op{acked(like, 7), get(dislike, 7), acked(none, 8)}, get(none, 8), 1},
		"state that a Get returned is gone":      {[]Op{acked(like, 7), unknown(none), get(none, 8)}, get(like, 7), 1},
		"final read is of a different key":       {[]Op{failed(like)}, Op{Key: Key{User: "bob"}}, 1},
	} {
		require.Len(t, Lost(test.ops, []Op{test.final}), test.lost, name)
	}
}

func TestSummarizeDoesNotCountOneChangeTwice(t *testing.T) {
	t.Parallel()
	unchanged := acked(like, 7)
	unchanged.Result.Changed = false
	got := Summarize([]Op{acked(like, 7), acked(like, 7), unchanged, acked(none, 8), failed(like), unknown(like), get(none, 8)})
	require.Equal(t, Summary{Acknowledged: 4, Changed: 2, Unchanged: 2, Failed: 1, Unknown: 1}, got)
}
