package verify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeVideo holds a video's number of likes according to three sources: a recount of the reaction rows, the counts
// stored in the database, and the node's response.
type fakeVideo struct {
	rows, stored, shown int64
	// newLikes simulates concurrent writes: the video gains one like just before each of the next newLikes reads
	// of its counts.
	newLikes int
	// staleReads simulates an outdated cache: the next staleReads reads of the counts return 0 likes, as of an
	// hour ago.
	staleReads int
	errorCode  string // if not empty, the node returns this error in place of the counts
}

// fakeCluster acts as both the database and the only node.
type fakeCluster struct {
	likewisev1connect.ReactionServiceClient
	videos map[storage.VideoID]*fakeVideo
	err    error // the error of every call to the node
}

func (*fakeCluster) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (c *fakeCluster) Recount(_ context.Context, id storage.VideoID) (storage.Recount, error) {
	return storage.Recount{Rows: storage.Tally{Likes: c.videos[id].rows}, Stored: storage.Tally{Likes: c.videos[id].stored}}, nil
}

// Videos returns pages of at most two videos.
func (c *fakeCluster) Videos(_ context.Context, after storage.VideoID, _ int) ([]storage.VideoID, error) {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(c.videos)), func(id storage.VideoID) bool { return id <= after })
	return ids[:min(2, len(ids))], nil
}

func (c *fakeCluster) BatchGetCounts(_ context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	reply := &likewisev1.BatchGetCountsResponse{}
	for _, id := range req.GetVideoIds() {
		reply.Outcomes = append(reply.Outcomes, c.videos[storage.VideoID(id)].read())
	}
	return reply, c.err
}

func (v *fakeVideo) read() *likewisev1.CountsOutcome {
	if v.errorCode != "" {
		return &likewisev1.CountsOutcome{Outcome: &likewisev1.CountsOutcome_Error{Error: &likewisev1.ItemError{Code: v.errorCode, Message: v.errorCode}}}
	}
	if v.newLikes > 0 {
		v.newLikes, v.rows, v.stored, v.shown = v.newLikes-1, v.rows+1, v.stored+1, v.shown+1
	}
	counts := &likewisev1.Counts{Likes: v.shown, AsOf: timestamppb.Now()}
	if v.staleReads > 0 {
		v.staleReads--
		counts = &likewisev1.Counts{AsOf: timestamppb.New(time.Now().Add(-time.Hour))}
	}
	return &likewisev1.CountsOutcome{Outcome: &likewisev1.CountsOutcome_Counts{Counts: counts}}
}

func (c *fakeCluster) verifier() Verifier { return Verifier{Store: c, Nodes: Nodes{"eu-1": c}} }

func TestVerifier(t *testing.T) { // R51
	t.Parallel()
	type result struct {
		drift       int64
		changing    int
		deleted     bool
		unavailable string
	}
	for name, test := range map[string]struct {
		video         fakeVideo
		writesStopped bool
		want          result
	}{
		"accepts equal counts":                         {video: fakeVideo{rows: 3, stored: 3, shown: 3}},
		"detects a wrong count at a node":              {video: fakeVideo{rows: 3, stored: 3, shown: 4}, want: result{drift: 1}},
		"detects a wrong stored count":                 {video: fakeVideo{rows: 2, stored: 3, shown: 3}, want: result{drift: 2}},
		"compares again until a video stops changing":  {video: fakeVideo{newLikes: maxAttempts - 1}},
		"reports a changing video without drift":       {video: fakeVideo{newLikes: maxAttempts}, want: result{changing: 1}},
		"accepts a deleted video":                      {video: fakeVideo{rows: 3, stored: 3, errorCode: "not_found"}, want: result{deleted: true}},
		"checks the stored count of a deleted video":   {video: fakeVideo{rows: 2, stored: 3, errorCode: "not_found"}, want: result{drift: 1, deleted: true}},
		"reports a node that has no current counts":    {video: fakeVideo{errorCode: "unavailable"}, want: result{unavailable: "eu-1: unavailable"}},
		"waits for a current as-of after writes ended": {video: fakeVideo{rows: 3, stored: 3, shown: 3, staleReads: 3}, writesStopped: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				v := (&fakeCluster{videos: map[storage.VideoID]*fakeVideo{"cat": &test.video}}).verifier()
				v.WritesStopped = test.writesStopped
				report, err := v.Videos(t.Context(), []storage.VideoID{"cat"})
				require.NoError(t, err)
				row := report.Rows[0]
				require.Equal(t, test.want, result{row.Drift(), report.Changing(), row.Deleted, row.Unavailable})
			})
		})
	}
}

func TestVerifierAllReadsEveryPageAndOmitsCorrectVideos(t *testing.T) { // R51
	t.Parallel()
	cluster := &fakeCluster{videos: map[storage.VideoID]*fakeVideo{"a": {}, "b": {}, "c": {shown: 1}}}
	var progress []int
	report, err := cluster.verifier().All(t.Context(), func(checked int) { progress = append(progress, checked) })
	require.NoError(t, err)
	require.Equal(t, []int{2, 3}, progress)
	require.Equal(t, 3, report.Checked)
	require.Len(t, report.Rows, 1)
	require.EqualValues(t, "c", report.Wrong()[0].Video)
}

func TestVerifierErrorNamesUnreachableNode(t *testing.T) {
	t.Parallel()
	cluster := &fakeCluster{videos: map[storage.VideoID]*fakeVideo{"cat": {}}, err: errors.New("connection refused")}
	_, err := cluster.verifier().Videos(t.Context(), []storage.VideoID{"cat"})
	require.ErrorContains(t, err, "eu-1")
}
