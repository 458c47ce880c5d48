// Package verify compares three values for each video: the counts that the nodes return, the counts
// stored in the database, and a recount of the reaction rows. All three must be equal.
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
	// maxBatch is the number of videos in one BatchGetCounts call. 60 of the longest ids fit the API's limit of 16 KiB.
	maxBatch = 60
	// maxAttempts is the maximum number of times that the Verifier compares one video's counts. The Verifier
	// retries because a concurrent write can make correct counts differ.
	maxAttempts  = 10
	retryBackoff = 50 * time.Millisecond
	// nodeTimeout limits the time to read one batch from one node, including retries.
	nodeTimeout = 30 * time.Second
)

// Shown holds the counts that one node returned.
type Shown struct {
	Node  string `json:"node"`
	Likes int64  `json:"likes"`
	// Dislikes is nil if the node hides the number of dislikes from the Verifier.
	Dislikes *int64 `json:"dislikes,omitempty"`
}

// Drift returns the difference between the node's counts and a recount. It ignores hidden dislikes.
func (s Shown) Drift(recount storage.Tally) int64 {
	shown := storage.Tally{Likes: s.Likes, Dislikes: recount.Dislikes}
	if s.Dislikes != nil {
		shown.Dislikes = *s.Dislikes
	}
	return distance(shown, recount)
}

func (s Shown) String() string {
	if s.Dislikes == nil {
		return fmt.Sprintf("{%s Likes:%d}", s.Node, s.Likes)
	}
	return fmt.Sprintf("{%s Likes:%d Dislikes:%d}", s.Node, s.Likes, *s.Dislikes)
}

// Row is the result of comparing one video's counts; after retries, it holds the last attempt. The fields Stored
// and Recount come from the same database snapshot.
type Row struct {
	Video   storage.VideoID `json:"video"`
	Stored  storage.Tally   `json:"stored"`
	Recount storage.Tally   `json:"recount"`
	Shown   []Shown         `json:"shown"`
	// Deleted means that the video is deleted, so the nodes return no counts for it.
	Deleted bool `json:"deleted,omitempty"`
	// Changing is true if clients changed the video's reactions during the last attempt to compare its counts. The
	// nodes' counts cannot be compared with the recount then, so [Row.Drift] ignores the field Shown.
	Changing bool `json:"changing,omitempty"`
	// Unavailable is "node: error message" if a node returned an error in place of this video's counts. Otherwise
	// it is empty.
	Unavailable string `json:"unavailable,omitempty"`
}

// Drift returns the total difference between the recount and each other count: the stored count and every node's count.
func (r Row) Drift() int64 {
	drift := distance(r.Stored, r.Recount)
	for _, shown := range r.Shown {
		if !r.Changing {
			drift += shown.Drift(r.Recount)
		}
	}
	return drift
}

// distance returns |a.Likes - b.Likes| + |a.Dislikes - b.Dislikes|. It caps each term, so that a sum of distances
// cannot overflow.
func distance(a, b storage.Tally) int64 {
	const limit = 1 << 40
	return min(limit, max(a.Likes-b.Likes, b.Likes-a.Likes)) + min(limit, max(a.Dislikes-b.Dislikes, b.Dislikes-a.Dislikes))
}

func (r Row) hasHiddenDislikes() bool {
	return slices.ContainsFunc(r.Shown, func(s Shown) bool { return s.Dislikes == nil })
}

func (r Row) String() string {
	return fmt.Sprintf("video %s: recount %+v, stored %+v, shown %v", r.Video, r.Recount, r.Stored, r.Shown)
}

// Report is the result of a verification.
type Report struct {
	Checked int
	// Rows has one row for each video. [Verifier.All] omits the rows of videos that it verified as correct.
	Rows []Row
	// DislikesHidden is true if a node hid its numbers of dislikes, so that only its likes were compared.
	DislikesHidden bool
}

// Wrong returns the rows whose counts differ from the recount (see [Row.Drift]). The result is never nil.
func (r Report) Wrong() []Row {
	return slices.DeleteFunc(append([]Row{}, r.Rows...), func(row Row) bool { return row.Drift() == 0 })
}

// Changing returns the number of videos for which the nodes' counts could not be checked, because clients kept
// changing the video's reactions.
func (r Report) Changing() int {
	return len(slices.DeleteFunc(slices.Clone(r.Rows), func(row Row) bool { return !row.Changing }))
}

type store interface {
	Now(context.Context) (time.Time, error)
	Recount(context.Context, storage.VideoID) (storage.Recount, error)
	Videos(ctx context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error)
}

// Nodes maps each node's name to an API client that calls that node.
type Nodes = map[string]likewisev1connect.ReactionServiceClient

// Verifier checks that the counts that the nodes return, the counts in the database, and a recount of the reaction
// rows are equal.
type Verifier struct {
	Store store
	Nodes Nodes
	// Token is the bearer token for count reads. It is needed only if the nodes have private counts or hide dislikes.
	Token string
	// WritesStopped tells the Verifier that no client writes during the verification. The Verifier then lets the
	// nodes answer from caches and followers. It waits for counts whose as-of time is at or after the start
	// of the verification, and compares them once.
	//
	// If WritesStopped is false, the Verifier bypasses the caches, and repeats a comparison that finds a
	// difference, because a concurrent write may have caused it.
	WritesStopped bool
}

// All verifies every video, and calls progress with the number of videos checked so far. After an error, the report
// holds the videos that All had checked.
func (v Verifier) All(ctx context.Context, progress func(int)) (all Report, err error) {
	for after := storage.VideoID(""); ; {
		videos, err := v.Store.Videos(ctx, after, 5*maxBatch)
		if err != nil || len(videos) == 0 {
			return all, err
		}

		for batch := range slices.Chunk(videos, maxBatch) {
			report, err := v.Videos(ctx, batch)
			if err != nil {
				return all, err
			}

			all.Checked += report.Checked
			all.DislikesHidden = all.DislikesHidden || report.DislikesHidden
			isCorrect := func(r Row) bool { return r.Drift() == 0 && !r.Changing && r.Unavailable == "" }
			all.Rows = append(all.Rows, slices.DeleteFunc(report.Rows, isCorrect)...)
			progress(all.Checked)
		}

		after = videos[len(videos)-1]
	}
}

// Videos verifies the given videos.
func (v Verifier) Videos(ctx context.Context, videos []storage.VideoID) (Report, error) {
	report := Report{Checked: len(videos), Rows: make([]Row, len(videos))}
	pending := make([]*Row, len(videos))
	for i, video := range videos {
		report.Rows[i].Video = video
		pending[i] = &report.Rows[i]
	}

	began, err := v.Store.Now(ctx)
	if err != nil {
		return report, err
	}

	for attempt := 1; ; attempt++ {
		for rows := range slices.Chunk(pending, maxBatch) {
			if err := v.compare(ctx, rows, began); err != nil {
				return report, err
			}
		}

		pending = slices.DeleteFunc(pending, func(r *Row) bool { return r.Stored != r.Recount || (r.Drift() == 0 && !r.Changing) })
		if v.WritesStopped || len(pending) == 0 || attempt == maxAttempts {
			break
		}
		storage.Sleep(ctx, retryBackoff)
	}

	report.DislikesHidden = slices.ContainsFunc(report.Rows, Row.hasHiddenDislikes)
	return report, nil
}

// compare fills each row with the video's stored counts, a recount of its reaction rows, and the counts that the
// nodes return. It sets Row.Changing if these values disagree and a second recount shows a concurrent write. began
// is the database's time at the start of the verification; see [Verifier.read].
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
			second, err := v.Store.Recount(ctx, row.Video)
			if err != nil {
				return err
			}
			row.Changing = second.Rows != row.Recount
		}
	}
	return nil
}

// addShown reads the counts from all nodes concurrently, and adds the counts to the rows.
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
				rows[j].Shown = append(rows[j].Shown, Shown{node, counts.GetLikes(), counts.Dislikes})
			case isDeleted(outcome.GetError()):
				rows[j].Deleted = true
			default:
				rows[j].Unavailable = node + ": " + outcome.GetError().GetMessage()
			}
		}
	}
	return nil
}

// read requests counts from one node. If v.WritesStopped is set, read retries until no count has an as-of time
// before began, the start of the verification. An older count could be a cached value that misses the last writes.
func (v Verifier) read(
	ctx context.Context, node string, request *likewisev1.BatchGetCountsRequest, began time.Time,
) (*likewisev1.BatchGetCountsResponse, error) {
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

		if !v.WritesStopped || !storage.Sleep(ctx, retryBackoff) {
			return nil, fmt.Errorf("asking %s for counts: %w", node, err)
		}
	}
}

func isDeleted(err *likewisev1.ItemError) bool { return err.GetCode() == "not_found" }
