package check

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// site is a service that is right by construction: a log of commits, and answers
// from a beginning of it. Its numbers come from a source that may be rapid's.
type site struct {
	draw    func(least, most int) time.Duration
	ops     []workload.Op
	commits []commit
	answers []workload.CountRead
}

// commit is a Set that took effect.
type commit struct {
	at time.Duration
	op int
}

// lie is what may be wrong with a site. Its zero value is the truth.
type lie struct {
	asOf    time.Duration // is later than it should be by so much
	forgets bool          // now and then the last commit but one is not in
	future  bool          // the as-of is later than the answer
	tokens  bool          // are not looked at
	ages    bool          // are not looked at
	own     bool          // counts beside a Set are said to include it, and do not
	ghosts  bool          // count what nobody sent
}

func newSite(draw func(least, most int) time.Duration, ops, answers int, l lie) *site {
	s := &site{draw: draw}
	for range ops {
		s.send(ops)
	}
	slices.SortFunc(s.ops, func(a, b workload.Op) int { return cmp.Compare(a.Call, b.Call) })
	s.commit()
	for range answers {
		s.answer(ops, l)
	}
	return s
}

func (s *site) pick(n int) int { return int(s.draw(0, n-1)) }

// send calls a Set, which may overlap with others of its user.
func (s *site) send(ops int) {
	call := s.draw(0, 20*ops)
	op := workload.Op{
		Key: workload.Key{
			Video: []storage.VideoID{"cat", "dog"}[s.pick(2)],
			User:  []storage.UserID{"alice", "bob", "carol", "dave", "eve", "frank"}[s.pick(6)],
		},
		Desired: storage.Reaction(s.pick(3)), Call: call, Return: call + s.draw(2, 40),
	}
	op.Outcome = []workload.Outcome{workload.OK, workload.OK, workload.OK, workload.OK, workload.OK, workload.OK, workload.Unknown, workload.Failed}[s.pick(8)]
	s.ops = append(s.ops, op)
}

// commit carries the Sets out, each in the middle of its call; half of those of
// unknown outcome never, or late.
func (s *site) commit() {
	for i, op := range s.ops {
		at := (op.Call + op.Return) / 2
		if op.Outcome == workload.Unknown {
			at += s.draw(0, 200)
		}
		if op.Outcome == workload.OK || op.Outcome == workload.Unknown && s.pick(2) == 0 {
			s.commits = append(s.commits, commit{at, i})
		}
	}
	slices.SortFunc(s.commits, func(a, b commit) int { return cmp.Compare(a.at, b.at) })
	states := map[workload.Key]workload.Result{}
	for i, c := range s.commits {
		op := &s.ops[c.op]
		was := states[op.Key]
		now := workload.Result{Previous: was.Reaction, Reaction: op.Desired, Version: was.Version, Changed: was.Reaction != op.Desired}
		if now.Changed {
			now.Version = int64(i + 1)
		}
		states[op.Key] = now
		if op.Outcome == workload.OK {
			op.Result = now
		}
	}
}

// shown is what a video's counts were at some moment, without one commit.
func (s *site) shown(video storage.VideoID, at time.Duration, without int) storage.Tally {
	states := map[workload.Key]storage.Reaction{}
	for i, c := range s.commits {
		if c.at <= at && i != without && s.ops[c.op].Key.Video == video {
			states[s.ops[c.op].Key] = s.ops[c.op].Desired
		}
	}
	var t storage.Tally
	for _, r := range states {
		t = plus(t, r, 1)
	}
	return t
}

// answer asks for counts, or is told them beside a Set. What is shown may be
// newer than its as-of.
func (s *site) answer(ops int, l lie) {
	a := workload.CountRead{Video: []storage.VideoID{"cat", "dog"}[s.pick(2)], Node: "eu-1", Call: s.draw(0, 22*ops)}
	snapshot := a.Call - s.draw(0, 100)
	switch acknowledged := s.acknowledged(a); s.pick(4) {
	case 0:
		if a.MaxStaleness = s.draw(1, 50); !l.ages {
			snapshot = max(snapshot, a.Call-a.MaxStaleness)
		}
	case 1:
		if len(acknowledged) > 0 {
			a.TokenOf = acknowledged[s.pick(len(acknowledged))]
			if !l.tokens {
				snapshot = max(snapshot, a.TokenOf.Return+1)
			}
		}
	case 2:
		if len(acknowledged) > 0 {
			a.Includes = acknowledged[s.pick(len(acknowledged))]
			a.Video, a.Call = a.Includes.Key.Video, a.Includes.Call
			snapshot = (a.Includes.Call+a.Includes.Return)/2 - s.draw(0, 100)
		}
	}
	s.tell(a, snapshot, l)
}

// tell answers from a snapshot, or from what has become of it since.
func (s *site) tell(a workload.CountRead, snapshot time.Duration, l lie) {
	a.Return = max(a.Call, snapshot) + s.draw(1, 40)
	a.AsOf = snapshot
	at := snapshot + s.draw(0, int(a.Return-snapshot))
	if a.Includes != nil {
		a.Return = a.Includes.Return
		at = (a.Includes.Call + a.Includes.Return) / 2
	}
	without := -1
	switch {
	case l.asOf > 0:
		a.AsOf = min(a.AsOf+l.asOf, a.Return)
		at = snapshot
	case l.future:
		a.AsOf = a.Return + 1
	case l.forgets:
		without = s.pick(len(s.commits))
	case l.own && a.Includes != nil:
		at = a.Includes.Call - 1
		a.AsOf = min(a.AsOf, at)
	}
	a.Shown = s.shown(a.Video, at, without)
	if l.ghosts {
		a.Shown.Dislikes += 3
	}
	s.answers = append(s.answers, a)
}

// acknowledged are the Sets that had been by the time somebody asks.
func (s *site) acknowledged(a workload.CountRead) []*workload.AckedWrite {
	var receipts []*workload.AckedWrite
	for _, op := range s.ops {
		if op.Outcome == workload.OK && op.Return < a.Call {
			receipts = append(receipts, &workload.AckedWrite{Key: op.Key, Reaction: op.Result.Reaction, Call: op.Call, Return: op.Return})
		}
	}
	return receipts
}

func TestAnswersThatAreRightByConstructionPass(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		draw := func(least, most int) time.Duration { return time.Duration(rapid.IntRange(least, most).Draw(t, "n")) }
		s := newSite(draw, rapid.IntRange(1, 12).Draw(t, "ops"), 8, lie{})
		require.Empty(t, Report(CountReads(s.ops, s.answers)))
		require.Empty(t, Report(MaxStaleness(s.answers, 0)))
	})
}

// The negative controls of the test above.
func TestEachLieIsFound(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		lie
		want Rule
	}{
		"an as-of that is later than the snapshot": {lie{asOf: 15}, MissingWrite},
		"a count that lacks a commit":              {lie{forgets: true}, MissingWrite},
		"an as-of after the answer":                {lie{future: true}, FutureAsOf},
		"a token that is not looked at":            {lie{tokens: true}, TokenIgnored},
		"an age that is not looked at":             {lie{ages: true}, TooStale},
		"counts without one's own Set":             {lie{own: true}, TokenIgnored},
		"a count of what nobody sent":              {lie{ghosts: true}, PhantomWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(1, 2))
			draw := func(least, most int) time.Duration { return time.Duration(least + rng.IntN(most-least+1)) }
			s := newSite(draw, 100, 400, test.lie)
			var rules []Rule
			for _, v := range append(CountReads(s.ops, s.answers), MaxStaleness(s.answers, 0)...) {
				rules = append(rules, v.Rule)
			}
			require.Contains(t, rules, test.want)
		})
	}
}

// acked is an acknowledged Set that changed something.
func acked(user storage.UserID, r storage.Reaction, version int64, call, ret time.Duration) workload.Op {
	return workload.Op{
		Key: workload.Key{Video: "cat", User: user}, Desired: r, Call: call, Return: ret,
		Result: workload.Result{Reaction: r, Version: version, Changed: true},
	}
}

func shows(likes, dislikes int64, asOf, called, returned time.Duration) workload.CountRead {
	return workload.CountRead{
		Video: "cat", Node: "us-1", Shown: storage.Tally{Likes: likes, Dislikes: dislikes}, AsOf: asOf,
		Call: called, Return: returned,
	}
}

func TestAnswersAreHeldAgainstWhatIsKnown(t *testing.T) {
	t.Parallel()
	lost := acked("carol", like, 0, 65, 70)
	lost.Outcome = workload.Unknown
	ops := []workload.Op{
		acked("alice", like, 1, 10, 20), acked("alice", none, 2, 50, 60),
		acked("bob", dislike, 7, 10, 30), acked("bob", like, 8, 20, 40), // at once
		lost,
	}
	token := func(a workload.CountRead, of workload.Op) workload.CountRead {
		a.TokenOf = &workload.AckedWrite{Key: of.Key, Reaction: of.Desired, Call: of.Call, Return: of.Return}
		return a
	}
	own := func(a workload.CountRead, of workload.Op) workload.CountRead {
		a.Includes = &workload.AckedWrite{Key: of.Key, Reaction: of.Desired, Call: of.Call, Return: of.Return}
		return a
	}
	for name, test := range map[string]struct {
		answer workload.CountRead
		want   Rule // empty: right
	}{
		"before anything":                             {shows(0, 0, 5, 5, 8), ""},
		"newer than it says":                          {shows(1, 1, 5, 5, 22), ""},
		"a like by then":                              {shows(1, 0, 21, 21, 25), ""},
		"without a like by then":                      {shows(0, 0, 21, 21, 25), MissingWrite},
		"acknowledged at the as-of, not before":       {shows(0, 0, 20, 21, 25), ""},
		"two at once, by the higher version":          {shows(2, 0, 41, 41, 45), ""},
		"two at once, by the lower version":           {shows(1, 1, 41, 41, 45), MissingWrite},
		"while it is undone, either":                  {shows(1, 0, 41, 45, 55), ""},
		"undone, and still in":                        {shows(2, 0, 61, 61, 61), MissingWrite},
		"an unknown that happened":                    {shows(2, 0, 90, 90, 95), ""},
		"an unknown that did not happen":              {shows(1, 0, 90, 90, 95), ""},
		"more than there can be":                      {shows(3, 0, 90, 90, 95), MissingWrite},
		"more than were sent":                         {shows(4, 0, 90, 90, 95), PhantomWrite},
		"a dislike that nobody gave":                  {shows(1, 2, 90, 90, 95), PhantomWrite},
		"fewer than none":                             {shows(-1, 0, 5, 5, 8), NegativeCount},
		"as of a time to come":                        {shows(0, 0, 9, 5, 8), FutureAsOf},
		"with the token of a like":                    {token(shows(1, 0, 15, 25, 26), ops[0]), ""},
		"with the token of a like that is not in":     {token(shows(0, 0, 15, 25, 26), ops[0]), TokenIgnored},
		"as of before its token":                      {token(shows(1, 0, 9, 25, 26), ops[0]), TokenIgnored},
		"its own like, which nobody waits for":        {own(shows(1, 0, 15, 10, 20), ops[0]), ""},
		"without its own like":                        {own(shows(0, 0, 15, 10, 20), ops[0]), TokenIgnored},
		"of another video, of which nothing is known": {workload.CountRead{Video: "dog", Shown: storage.Tally{Likes: 1}}, PhantomWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want []Rule
			if test.want != "" {
				want = []Rule{test.want}
			}
			var got []Rule
			for _, v := range CountReads(ops, []workload.CountRead{test.answer}) {
				got = append(got, v.Rule)
			}
			require.Equal(t, want, got)
		})
	}
}

func TestTheWorstOfManyWrongAnswersIsReported(t *testing.T) {
	t.Parallel()
	ops := []workload.Op{acked("alice", like, 1, 10, 20), acked("bob", like, 1, 10, 20)}
	found := CountReads(ops, []workload.CountRead{shows(1, 0, 30, 30, 31), shows(0, 0, 40, 40, 41), shows(1, 0, 50, 50, 51)})
	require.Equal(t, `missing write: cat: us-1 returned 0 likes, 0 dislikes as of 40ns to client 0 at 41ns; `+
		`at least 2 likes were there by then and stayed; and 2 more like it`, Report(found))
}

func TestAnAsOfThatFallsIsFound(t *testing.T) {
	t.Parallel()
	require.Empty(t, MonotonicAsOf([]workload.CountRead{shows(0, 0, 10, 10, 20), shows(0, 0, 10, 30, 40), shows(0, 0, 30, 50, 60)}))
	require.Empty(t, MonotonicAsOf([]workload.CountRead{shows(0, 0, 10, 10, 20), shows(0, 0, 9, 20, 40)}), "at once")
	other := shows(0, 0, 9, 30, 40)
	other.Node = "us-2"
	require.Empty(t, MonotonicAsOf([]workload.CountRead{shows(0, 0, 10, 10, 20), other}), "another node")
	found := MonotonicAsOf([]workload.CountRead{shows(0, 0, 10, 10, 20), shows(0, 0, 9, 21, 40)})
	require.Len(t, found, 1)
	require.Equal(t, AsOfDecreased, found[0].Rule)
}

// A Set whose reply came last need not have been the last: the counts beside it may
// hold a later one that undid it.
func TestASetThatWasUndoneBeforeItsReplyNeedNotBeShown(t *testing.T) {
	t.Parallel()
	first := acked("erin", dislike, 1, 10, 40)
	answer := shows(0, 0, 5, 10, 40)
	answer.Includes = &workload.AckedWrite{Key: first.Key, Reaction: first.Desired, Call: first.Call, Return: first.Return}
	require.Empty(t, CountReads([]workload.Op{first, acked("erin", none, 2, 12, 30), acked("erin", dislike, 3, 14, 35)}, []workload.CountRead{answer}))
	require.NotEmpty(t, CountReads([]workload.Op{first}, []workload.CountRead{answer}))
}

func TestNobodyCountsAsALikeAndADislike(t *testing.T) {
	t.Parallel()
	likes, turns := acked("u", like, 1, 1, 2), acked("u", dislike, 2, 10, 20)
	unknown := likes
	unknown.Outcome, unknown.Result = workload.Unknown, workload.Result{}
	for name, test := range map[string]struct {
		ops    []workload.Op
		answer workload.CountRead
		found  bool
	}{
		"while it turns":            {[]workload.Op{likes, turns}, shows(1, 1, 11, 12, 18), true},
		"long after an unknown":     {[]workload.Op{unknown, turns}, shows(1, 1, 5000, 5001, 5002), true},
		"one of them":               {[]workload.Op{likes, turns}, shows(0, 1, 11, 12, 18), false},
		"of two people":             {[]workload.Op{likes, acked("v", dislike, 1, 10, 20)}, shows(1, 1, 11, 12, 18), false},
		"counted elsewhere by then": {[]workload.Op{likes, acked("u", none, 2, 3, 4), acked("u", dislike, 3, 10, 20)}, shows(1, 1, 2, 12, 18), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := CountReads(test.ops, []workload.CountRead{test.answer})
			require.Equal(t, test.found, len(found) > 0, Report(found))
			if test.found {
				require.Equal(t, CountedTwice, found[len(found)-1].Rule)
			}
		})
	}
}
