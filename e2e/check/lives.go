package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// lives is what is known for sure of the reactions to one video.
type lives struct {
	// sent is, for each user and reaction, when the first Set of it was called.
	sent map[storage.Reaction][]time.Duration
	// people is when each user first asked to be counted. Who takes a reaction back may
	// be counted elsewhere afterwards, and be seen in both places for a moment: so a user
	// who has asked for all three stands here twice.
	people []time.Duration
	// sure are the stretches in which a user's reaction is known.
	sure []life
	// byUser finds them, in order.
	byUser map[storage.UserID][]life
}

// life is a stretch in which a reaction is known to be there: it was acknowledged
// at the beginning, or before, and nothing that could change it is called before
// the end.
type life struct {
	span
	reaction storage.Reaction
	// told is when the Set was answered that led to it, which may be before others were.
	told time.Duration
	// could are the reactions that the user had asked for by then.
	could [3]bool
}

// livesOf finds out what is known of each video.
func livesOf(ops []workload.Op) map[storage.VideoID]*lives {
	all := map[storage.VideoID]*lives{}
	keys, parts := byKey(ops)
	for _, key := range keys {
		l := all[key.Video]
		if l == nil {
			l = &lives{sent: map[storage.Reaction][]time.Duration{}, byUser: map[storage.UserID][]life{}}
			all[key.Video] = l
		}
		l.add(key.User, slices.DeleteFunc(collapsed(parts[key]), func(op workload.Op) bool { return !mayChange(op) }))
	}
	for _, l := range all {
		for _, times := range l.sent {
			slices.Sort(times)
		}
		slices.Sort(l.people)
	}
	return all
}

// mayChange reports whether the operation may have changed its reaction.
func mayChange(op workload.Op) bool {
	return op.Kind == workload.Set && (op.Outcome == workload.Unknown || op.Outcome == workload.OK && op.Result.Changed)
}

// add takes what may have changed one user's reaction, in the order of the calls.
func (l *lives) add(user storage.UserID, changes []workload.Op) {
	var could [3]bool
	var newest workload.Op
	returned := everBefore // by when all that was called has been answered
	for i, op := range changes {
		if !could[op.Desired] {
			could[op.Desired] = true
			l.sent[op.Desired] = append(l.sent[op.Desired], op.Call)
			first := op.Desired != storage.None && (!could[storage.Like] || !could[storage.Dislike])
			if first || could == [3]bool{true, true, true} {
				l.people = append(l.people, op.Call)
			}
		}
		if op.Outcome == workload.Unknown {
			returned = forever
			continue
		}
		returned = max(returned, op.Return)
		if op.Result.Version > newest.Result.Version {
			newest = op
		}
		end := forever
		if i+1 < len(changes) {
			end = changes[i+1].Call
		}
		if returned < end {
			known := life{span{returned, end}, newest.Result.Reaction, newest.Return, could}
			l.sure = append(l.sure, known)
			l.byUser[user] = append(l.byUser[user], known)
		}
	}
}

// begun returns when each user first asked for a reaction, in order.
func (l *lives) begun(r storage.Reaction) []time.Duration {
	if l == nil {
		return nil
	}
	return l.sent[r]
}

// covered returns, for each answer, how many users are known to have a reaction
// from before its as-of until it came, and how many to have none such although
// they had asked for it. The answers come in the order of their as-ofs.
func (l *lives) covered(r storage.Reaction, answers []workload.CountRead) (have, haveNot []int) {
	var with, without []span
	if l != nil {
		for _, known := range l.sure {
			if known.reaction == r {
				with = append(with, known.span)
			} else if known.could[r] {
				without = append(without, known.span)
			}
		}
	}
	return coverage(with, answers), coverage(without, answers)
}

// coverage counts, for each answer, the spans that begin before its as-of and
// do not end before it came.
func coverage(spans []span, answers []workload.CountRead) []int {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	ends := newTimeline(spans)
	counts := make([]int, len(answers))
	next := 0
	for i, a := range answers {
		for next < len(spans) && spans[next].from < a.AsOf {
			ends.add(spans[next].to)
			next++
		}
		counts[i] = next - ends.countBefore(a.Return)
	}
	return counts
}

// only reports whether what a Set led to is known to hold until an answer came,
// and is not among what coverage counts.
func (l *lives) only(set workload.AckedWrite, r storage.Reaction, a workload.CountRead) bool {
	if l == nil || set.Reaction != r || set.Key.Video != a.Video {
		return false
	}
	for _, known := range l.byUser[set.Key.User] {
		if known.from == set.Return {
			return known.told == set.Return && known.reaction == r && known.to >= a.Return && known.from >= a.AsOf
		}
	}
	return false
}

// timeline counts times that were added, of those that it was made for. It is a
// Fenwick tree over their order.
type timeline struct {
	times []time.Duration
	tree  []int
}

func newTimeline(spans []span) *timeline {
	ends := map[time.Duration]bool{}
	for _, s := range spans {
		ends[s.to] = true
	}
	times := slices.Sorted(maps.Keys(ends))
	return &timeline{times: times, tree: make([]int, len(times)+1)}
}

func (t *timeline) add(at time.Duration) {
	i, _ := slices.BinarySearch(t.times, at)
	for i++; i < len(t.tree); i += i & -i {
		t.tree[i]++
	}
}

// countBefore returns how many were added that come before another.
func (t *timeline) countBefore(at time.Duration) int {
	i, _ := slices.BinarySearch(t.times, at)
	n := 0
	for ; i > 0; i -= i & -i {
		n += t.tree[i]
	}
	return n
}
