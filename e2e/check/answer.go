package check

import (
	"cmp"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// CountReads checks answers against the Sets of their videos, of which ops holds all
// that were ever sent: every one acknowledged before an answer's as-of is in,
// and so is the one whose token was sent along, whose call the as-of is later
// than; none is that was not called before the answer came; and no as-of is later
// than the answer. Nobody is counted as both a like and a dislike.
//
// A Set that was undone or changed since is known to be out in the same way. What
// happens at the same time, or has an unknown outcome, may be in or not.
func CountReads(ops []workload.Op, answers []workload.CountRead) []Violation {
	var found worst
	byVideo := map[storage.VideoID][]workload.CountRead{}
	for _, a := range successful(answers) {
		byVideo[a.Video] = append(byVideo[a.Video], a)
		if a.AsOf > a.Return {
			found.add(FutureAsOf, a, int64(a.AsOf-a.Return), "%s", a)
		}
		if a.TokenOf != nil && a.AsOf <= a.TokenOf.Call {
			found.add(TokenIgnored, a, int64(a.TokenOf.Call-a.AsOf), "%s; its token is of a Set that was called at %s", a, a.TokenOf.Call)
		}
	}
	lives := livesOf(ops)
	for video, of := range byVideo {
		slices.SortStableFunc(of, func(a, b workload.CountRead) int { return cmp.Compare(a.AsOf, b.AsOf) })
		for _, what := range []counted{{storage.Like, "likes"}, {storage.Dislike, "dislikes"}} {
			what.judge(lives[video], of, &found)
		}
		if l := lives[video]; l != nil {
			judgeBoth(l, of, &found)
		}
	}
	return found.violations()
}

// successful returns the reads that returned counts.
func successful(reads []workload.CountRead) []workload.CountRead {
	return slices.DeleteFunc(slices.Clone(reads), func(r workload.CountRead) bool { return r.Outcome != workload.OK })
}

// counted is one of the two numbers of an answer.
type counted struct {
	reaction storage.Reaction
	name     string
}

func (c counted) of(t storage.Tally) int64 {
	if c.reaction == storage.Like {
		return t.Likes
	}
	return t.Dislikes
}

// judge compares a number of answers, which come in the order of their as-ofs,
// with the numbers that are possible.
func (c counted) judge(l *lives, answers []workload.CountRead, found *worst) {
	sure, gone := l.covered(c.reaction, answers)
	begun := l.begun(c.reaction)
	for i, a := range answers {
		shown, least := c.of(a.Shown), int64(sure[i])
		sent := int64(before(begun, a.Return))
		most := sent - int64(gone[i])
		rule, with := MissingWrite, ""
		if own := promised(a); own != nil && l.only(*own, c.reaction, a) {
			least++
			with = ", the Set of its token or of its reply among them"
			if shown == least-1 {
				rule = TokenIgnored
			}
		}
		switch {
		case shown < 0:
			found.add(NegativeCount, a, -shown, "%s", a)
		case shown < least:
			found.add(rule, a, least-shown, "%s; at least %d %s were there by then and stayed%s", a, least, c.name, with)
		case shown > sent:
			found.add(PhantomWrite, a, shown-sent, "%s; only %d %s had been sent", a, sent, c.name)
		case shown > most:
			found.add(MissingWrite, a, shown-most, "%s; at most %d %s were left by then", a, most, c.name)
		}
	}
}

// judgeBoth finds answers that count more reactions than there were people, though each
// number is possible: somebody is in both.
func judgeBoth(l *lives, answers []workload.CountRead, found *worst) {
	likes, dislikes := l.begun(storage.Like), l.begun(storage.Dislike)
	for _, a := range answers {
		if a.Shown.Likes > int64(before(likes, a.Return)) || a.Shown.Dislikes > int64(before(dislikes, a.Return)) {
			continue
		}
		if shown, most := a.Shown.Likes+a.Shown.Dislikes, int64(before(l.people, a.Return)); shown > most {
			found.add(CountedTwice, a, shown-most, "%s; only %d people had reacted", a, most)
		}
	}
}

// promised is a Set that the answer must include, though it need not have been
// acknowledged before its as-of.
func promised(a workload.CountRead) *workload.AckedWrite {
	if a.Includes != nil {
		return a.Includes
	}
	return a.TokenOf
}

// before returns how many of some times, which are in order, come before another.
func before(times []time.Duration, t time.Duration) int {
	n, _ := slices.BinarySearch(times, t)
	return n
}

// MaxStaleness checks that no answer was older, when its caller asked, than the age that
// the caller gave. Nodes know the database's clock by what it said last, so they
// may err by as much as slack.
func MaxStaleness(answers []workload.CountRead, slack time.Duration) []Violation {
	var found worst
	for _, a := range successful(answers) {
		if age := a.Call - a.AsOf; a.MaxStaleness > 0 && age > a.MaxStaleness+slack {
			found.add(TooStale, a, int64(age-a.MaxStaleness), "%s; that was %s before it was asked for, and could be %s", a, age, a.MaxStaleness)
		}
	}
	return found.violations()
}

// MonotonicAsOf checks that no door gives an earlier as-of after a later one. Nodes
// promise so for as long as they live and keep a video in their cache: give each
// life of a node a name of its own, and leave out what is more than a cache holds.
func MonotonicAsOf(answers []workload.CountRead) []Violation {
	type memory struct {
		door  string
		video storage.VideoID
	}
	parts := map[memory][]workload.CountRead{}
	for _, a := range successful(answers) {
		m := memory{a.Node, a.Video}
		parts[m] = append(parts[m], a)
	}
	var found worst
	for _, called := range parts {
		slices.SortStableFunc(called, func(a, b workload.CountRead) int { return cmp.Compare(a.Call, b.Call) })
		returned := slices.Clone(called)
		slices.SortStableFunc(returned, func(a, b workload.CountRead) int { return cmp.Compare(a.Return, b.Return) })
		latest := workload.CountRead{AsOf: everBefore}
		for _, a := range called {
			for len(returned) > 0 && returned[0].Return < a.Call {
				if returned[0].AsOf > latest.AsOf {
					latest = returned[0]
				}
				returned = returned[1:]
			}
			if a.AsOf < latest.AsOf {
				found.add(AsOfDecreased, a, int64(latest.AsOf-a.AsOf), "%s; it had shown client %d counts as of %s before", a, latest.Client, latest.AsOf)
			}
		}
	}
	return found.violations()
}
