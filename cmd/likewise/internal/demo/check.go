package demo

import (
	"context"
	"maps"
	"slices"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/lab"
	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/reconcile"
)

const (
	// settleTime is the wait between the last reply and the check.
	settleTime = time.Second
	// settleTimeAfterUnknown replaces settleTime if a write's outcome is unknown, because a node may still
	// work on that write. It exceeds the default deadline plus a commit.
	settleTimeAfterUnknown = 8 * time.Second
	checkTimeout           = 3 * time.Minute
	// listPageSize is the number of videos or repairs that one query lists.
	listPageSize = 1000
	// stateBatchSize is the number of videos whose states one query reads.
	stateBatchSize = 100
	// maxDetails is the number of lost reactions, and of wrong counts, that the result lists.
	maxDetails = 10
)

// check waits for the last writes, then compares the reactions and counts with the workload's history.
func (t *trafficRun) check(ctx context.Context) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	ops := t.workload.History().Ops()
	summary := workload.Summarize(ops)
	stats := t.workload.Stats()

	t.logf("traffic stopped; waiting for the last writes, then checking")
	wait := settleTime
	if summary.Unknown > 0 {
		wait = settleTimeAfterUnknown
	}
	storage.Sleep(ctx, wait)

	forwarded, err := t.forwardedCalls(ctx)
	if err != nil {
		return result{}, err
	}

	r := result{
		Database:        t.describeDatabase(),
		Regions:         len(t.regions),
		Nodes:           len(t.cluster.Nodes()),
		Acknowledged:    summary.Acknowledged,
		Changed:         summary.Changed,
		Unchanged:       summary.Unchanged,
		Failed:          summary.Failed,
		Unknown:         summary.Unknown,
		Forwarded:       forwarded,
		ProjectionLag:   t.lag,
		SetP50:          milliseconds(stats.SetP50),
		SetP99:          milliseconds(stats.SetP99),
		CountsP99:       milliseconds(stats.CountsP99),
		NaiveEvents:     t.naiveCounters.Fed(),
		DurationSeconds: seconds(t.duration),
		RTT:             milliseconds(t.flags.RTT),
		Seed:            t.seed,
	}
	r.Freshness, r.Sources = t.prober.results()

	if err := t.checkReactions(ctx, ops, &r); err != nil {
		return result{}, err
	}

	finalCounts, err := t.recountAll(ctx)
	if err != nil {
		return result{}, err
	}
	if err := t.checkCounts(ctx, slices.Sorted(maps.Keys(finalCounts)), &r); err != nil {
		return result{}, err
	}

	err = t.checkNaiveCounters(ctx, ops, finalCounts, &r)
	return r, err
}

// checkReactions reads each reaction through the nodes, and counts the acknowledged writes that were lost.
func (t *trafficRun) checkReactions(ctx context.Context, ops []workload.Op, r *result) error {
	ops, err := withoutDeletedVideos(ctx, t.store.CountShardsOf, ops)
	if err != nil {
		return err
	}

	keys := workload.Keys(ops)
	t.logf("reading %s reactions back", cli.WithCommas(len(keys)))
	final, err := t.workload.History().ReadBack(ctx, t.nodeClients(), userToken, keys)
	if err != nil {
		return err
	}

	lost := workload.Lost(ops, final)
	r.Lost = len(lost)
	r.Details = append(r.Details, lost[:min(len(lost), maxDetails)]...)
	return nil
}

// readShardsFunc reads the counter shards and the state of each video.
type readShardsFunc func(context.Context, storage.Source, []storage.VideoID) ([]storage.CountShards, error)

// withoutDeletedVideos returns a copy of ops without the operations on videos that an administrator has deleted.
// The nodes return no reactions of a deleted video, so the check would report these reactions as lost.
func withoutDeletedVideos(ctx context.Context, readShards readShardsFunc, ops []workload.Op) ([]workload.Op, error) {
	deleted := make(map[storage.VideoID]bool)
	for _, key := range workload.Keys(ops) {
		deleted[key.Video] = false
	}

	for videos := range slices.Chunk(slices.Sorted(maps.Keys(deleted)), stateBatchSize) {
		shards, err := readShards(ctx, storage.Primary, videos)
		if err != nil {
			return nil, err
		}
		for i, video := range videos {
			deleted[video] = shards[i].Video == storage.VideoDeleted
		}
	}

	return slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return deleted[op.Key.Video] }), nil
}

// checkCounts compares each node's counts with a recount, and counts the repairs.
func (t *trafficRun) checkCounts(ctx context.Context, videos []storage.VideoID, r *result) error {
	t.logf("comparing each node's counts of %s videos with a recount", cli.WithCommas(len(videos)))
	verifier := verify.Verifier{Store: t.store, Nodes: t.nodeClients(), WritesStopped: true}
	report, err := verifier.Videos(ctx, videos)
	if err != nil {
		return err
	}

	for _, row := range report.Rows {
		if row.Deleted {
			r.VideosDeleted++
		}
		r.Drift += row.Drift()
		if row.Drift() != 0 && len(r.Details) < 2*maxDetails {
			r.Details = append(r.Details, row.String())
		}
	}

	repairs, err := reconcile.Reconciler{Store: t.store.DB}.Repairs(ctx, "", reconcile.Repair{}, listPageSize)
	if err != nil {
		return err
	}
	repairs = slices.DeleteFunc(repairs, func(repair reconcile.Repair) bool { return repair.Video == lab.RepairVideo })

	r.VideosChecked = report.Checked - r.VideosDeleted
	r.Repairs = len(repairs)
	return nil
}

// checkNaiveCounters compares the naive counters with the reactions that this run has added.
// The naive counters have received no events of earlier runs or of other videos.
func (t *trafficRun) checkNaiveCounters(
	ctx context.Context, ops []workload.Op, finalCounts map[storage.VideoID]storage.Tally, r *result,
) error {
	added := make(map[storage.VideoID]storage.Tally)
	for _, key := range workload.Keys(ops) {
		initial := t.initialCounts[key.Video]
		final := finalCounts[key.Video]
		added[key.Video] = storage.Tally{Likes: final.Likes - initial.Likes, Dislikes: final.Dislikes - initial.Dislikes}
	}

	blind, err := t.naiveCounters.Blind(ctx)
	if err != nil {
		return err
	}
	readThenWrite, err := t.naiveCounters.ReadThenWrite(ctx)
	if err != nil {
		return err
	}

	r.BlindOffBy = naive.OffBy(blind, added)
	r.ReadThenWriteOffBy = naive.OffBy(readThenWrite, added)
	return nil
}

func (e *environment) nodeClients() verify.Nodes {
	clients := verify.Nodes{}
	for _, n := range e.cluster.Nodes() {
		clients[n.Name()] = workload.Dial(e.client, n.Addr())
	}
	return clients
}

// recountAll counts the stored reactions of every video.
func (e *environment) recountAll(ctx context.Context) (map[storage.VideoID]storage.Tally, error) {
	counts := make(map[storage.VideoID]storage.Tally)
	var after storage.VideoID
	for {
		videos, err := e.store.Videos(ctx, after, listPageSize)
		if err != nil || len(videos) == 0 {
			return counts, err
		}

		for _, video := range videos {
			recount, err := e.store.Recount(ctx, video)
			if err != nil {
				return nil, err
			}
			counts[video] = recount.Rows
		}

		after = videos[len(videos)-1]
	}
}
