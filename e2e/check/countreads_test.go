package check

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// fakeService simulates a correct Likewise, and generates a history of Sets and count reads.
// The field draw supplies the random numbers.
type fakeService struct {
	draw    func(low, high int) time.Duration
	ops     []workload.Op
	commits []commit
	reads   []workload.CountRead
}

// commit is a Set that took effect. op is the Set's index in fakeService.ops.
type commit struct {
	at time.Duration
	op int
}

func newFakeService(draw func(low, high int) time.Duration, ops, reads int) *fakeService {
	s := &fakeService{draw: draw}
	for range ops {
		s.addSet(ops)
	}
	slices.SortFunc(s.ops, func(x, y workload.Op) int { return cmp.Compare(x.Call, y.Call) })
	s.commit()
	for range reads {
		s.addRead(ops)
	}
	return s
}

func (s *fakeService) pick(n int) int { return int(s.draw(0, n-1)) }

// addSet adds a random Set, which may overlap other Sets of the same user.
func (s *fakeService) addSet(ops int) {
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

// commit applies each acknowledged Set halfway between its call and its return.
// A Set with an unknown outcome is applied later or never, with equal probability.
func (s *fakeService) commit() {
	for i, op := range s.ops {
		at := (op.Call + op.Return) / 2
		if op.Outcome == workload.Unknown {
			at += s.draw(0, 200)
		}
		if op.Outcome == workload.OK || op.Outcome == workload.Unknown && s.pick(2) == 0 {
			s.commits = append(s.commits, commit{at, i})
		}
	}
	slices.SortFunc(s.commits, func(x, y commit) int { return cmp.Compare(x.at, y.at) })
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

// countsAt returns a video's counts at a given time.
func (s *fakeService) countsAt(video storage.VideoID, at time.Duration) storage.Tally {
	states := map[workload.Key]storage.Reaction{}
	for _, c := range s.commits {
		if c.at <= at && s.ops[c.op].Key.Video == video {
			states[s.ops[c.op].Key] = s.ops[c.op].Desired
		}
	}
	var t storage.Tally
	for _, r := range states {
		t = addReactions(t, r, 1)
	}
	return t
}

// addRead adds a count read of a random kind: a read without options, a read with a maximum staleness, a read with a
// consistency token, or the counts that come with a Set's reply.
func (s *fakeService) addRead(ops int) {
	read := workload.CountRead{Video: []storage.VideoID{"cat", "dog"}[s.pick(2)], Node: "eu-1", Call: s.draw(0, 22*ops)}
	snapshot := read.Call - s.draw(0, 100)
	switch acknowledged := s.acknowledged(read); s.pick(4) {
	case 0:
		read.MaxStaleness = s.draw(1, 50)
		snapshot = max(snapshot, read.Call-read.MaxStaleness)
	case 1:
		if len(acknowledged) > 0 {
			read.TokenOf = acknowledged[s.pick(len(acknowledged))]
			snapshot = max(snapshot, read.TokenOf.Return+1)
		}
	case 2:
		if len(acknowledged) > 0 {
			read.Includes = acknowledged[s.pick(len(acknowledged))]
			read.Video, read.Call = read.Includes.Key.Video, read.Includes.Call
			snapshot = (read.Includes.Call+read.Includes.Return)/2 - s.draw(0, 100)
		}
	}
	s.respond(read, snapshot)
}

// respond completes and records a count read, whose as-of becomes snapshot.
// The counts include all commits up to that time, and possibly later commits.
func (s *fakeService) respond(read workload.CountRead, snapshot time.Duration) {
	read.Return = max(read.Call, snapshot) + s.draw(1, 40)
	read.AsOf = snapshot
	at := snapshot + s.draw(0, int(read.Return-snapshot))
	if read.Includes != nil {
		read.Return = read.Includes.Return
		at = (read.Includes.Call + read.Includes.Return) / 2
	}

	read.Shown = s.countsAt(read.Video, at)
	s.reads = append(s.reads, read)
}

// acknowledged returns the Sets that were acknowledged before the read's call.
func (s *fakeService) acknowledged(read workload.CountRead) []*workload.AckedWrite {
	var writes []*workload.AckedWrite
	for _, op := range s.ops {
		if op.Outcome == workload.OK && op.Return < read.Call {
			writes = append(writes, writeOf(op))
		}
	}
	return writes
}

func writeOf(set workload.Op) *workload.AckedWrite {
	return &workload.AckedWrite{Key: set.Key, Reaction: set.Desired, Call: set.Call, Return: set.Return}
}

func TestCountCheckerAcceptsCorrectService(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		draw := func(low, high int) time.Duration { return time.Duration(rapid.IntRange(low, high).Draw(t, "n")) }
		s := newFakeService(draw, rapid.IntRange(1, 12).Draw(t, "ops"), 8)
		require.Empty(t, Report(CountReads(s.ops, s.reads)))
		require.Empty(t, Report(MaxStaleness(s.reads, 0)))
	})
}

func TestMaxStalenessDetectsOldCounts(t *testing.T) {
	t.Parallel()
	read := countRead(0, 0, 10, 30, 31)
	read.MaxStaleness = 15

	require.Equal(t, []Rule{TooStale}, rulesOf(MaxStaleness([]workload.CountRead{read}, 4)))
	require.Empty(t, MaxStaleness([]workload.CountRead{read}, 5))
}

// ackedSet returns an acknowledged Set that changed the user's reaction to the video "cat".
func ackedSet(user storage.UserID, r storage.Reaction, version int64, call, ret time.Duration) workload.Op {
	return workload.Op{
		Key: workload.Key{Video: "cat", User: user}, Desired: r, Call: call, Return: ret,
		Result: workload.Result{Reaction: r, Version: version, Changed: true},
	}
}

func countRead(likes, dislikes int64, asOf, called, returned time.Duration) workload.CountRead {
	return workload.CountRead{
		Video: "cat", Node: "us-1", Shown: storage.Tally{Likes: likes, Dislikes: dislikes}, AsOf: asOf,
		Call: called, Return: returned,
	}
}

func TestCountCheckerAcceptsOnlyCountsThatHistoryAllows(t *testing.T) {
	t.Parallel()
	unknownLike := ackedSet("carol", like, 0, 65, 70)
	unknownLike.Outcome = workload.Unknown
	ops := []workload.Op{
		ackedSet("alice", like, 1, 10, 20), ackedSet("alice", none, 2, 50, 60),
		ackedSet("bob", dislike, 7, 10, 30), ackedSet("bob", like, 8, 20, 40), // concurrent
		unknownLike,
	}
	withToken := func(read workload.CountRead, write workload.Op) workload.CountRead {
		read.TokenOf = writeOf(write)
		return read
	}
	inReplyTo := func(read workload.CountRead, write workload.Op) workload.CountRead {
		read.Includes = writeOf(write)
		return read
	}
	for name, test := range map[string]struct {
		read workload.CountRead
		want Rule // empty if the read is valid
	}{
		"read before the first Set":                        {countRead(0, 0, 5, 5, 8), ""},
		"counts are newer than the as-of":                  {countRead(1, 1, 5, 5, 22), ""},
		"includes a like acknowledged before the as-of":    {countRead(1, 0, 21, 21, 25), ""},
		"omits a like acknowledged before the as-of":       {countRead(0, 0, 21, 21, 25), MissingWrite},
		"omits a like acknowledged exactly at the as-of":   {countRead(0, 0, 20, 21, 25), ""},
		"counts the higher version of two concurrent Sets": {countRead(2, 0, 41, 41, 45), ""},
		"counts the lower version of two concurrent Sets":  {countRead(1, 1, 41, 41, 45), MissingWrite},
		"omits a like whose removal is in flight":          {countRead(1, 0, 41, 45, 55), ""},
		"includes a removed like":                          {countRead(2, 0, 61, 61, 61), MissingWrite},
		"includes a like with an unknown outcome":          {countRead(2, 0, 90, 90, 95), ""},
		"omits a like with an unknown outcome":             {countRead(1, 0, 90, 90, 95), ""},
		"more likes than remain after a removal":           {countRead(3, 0, 90, 90, 95), MissingWrite},
		"more likes than were sent":                        {countRead(4, 0, 90, 90, 95), PhantomWrite},
		"more dislikes than were sent":                     {countRead(1, 2, 90, 90, 95), PhantomWrite},
		"negative count":                                   {countRead(-1, 0, 5, 5, 8), NegativeCount},
		"as-of is after the read's return":                 {countRead(0, 0, 9, 5, 8), FutureAsOf},
		"includes the token's like":                        {withToken(countRead(1, 0, 15, 25, 26), ops[0]), ""},
		"omits the token's like":                           {withToken(countRead(0, 0, 15, 25, 26), ops[0]), TokenIgnored},
		"as-of is before the call of the token's Set":      {withToken(countRead(1, 0, 9, 25, 26), ops[0]), TokenIgnored},
		"reply to a like includes that like":               {inReplyTo(countRead(1, 0, 15, 10, 20), ops[0]), ""},
		"reply to a like omits that like":                  {inReplyTo(countRead(0, 0, 15, 10, 20), ops[0]), TokenIgnored},
		"like on a video without Sets":                     {workload.CountRead{Video: "dog", Shown: storage.Tally{Likes: 1}}, PhantomWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want []Rule
			if test.want != "" {
				want = []Rule{test.want}
			}
			got := rulesOf(CountReads(ops, []workload.CountRead{test.read}))
			require.Equal(t, want, got)
		})
	}
}

func TestCountCheckerReportsOnlyTheWorstOfSeveralWrongCounts(t *testing.T) {
	t.Parallel()
	ops := []workload.Op{ackedSet("alice", like, 1, 10, 20), ackedSet("bob", like, 1, 10, 20)}
	violations := CountReads(ops, []workload.CountRead{countRead(1, 0, 30, 30, 31), countRead(0, 0, 40, 40, 41), countRead(1, 0, 50, 50, 51)})
	require.Equal(t, `missing write: cat: us-1 returned 0 likes, 0 dislikes as of 40ns to client 0 at 41ns; `+
		`want at least 2 likes (largest error of 3 reads)`, Report(violations))
}

func TestAsOfCheckerDetectsTimestampGoingBackwards(t *testing.T) {
	t.Parallel()
	require.Empty(t, MonotonicAsOf([]workload.CountRead{countRead(0, 0, 10, 10, 20), countRead(0, 0, 10, 30, 40), countRead(0, 0, 30, 50, 60)}))
	require.Empty(t, MonotonicAsOf([]workload.CountRead{countRead(0, 0, 10, 10, 20), countRead(0, 0, 9, 20, 40)}), "overlapping reads may return as-ofs in either order")
	other := countRead(0, 0, 9, 30, 40)
	other.Node = "us-2"
	require.Empty(t, MonotonicAsOf([]workload.CountRead{countRead(0, 0, 10, 10, 20), other}), "different nodes may return as-ofs in either order")
	violations := MonotonicAsOf([]workload.CountRead{countRead(0, 0, 10, 10, 20), countRead(0, 0, 9, 21, 40)})
	require.Len(t, violations, 1)
	require.Equal(t, AsOfDecreased, violations[0].Rule)
}

// The reply to a Set contains the video's counts. While the reply is pending, the same user can replace the reaction
// with a second Set. The counts in the first reply may then show the second reaction, and CountReads must accept them.
func TestCountCheckerAcceptsSetReplyWhoseCountsIncludeALaterSet(t *testing.T) {
	t.Parallel()
	first := ackedSet("erin", dislike, 1, 10, 40)
	read := countRead(0, 0, 5, 10, 40)
	read.Includes = writeOf(first)
	require.Empty(t, CountReads([]workload.Op{first, ackedSet("erin", none, 2, 12, 30), ackedSet("erin", dislike, 3, 14, 35)}, []workload.CountRead{read}))
	require.NotEmpty(t, CountReads([]workload.Op{first}, []workload.CountRead{read}))
}

func TestCountCheckerDetectsUserCountedTwice(t *testing.T) {
	t.Parallel()
	likes, dislikes := ackedSet("u", like, 1, 1, 2), ackedSet("u", dislike, 2, 10, 20)
	unknown := likes
	unknown.Outcome, unknown.Result = workload.Unknown, workload.Result{}
	for name, test := range map[string]struct {
		ops           []workload.Op
		read          workload.CountRead
		wantViolation bool
	}{
		"while the like changes to a dislike":                     {[]workload.Op{likes, dislikes}, countRead(1, 1, 11, 12, 18), true},
		"long after a like with an unknown outcome":               {[]workload.Op{unknown, dislikes}, countRead(1, 1, 5000, 5001, 5002), true},
		"only the dislike is counted":                             {[]workload.Op{likes, dislikes}, countRead(0, 1, 11, 12, 18), false},
		"like and dislike are from different users":               {[]workload.Op{likes, ackedSet("v", dislike, 1, 10, 20)}, countRead(1, 1, 11, 12, 18), false},
		"a removal in between may move the user to another shard": {[]workload.Op{likes, ackedSet("u", none, 2, 3, 4), ackedSet("u", dislike, 3, 10, 20)}, countRead(1, 1, 2, 12, 18), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			violations := CountReads(test.ops, []workload.CountRead{test.read})
			require.Equal(t, test.wantViolation, len(violations) > 0, Report(violations))
			if test.wantViolation {
				require.Equal(t, CountedTwice, violations[len(violations)-1].Rule)
			}
		})
	}
}
