package demo

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

// fakeDatabase stores the last write of each video.
type fakeDatabase struct {
	mu        sync.Mutex
	liked     map[string]bool
	writtenAt map[string]time.Time
	failures  int // the number of writes that will still fail
}

// fakeNode returns a video's previous count until the video's last write is older than lag.
type fakeNode struct {
	db     *fakeDatabase
	lag    time.Duration
	source likewisev1.CountSource
}

func (n fakeNode) SetReaction(_ context.Context, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	n.db.mu.Lock()
	defer n.db.mu.Unlock()
	if n.db.failures > 0 {
		n.db.failures--
		return nil, errors.New("the database is down")
	}
	n.db.liked[req.GetVideoId()], n.db.writtenAt[req.GetVideoId()] = req.GetReaction() == likewisev1.Reaction_LIKE, time.Now()
	return &likewisev1.SetReactionResponse{}, nil
}

func (n fakeNode) GetCounts(_ context.Context, req *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	n.db.mu.Lock()
	defer n.db.mu.Unlock()
	counts := &likewisev1.Counts{Source: n.source}
	if stale := time.Since(n.db.writtenAt[req.GetVideoId()]) < n.lag; n.db.liked[req.GetVideoId()] != stale {
		counts.Likes = 1
	}
	return &likewisev1.GetCountsResponse{Counts: counts}, nil
}

func TestProberMeasuresSlowestNodeOfEachRegion(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		failures        int
		usLag, usResult time.Duration
	}{
		"a lagging standby":             {0, 400 * time.Millisecond, 400 * time.Millisecond},
		"failed writes add no delay":    {20, 50 * time.Millisecond, 50 * time.Millisecond},
		"a count that never catches up": {0, time.Hour, probeTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				db := &fakeDatabase{liked: map[string]bool{}, writtenAt: map[string]time.Time{}, failures: tt.failures}
				p := newProber([]endpoint{
					{"eu", fakeNode{db, 0, likewisev1.CountSource_PRIMARY}},
					{"eu", fakeNode{db, 100 * time.Millisecond, likewisev1.CountSource_PRIMARY}},
					{"us", fakeNode{db, tt.usLag, likewisev1.CountSource_FOLLOWER}},
				}, probeInterval, "run")
				ctx, cancel := context.WithTimeout(t.Context(), probeTimeout/2) // ends during a probe that times out
				defer cancel()
				require.NoError(t, p.run(ctx))

				delays, reads := p.results()
				require.Equal(t, freshness{100, 100}, delays["eu"])
				require.InEpsilon(t, tt.usResult.Milliseconds(), delays["us"].SameRegion, 0.001)
				require.InEpsilon(t, tt.usResult.Milliseconds(), delays["us"].OtherRegions, 0.001)
				require.Positive(t, reads["eu"].Primary)
				require.Zero(t, reads["eu"].Follower)
				require.Positive(t, reads["us"].Follower)
				require.Zero(t, reads["us"].Primary)
			})
		})
	}
}

func TestProberWithoutProbesHasEmptyResults(t *testing.T) {
	t.Parallel()
	delays, reads := newProber([]endpoint{{region: "eu"}}, probeInterval, "run").results()
	require.Equal(t, map[string]freshness{}, delays, "a nil map would be null in JSON")
	require.Empty(t, reads)
}
