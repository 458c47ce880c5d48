package suite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// Judge decides from what clients were told, and from what the nodes and the
// database say now, whether the promises were kept. It is called in the quiet:
// every operation has ended, and none of unknown outcome can still take effect
// (stored.Settle).
type Judge struct {
	// Store leads to the database, not through anything that may be broken.
	Store *sqlstore.Store
	// Doors are the front doors of all nodes, by node.
	Doors map[string]likewisev1connect.ReactionServiceClient
	// Token mints the token of a user.
	Token workload.TokenFunc
}

// Evidence is what clients were told.
type Evidence struct {
	// Ops are all Sets and Gets of the videos of which Answers are.
	Ops     []workload.Op
	Answers []workload.CountRead
	// States are the changes of the videos' states.
	States []workload.StateChange
	// Videos are others whose counts have to be right in the end.
	Videos []string
	// Reborn names the nodes that were started again meanwhile, which remember
	// nothing of the counts that they showed before.
	Reborn []string
	// Sweeps means that tombstones may have been deleted meanwhile.
	Sweeps bool
}

// Verdict is what a judge finds.
type Verdict struct {
	Violations []check.Violation
	// Checked is how many Sets and Gets were judged, Answers how many answers to
	// reads of counts.
	Checked, Answers int64
	// Drift is the sum of the distances of shown and stored numbers from the rows.
	Drift int64
}

// Add adds what another check found.
func (v *Verdict) Add(found ...check.Violation) { v.Violations = append(v.Violations, found...) }

// slack is how far a node may err about the age of counts: it knows the time of the
// database by what it was told last.
const slack = 500 * time.Millisecond

// Judge reads every key back by a strong read, and judges what clients were told
// together with that:
//
//   - each key is linearizable, with versions that only rose, one effect for each
//     idempotency key, and none while its video took no reactions;
//   - answers to reads of counts hold what their as-of, age and token promise;
//   - all nodes show of each video what is stored, and that is what a recount gives.
//
// An error says that it could not be found out.
func (j *Judge) Judge(ctx context.Context, e Evidence) (Verdict, error) {
	read, err := j.ReadBack(ctx, e.Ops)
	if err != nil {
		return Verdict{}, err
	}
	ops := slices.Concat(e.Ops, read)
	v := Verdict{Checked: int64(len(ops)), Answers: int64(len(e.Answers))}
	v.Add(check.Linearizable(ops, check.Options{StateChanges: e.States, TombstonesSwept: e.Sweeps})...)
	v.Add(check.Versions(ops)...)
	v.Add(check.VideoStates(ops, e.States)...)
	v.Add(e.answers()...)
	report, err := j.Counts(ctx, e.videos())
	if err != nil {
		return v, err
	}
	for _, row := range report.Rows {
		if row.Drift() != 0 || row.Deleted { // every scenario restores the videos that it deletes
			v.Add(check.Violation{Rule: check.Drift, Subject: string(row.Video), Detail: row.String()})
			v.Drift += row.Drift()
		}
	}
	return v, nil
}

// Counts compares the shown and the stored counts of videos with a recount.
func (j *Judge) Counts(ctx context.Context, videos []string) (verify.Report, error) {
	ids := make([]storage.VideoID, len(videos))
	for i, video := range videos {
		ids[i] = storage.VideoID(video)
	}
	return verify.Verifier{Store: j.Store, Nodes: j.Doors, WritesStopped: true}.Videos(ctx, ids)
}

// answers judges what was said of counts while clients ran.
func (e Evidence) answers() []check.Violation {
	found := check.CountReads(e.Ops, e.Answers)
	found = append(found, check.MaxStaleness(e.Answers, slack)...)
	found = append(found, check.DisabledVideoCounts(e.Answers, e.States)...)
	remembered := slices.DeleteFunc(slices.Clone(e.Answers), func(a workload.CountRead) bool { return slices.Contains(e.Reborn, a.Node) })
	return append(found, check.MonotonicAsOf(remembered)...)
}

func (e Evidence) videos() []string {
	seen := map[string]bool{}
	for _, op := range e.Ops {
		seen[string(op.Key.Video)] = true
	}
	for _, video := range e.Videos {
		seen[video] = true
	}
	return slices.Sorted(maps.Keys(seen))
}

const (
	// readers is how many calls of a judge run at once.
	readers = 32
	// nobody is the client of what a judge reads.
	nobody = -1
	// most is how many videos one call may name.
	most = 100
	// patience bounds how long one read of a judge is repeated.
	patience = 30 * time.Second
	// again is the pause between repetitions.
	again = 50 * time.Millisecond
)

// ReadBack reads every key of a history strongly, through the nodes in turn. What
// it returns comes after everything in the history.
func (j *Judge) ReadBack(ctx context.Context, ops []workload.Op) ([]workload.Op, error) {
	var latest time.Duration
	for _, op := range ops {
		latest = max(latest, op.Call, op.Return)
	}
	began := time.Now().Add(-latest - time.Second)
	doors := j.inTurn()
	var mu sync.Mutex
	var read []workload.Op
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for i, batch := range batches(ops) {
		g.Go(func() error {
			got, err := j.readOwn(ctx, doors, i, batch, began)
			mu.Lock()
			defer mu.Unlock()
			read = append(read, got...)
			return err
		})
	}
	return read, g.Wait()
}

// batch are keys of one user that one call reads.
type batch struct {
	user   storage.UserID
	videos []string
}

func batches(ops []workload.Op) []batch {
	videos := map[storage.UserID]map[string]bool{}
	for _, op := range ops {
		if videos[op.Key.User] == nil {
			videos[op.Key.User] = map[string]bool{}
		}
		videos[op.Key.User][string(op.Key.Video)] = true
	}
	var all []batch
	for _, user := range slices.Sorted(maps.Keys(videos)) {
		for chunk := range slices.Chunk(slices.Sorted(maps.Keys(videos[user])), most) {
			all = append(all, batch{user, chunk})
		}
	}
	return all
}

func (j *Judge) inTurn() []likewisev1connect.ReactionServiceClient {
	doors := make([]likewisev1connect.ReactionServiceClient, 0, len(j.Doors))
	for _, node := range slices.Sorted(maps.Keys(j.Doors)) {
		doors = append(doors, j.Doors[node])
	}
	return doors
}

// readOwn asks one node after the other until a batch is answered: a node may
// still learn that another one is back.
func (j *Judge) readOwn(ctx context.Context, doors []likewisev1connect.ReactionServiceClient, turn int, b batch, began time.Time) ([]workload.Op, error) {
	token, err := j.Token(string(b.user))
	if err != nil {
		return nil, fmt.Errorf("minting a token for %q: %w", b.user, err)
	}
	var ops []workload.Op
	err = persist(ctx, func(ctx context.Context) error {
		door := doors[turn%len(doors)]
		turn++
		called := time.Since(began)
		reply, err := door.BatchGetReactions(verify.WithToken(ctx, token), &likewisev1.BatchGetReactionsRequest{VideoIds: b.videos})
		if err != nil {
			return err
		}
		ops, err = readings(b.user, reply, called, time.Since(began))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading what %q thinks of %d videos back: %w", b.user, len(b.videos), err)
	}
	return ops, nil
}

// readings are the answers of a batch, as operations.
func readings(user storage.UserID, reply *likewisev1.BatchGetReactionsResponse, called, returned time.Duration) ([]workload.Op, error) {
	var ops []workload.Op
	for _, o := range reply.GetOutcomes() {
		state := o.GetState()
		if state == nil {
			return nil, fmt.Errorf("%s: %s", o.GetVideoId(), o.GetError().GetMessage())
		}
		ops = append(ops, workload.Op{
			Kind: workload.Get, Client: nobody, Call: called, Return: returned,
			Key:    workload.Key{Video: storage.VideoID(o.GetVideoId()), User: user},
			Result: workload.Result{Reaction: map[likewisev1.Reaction]storage.Reaction{likewisev1.Reaction_LIKE: storage.Like, likewisev1.Reaction_DISLIKE: storage.Dislike}[state.GetReaction()], Version: state.GetVersion()},
		})
	}
	return ops, nil
}

// persist repeats a read until it succeeds or patience is over.
func persist(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tick := time.NewTicker(again)
	defer tick.Stop()
	for {
		err := read(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}
