package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/storage"
)

// R4, R40: once any node acknowledges a write, a read at any node returns it.
func TestReadSeesAcknowledgedWriteFromEveryRegion(t *testing.T) {
	t.Parallel()
	c, video := sharedCluster(t), uniqueID("video")
	rec := c.NewRecorder(t)
	var pairs sync.WaitGroup
	for _, writer := range c.Nodes() {
		for _, reader := range c.Nodes() {
			key := keyOf(video, uniqueID("user"))
			pairs.Go(func() {
				for _, reaction := range []storage.Reaction{storage.Like, storage.Dislike, storage.None} {
					write := rec.Do(t.Context(), writer, testcluster.Set(key, reaction))
					read := rec.Do(t.Context(), reader, testcluster.Get(key))
					assert.Equal(t, workload.Result{Reaction: reaction, Version: write.Result.Version}, read.Result,
						"written at %s, read at %s", writer.Name(), reader.Name())
				}
			})
		}
	}
	pairs.Wait()
	requireSucceeded(t, rec.Ops())
	c.Verify(t, rec.History)
}

// raceCallers is the number of callers that write to one video at the same time in each subtest.
const raceCallers = 100

// R6, R20, R41: in each subtest, 100 callers write to one video at once, through all nodes. Afterwards the recorded
// operations must be linearizable, and the counts must equal a recount of the stored reactions.
func TestConcurrentWritesFromAllRegionsAreLinearizableAndCountedExactly(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	for name, run := range map[string]func(*testing.T, race){
		"duplicate likes change the reaction once":          duplicateLikes,
		"duplicate undos change the reaction once":          duplicateUndos,
		"repeats of an idempotency key get the same result": repeatedIdempotencyKey,
		"only one of two requests gets an idempotency key":  contestedIdempotencyKey,
		"only one write matches an expected version":        sameExpectedVersion,
		"like and dislike from two regions count once":      likeAgainstDislike,
		"likes and undos of one user spare other users":     likesAndUndosAmongOtherUsers,
		"users switch and undo from two devices":            twoDevicesPerUser,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := race{c, c.NewRecorder(t), uniqueID("video")}
			run(t, r)
			c.Verify(t, r.recorder.History)
		})
	}
}

// race is the fixture of a subtest that sends concurrent writes to one video.
type race struct {
	cluster  *testcluster.Cluster
	recorder *testcluster.Recorder
	video    string
}

func (r race) set(user string, desired storage.Reaction) workload.Op {
	return testcluster.Set(keyOf(r.video, user), desired)
}

// sendAll sends 100 ([raceCallers]) operations at once, spread over all nodes. If ops has fewer operations, sendAll
// sends each of them several times.
func (r race) sendAll(t *testing.T, ops ...workload.Op) []workload.Op {
	return r.recorder.DoAll(t.Context(), r.cluster.Nodes(), slices.Repeat(ops, raceCallers/len(ops)))
}

func (r race) sendOne(t *testing.T, op workload.Op) workload.Op {
	op = r.recorder.Do(t.Context(), r.cluster.Node("us-1"), op)
	require.NoError(t, op.Err)
	return op
}

func (r race) requireCounts(t *testing.T, likes, dislikes int64) {
	t.Helper()
	r.cluster.RequireCounts(t, storage.VideoID(r.video), likes, dislikes)
}

func duplicateLikes(t *testing.T, r race) {
	done := r.sendAll(t, r.set("alice", storage.Like))
	requireChanges(t, done, 1)
	for _, op := range done {
		require.Equal(t, done[0].Result.Version, op.Result.Version)
	}
	r.requireCounts(t, 1, 0)
}

func duplicateUndos(t *testing.T, r race) {
	r.sendOne(t, r.set("alice", storage.Like))
	requireChanges(t, r.sendAll(t, r.set("alice", storage.None)), 1)
	requireChanges(t, r.sendAll(t, r.set("alice", storage.None)), 0)
	r.requireCounts(t, 0, 0)
}

func repeatedIdempotencyKey(t *testing.T, r race) {
	op := r.set("alice", storage.Like)
	op.IdempotencyKey = "key"
	done := r.sendAll(t, op)
	requireSameResult(t, done)
	require.True(t, done[0].Result.Changed)
	r.requireCounts(t, 1, 0)
}

func contestedIdempotencyKey(t *testing.T, r race) {
	first, second := r.set("alice", storage.Like), r.set("alice", storage.Dislike)
	first.IdempotencyKey, second.IdempotencyKey = "key", "key"
	done := r.sendAll(t, first, second)
	require.Len(t, withOutcome(done, workload.OK), raceCallers/2)
	require.Len(t, withOutcome(done, workload.KeyReused), raceCallers/2)
	requireSameResult(t, withOutcome(done, workload.OK))
}

func sameExpectedVersion(t *testing.T, r race) {
	op := r.set("alice", storage.Dislike)
	op.Expected = new(r.sendOne(t, r.set("alice", storage.Like)).Result.Version)
	done := r.sendAll(t, op)
	require.Len(t, withOutcome(done, workload.OK), 1)
	require.Len(t, withOutcome(done, workload.VersionMismatch), raceCallers-1)
	r.requireCounts(t, 0, 1)
}

func likeAgainstDislike(t *testing.T, r race) {
	ops := slices.Repeat([]workload.Op{r.set("alice", storage.Like), r.set("alice", storage.Dislike)}, raceCallers/2)
	requireSucceeded(t, r.recorder.DoAll(t.Context(), []*cluster.Node{r.cluster.Node("eu-1"), r.cluster.Node("us-2")}, ops))
	if r.sendOne(t, testcluster.Get(ops[0].Key)).Result.Reaction == storage.Like {
		r.requireCounts(t, 1, 0)
	} else {
		r.requireCounts(t, 0, 1)
	}
}

func likesAndUndosAmongOtherUsers(t *testing.T, r race) {
	var likes []workload.Op
	for i := range raceCallers {
		likes = append(likes, r.set(fmt.Sprint("user-", i), storage.Like))
	}
	requireChanges(t, r.sendAll(t, likes...), raceCallers)
	r.requireCounts(t, raceCallers, 0)

	requireSucceeded(t, r.sendAll(t, r.set("user-0", storage.None), r.set("user-0", storage.Like)))
	r.sendOne(t, r.set("user-0", storage.None))
	r.requireCounts(t, raceCallers-1, 0)
}

func twoDevicesPerUser(t *testing.T, r race) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 6 {
		var ops []workload.Op
		for device := range raceCallers {
			ops = append(ops, r.set(fmt.Sprint("user-", device/2), storage.Reaction(rng.IntN(3))))
		}
		rng.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] }) // gives each device a random node
		requireSucceeded(t, r.sendAll(t, ops...))
	}
}

func withOutcome(ops []workload.Op, outcome workload.Outcome) []workload.Op {
	return slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return op.Outcome != outcome })
}

func requireSucceeded(t *testing.T, ops []workload.Op) {
	t.Helper()
	for _, op := range ops {
		require.NoError(t, op.Err, "%s at %s", op, op.Node)
	}
}

// requireChanges requires that all writes succeeded, and that exactly n of them changed a reaction.
func requireChanges(t *testing.T, ops []workload.Op, n int) {
	t.Helper()
	requireSucceeded(t, ops)
	require.Len(t, slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return !op.Result.Changed }), n)
}

func requireSameResult(t *testing.T, ops []workload.Op) {
	t.Helper()
	requireSucceeded(t, ops)
	for _, op := range ops {
		require.Equal(t, ops[0].Result, op.Result)
	}
}
