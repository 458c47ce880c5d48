// Package verify checks that shown counts, stored counts and a recount of the reactions
// are equal. The command verify, the demo, the benchmarks and the fault suite all use it.
package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

const (
	// batch is the most videos of one BatchGetCounts.
	batch = 100
	// attempts is how often a video is compared while it differs under traffic.
	attempts   = 10
	retryPause = 50 * time.Millisecond
	// nodeTimeout bounds the reads of one batch from one node.
	nodeTimeout = 30 * time.Second
)

// Shown holds the counts that one node shows.
type Shown struct {
	Node string `json:"node"`
	storage.Tally
}

// Row is the last comparison of one video. Stored and Recount are of one snapshot.
type Row struct {
	Video   storage.VideoID `json:"video"`
	Stored  storage.Tally   `json:"stored"`
	Recount storage.Tally   `json:"recount"`
	Shown   []Shown         `json:"shown"`
	// Deleted means that nodes show no counts, because the video is deleted.
	Deleted bool `json:"deleted,omitempty"`
	// Changing means that the reactions changed during every attempt. Shown then proves nothing.
	Changing bool `json:"changing,omitempty"`
	// Unavailable is the error of a node that had no current counts.
	Unavailable string `json:"unavailable,omitempty"`
}

// Drift sums the distances of the stored and the shown counts from the recount.
func (r Row) Drift() int64 {
	drift := distance(r.Stored, r.Recount)
	for _, shown := range r.Shown {
		if !r.Changing {
			drift += distance(shown.Tally, r.Recount)
		}
	}
	return drift
}

// distance is capped, so that a sum of distances cannot overflow.
func distance(a, b storage.Tally) int64 {
	const most = 1 << 40
	return min(most, max(a.Likes-b.Likes, b.Likes-a.Likes)) + min(most, max(a.Dislikes-b.Dislikes, b.Dislikes-a.Dislikes))
}

func (r Row) String() string {
	return fmt.Sprintf("video %s: recount %+v, stored %+v, shown %v", r.Video, r.Recount, r.Stored, r.Shown)
}

// Report is the result of a verification.
type Report struct {
	Checked int
	// Rows holds the videos that were asked for by name. For All, it omits the videos that are right.
	Rows []Row
}

// Wrong returns the rows with drift. It is never nil.
func (r Report) Wrong() []Row {
	return slices.DeleteFunc(append([]Row{}, r.Rows...), func(row Row) bool { return row.Drift() == 0 })
}

// Changing returns how many videos changed too fast to compare their shown counts.
func (r Report) Changing() int {
	return len(slices.DeleteFunc(slices.Clone(r.Rows), func(row Row) bool { return !row.Changing }))
}

type store interface {
	Now(context.Context) (time.Time, error)
	Recount(context.Context, storage.VideoID) (storage.Recount, error)
	Videos(ctx context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error)
}

// Nodes maps the names of nodes to their clients.
type Nodes = map[string]likewisev1connect.ReactionServiceClient

// Verifier compares the counts of some nodes and their database.
type Verifier struct {
	Store store
	Nodes Nodes
	// Token is a bearer token, if counts are private.
	Token string
	// WritesStopped means that writes have stopped. The Verifier then reads counts as any client
	// does, through caches and followers, until their as-of is current. It compares only once.
	// Otherwise it reads past the caches, and compares again while a video changes.
	WritesStopped bool
}

// All verifies every video, and calls progress with the number of videos checked so far.
func (v Verifier) All(ctx context.Context, progress func(int)) (all Report, err error) {
	for after := storage.VideoID(""); ; {
		videos, err := v.Store.Videos(ctx, after, 5*batch)
		if err != nil || len(videos) == 0 {
			return all, err
		}
		report, err := v.Videos(ctx, videos)
		if err != nil {
			return all, err
		}
		all.Checked += report.Checked
		all.Rows = append(all.Rows, slices.DeleteFunc(report.Rows, func(r Row) bool { return r.Drift() == 0 && !r.Changing && r.Unavailable == "" })...)
		after = videos[len(videos)-1]
		progress(all.Checked)
	}
}

// Videos verifies the given videos.
func (v Verifier) Videos(ctx context.Context, videos []storage.VideoID) (Report, error) {
	report, open := Report{Checked: len(videos), Rows: make([]Row, len(videos))}, make([]*Row, len(videos))
	for i, video := range videos {
		report.Rows[i].Video, open[i] = video, &report.Rows[i]
	}
	began, err := v.Store.Now(ctx)
	for attempt := 1; err == nil; attempt++ {
		for rows := range slices.Chunk(open, batch) {
			if err := v.compare(ctx, rows, began); err != nil {
				return report, err
			}
		}
		open = slices.DeleteFunc(open, func(r *Row) bool { return r.Stored != r.Recount || (r.Drift() == 0 && !r.Changing) })
		if v.WritesStopped || len(open) == 0 || attempt == attempts {
			break
		}
		storage.Sleep(ctx, retryPause)
	}
	return report, err
}

// compare fills the rows. If a video differs under traffic, a second recount shows whether it has changed meanwhile.
func (v Verifier) compare(ctx context.Context, rows []*Row, began time.Time) error {
	request := &likewisev1.BatchGetCountsRequest{}
	for _, row := range rows {
		recount, err := v.Store.Recount(ctx, row.Video)
		if err != nil {
			return err
		}
		*row = Row{Video: row.Video, Stored: recount.Stored, Recount: recount.Rows}
		request.VideoIds = append(request.VideoIds, string(row.Video))
	}
	if !v.WritesStopped {
		request.MaxStaleness = durationpb.New(0)
	}
	if err := v.addShown(ctx, rows, request, began); err != nil {
		return err
	}
	for _, row := range rows {
		if !v.WritesStopped && row.Drift() != 0 {
			again, err := v.Store.Recount(ctx, row.Video)
			if err != nil {
				return err
			}
			row.Changing = again.Rows != row.Recount
		}
	}
	return nil
}

func (v Verifier) addShown(ctx context.Context, rows []*Row, request *likewisev1.BatchGetCountsRequest, began time.Time) error {
	nodes := slices.Sorted(maps.Keys(v.Nodes))
	replies := make([]*likewisev1.BatchGetCountsResponse, len(nodes))
	g, ctx := errgroup.WithContext(ctx)
	for i, node := range nodes {
		g.Go(func() (err error) {
			replies[i], err = v.read(ctx, node, request, began)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i, node := range nodes {
		for j, outcome := range replies[i].GetOutcomes() {
			switch counts := outcome.GetCounts(); {
			case counts != nil:
				rows[j].Shown = append(rows[j].Shown, Shown{node, storage.Tally{Likes: counts.GetLikes(), Dislikes: counts.GetDislikes()}})
			case isDeleted(outcome.GetError()):
				rows[j].Deleted = true
			default:
				rows[j].Unavailable = node + ": " + outcome.GetError().GetMessage()
			}
		}
	}
	return nil
}

// read calls one node. With WritesStopped, it repeats the call until no as-of is before began.
func (v Verifier) read(ctx context.Context, node string, request *likewisev1.BatchGetCountsRequest, began time.Time) (*likewisev1.BatchGetCountsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	for {
		reply, err := v.Nodes[node].BatchGetCounts(WithToken(ctx, v.Token), request)
		for _, outcome := range reply.GetOutcomes() {
			if v.WritesStopped && !isDeleted(outcome.GetError()) && outcome.GetCounts().GetAsOf().AsTime().Before(began) {
				err = fmt.Errorf("no counts as of %s: %v", began, outcome)
			}
		}
		if err == nil {
			return reply, nil
		}
		if !v.WritesStopped || !storage.Sleep(ctx, retryPause) {
			return nil, fmt.Errorf("asking %s for counts: %w", node, err)
		}
	}
}

func isDeleted(err *likewisev1.ItemError) bool { return err.GetCode() == "not_found" }
