//go:build faults && unguarded

package faults

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/e2e/check"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage/storagetest"
)

// A count must include every like that committed before the count's as-of time. In this test, a standby replays two
// likes while a count query is already running, so the count includes neither like. With the safeguard "heartbeat"
// turned off, the node uses the time of the standby's last replayed commit as the as-of. That time is later than the
// first like, so a checker must report the first like as missing. With the safeguard on, the checkers must find no
// violation.
func TestWithoutHeartbeatStandbyAsOfIsWrong(t *testing.T) {
	t.Parallel()
	for name, schedule := range map[string]func(*standbyReader, *countLoad){
		"standby replays during a read":    (*standbyReader).readDuringReplay,
		"standby catches up during a read": (*standbyReader).readDuringCatchUp,
	} {
		t.Run(name+"/off", func(t *testing.T) {
			t.Parallel()
			requireViolation(t, startStandbyReader(t, withoutGuards(t, "heartbeat")).run(schedule), check.MissingWrite)
		})
		t.Run(name+"/on", func(t *testing.T) {
			t.Parallel()
			require.Empty(t, check.Report(startStandbyReader(t, withoutGuards(t)).run(schedule).violations))
		})
	}
}

// standbyReader is a fixture with two nodes. The node in the field [fixture.target] handles the writes. The node in
// the field [standbyReader.rival] reads counts from a standby. The nodes do not know each other, so the writing node
// pushes no counts into the reading node's cache.
type standbyReader struct {
	*fixture
	t         *testing.T
	rival     *cluster.Node
	standby   *postgres.Standby
	standbyDB *pgx.Conn
}

// lockableVideos is SQL that lets a test block a count query after the query has taken its snapshot. It replaces the
// table "videos" with a view that waits while the test holds advisory lock 1. A table lock would not work, because it
// would block the query before the query takes its snapshot.
// The view makes the cache's polls fail, because a poll would add the missing likes to the count.
const lockableVideos = `ALTER TABLE videos RENAME TO stored_videos;
	CREATE VIEW videos AS SELECT * FROM stored_videos
	WHERE (SELECT CASE WHEN current_query() LIKE '%WITH ORDINALITY%' THEN pg_advisory_xact_lock_shared(1) IS NOT NULL
		WHEN current_query() LIKE '%WITH ranges%' THEN current_query()::BOOL ELSE true END)`

func startStandbyReader(t *testing.T, cfg cluster.Config) *standbyReader {
	t.Helper()
	cfg.Args = []string{"--counts-max-age=60s"}
	s := &standbyReader{t: t, fixture: start(t, cfg), standby: storagetest.Standby(t)}
	url := storagetest.StandbyURL(t, s.standby, s.Config.DatabaseURL)
	s.rival = s.startRival(t, "--follower-url", url).Nodes()[0]
	storagetest.Exec(t, s.db, lockableVideos)
	newCountLoad(t, s.Cluster, 0).awaitStandbyCounts(t, s.rival)
	s.standbyDB = storagetest.Conn(t, url)
	return s
}

// run calls the function in the parameter [schedule], which sends likes and one count read, and returns the violations
// found. If the standby is slow, the node reads the count from the primary, and the attempt proves nothing. So run
// repeats the call until the standby has served the count.
func (s *standbyReader) run(schedule func(*standbyReader, *countLoad)) (found result) {
	wait.Until(s.t, "the standby serves the count", func() bool {
		l := newCountLoad(s.t, s.Cluster, 1)
		l.awaitStandbyCounts(s.t, s.rival)
		schedule(s, l)
		found.add(l)
		return l.standbyCounts.Load() > 0
	})
	return found
}

func (s *standbyReader) readDuringReplay(l *countLoad) {
	finishRead := s.beginRead(l)
	s.awaitReplay(s.likeTwice(l))
	finishRead()
}

func (s *standbyReader) readDuringCatchUp(l *countLoad) {
	require.NoError(s.t, s.standby.PauseReplay(s.t.Context()))
	firstAcked := s.likeTwice(l)
	finishRead := s.beginRead(l)
	require.NoError(s.t, s.standby.ResumeReplay(s.t.Context()))
	s.awaitReplay(firstAcked)
	finishRead()
}

func (s *standbyReader) likeTwice(l *countLoad) (firstAcked time.Time) {
	l.like(s.target)
	firstAcked = time.Now() // the database runs on this machine, so it has the same clock
	l.like(s.target)
	return firstAcked
}

// beginRead starts a count read, and blocks the read's query on the standby after the query has taken its snapshot.
// The returned function unblocks the query and waits for the count.
func (s *standbyReader) beginRead(l *countLoad) (finish func()) {
	s.awaitOnStandby("the test holds the lock", "SELECT pg_try_advisory_lock(1)")
	read := async(s.t, func() bool {
		l.read(s.rival, &likewisev1.BatchGetCountsRequest{VideoIds: l.videos})
		return true
	})
	s.awaitOnStandby("the count query waits for the lock", "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'advisory'")
	return func() {
		s.awaitOnStandby("the test has released the lock", "SELECT pg_advisory_unlock(1)")
		read()
	}
}

func (s *standbyReader) awaitReplay(after time.Time) {
	s.awaitOnStandby("the standby replays a later commit", "SELECT pg_last_xact_replay_timestamp() > $1", after)
}

// awaitOnStandby repeats a query on the standby until the query returns true.
func (s *standbyReader) awaitOnStandby(event, sql string, args ...any) {
	wait.Until(s.t, event, func() (ok bool) {
		require.NoError(s.t, s.standbyDB.QueryRow(s.t.Context(), sql, args...).Scan(&ok))
		return ok
	})
}

// After a commit, a node pushes the counter shard's new value to the other region, where it arrives 20 ms later. That
// region's cache may by then hold a newer value. The safeguard "rev" compares the revisions of the two values, and
// keeps the newer value. With the safeguard turned off, the late value replaces the newer value.
//
// A test cannot force a late value to arrive after a newer value in a node's cache. So this test turns the safeguard
// off, and repeats rounds of likes and reads until a count lacks a like. It then runs at least as many operations with
// the safeguard on, and expects no violation.
func TestWithoutRevisionCheckCacheLosesLikes(t *testing.T) {
	t.Parallel()
	var off, on result
	t.Run("off", func(t *testing.T) {
		round := readDuringLatePushes(t, withoutGuards(t, "rev"))
		wait.Until(t, "a checker detects the missing guard", func() bool { return off.add(round()) })
		requireViolation(t, off, check.MissingWrite)
	})
	t.Run("on", func(t *testing.T) {
		for round := readDuringLatePushes(t, withoutGuards(t)); on.ops <= off.ops; {
			on.add(round())
			require.Empty(t, check.Report(on.violations))
		}
	})
}

// readDuringLatePushes starts a cluster of two regions. A count that a node pushes to the other region's cache arrives
// 20 ms later. Each call of the returned function makes clients of both regions like a new video and read its count.
// The call returns when about 200 likes have succeeded or a count is wrong.
func readDuringLatePushes(t *testing.T, cfg cluster.Config) (round func() *countLoad) {
	cfg.Regions, cfg.RTT = []string{"eu", "us"}, wan.Uniform(40*time.Millisecond)
	f := start(t, cfg)
	return func() *countLoad {
		l := newCountLoad(t, f.Cluster, 1)
		stopReaders := l.repeat(f.Nodes(), 1, time.Millisecond, func(n *cluster.Node) { l.read(n, &likewisev1.BatchGetCountsRequest{VideoIds: l.videos}) })
		stopLoads := l.repeat(f.Nodes(), 1, time.Millisecond, func(n *cluster.Node) { // raises the as-of more often than polls do
			l.read(n, &likewisev1.BatchGetCountsRequest{VideoIds: l.videos, MaxStaleness: durationpb.New(0)})
		})
		stopWriters := l.repeat(f.Nodes(), 6, 0, l.like)
		wait.Until(t, "the nodes acknowledge 200 likes", func() bool { return l.likes.Load() >= 200 || l.violation.Load() != nil })
		stopWriters()
		stopLoads()
		stopReaders()
		return l
	}
}

// add adds a finished round's operations, and its violation if it had one, to r. It reports whether r now holds a
// violation.
func (r *result) add(round *countLoad) bool {
	r.ops += int(round.likes.Load() + round.counts.Load())
	if violation := round.violation.Load(); violation != nil {
		r.violations = append(r.violations, *violation)
	}
	return len(r.violations) > 0
}
