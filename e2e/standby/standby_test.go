package standby

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

const (
	// still is how long the standby of one region replays nothing.
	still = 20 * time.Second
	// enough is how many answers are checked at least.
	enough = 100_000
	// defaultMaxAge is how old counts may be on PostgreSQL to callers who do not
	// say, in a deployment without flags.
	defaultMaxAge = 2 * time.Second
	// answered is how many counts a node has answered, by whose they were.
	answered   = "likewise_regions_counts_total"
	ofFollower = `source="follower"`
	ofWriter   = `source="writer"`
)

// R42: counts are read in the region, and say how old they are. People like and
// look all the time, and every answer that they get is checked.
func TestCountsOfALaggingStandbyAreHonest(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	p := d.populate(t, 200*time.Millisecond, 60*time.Millisecond)
	us := d.standbys["us"]

	t.Run("a region answers from its own standby", func(t *testing.T) {
		for _, region := range []string{"us", "ap"} {
			d.awaitFollower(t, region)
			require.Positive(t, d.metric(t, region, answered, ofFollower))
			require.Positive(t, d.metric(t, region, "likewise_storage_follower_reads_total", `outcome="answered"`))
		}
		counts := d.counts(t, primaryRegion, &likewisev1.GetCountsRequest{VideoId: string(video(0))})
		require.Equal(t, likewisev1.CountSource_WRITER, counts.GetSource(), "it has the primary")
		require.Zero(t, d.metric(t, primaryRegion, answered, ofFollower))
	})

	require.NoError(t, us.PauseReplay(t.Context()))
	paused := time.Now()
	t.Cleanup(func() { _ = us.ResumeReplay(context.WithoutCancel(t.Context())) }) // closed at once otherwise, too

	t.Run("while it stands still, age grows second by second", func(t *testing.T) {
		d.watchItAge(t, paused)
		until(t, 100*time.Millisecond, func() bool {
			return d.metric(t, "us", "likewise_storage_follower_lag_seconds") >= still.Seconds() &&
				d.metric(t, "us", "likewise_storage_follower_state", `state="paused"`) == 1
		})
		d.awaitFollower(t, "ap") // the other region's goes on
	})
	t.Run("who asks for younger counts gets them from the writer's side", func(t *testing.T) {
		before, asked := d.metric(t, "us", answered, ofWriter), time.Now()
		young := d.counts(t, "us", &likewisev1.GetCountsRequest{VideoId: "younger", MaxStaleness: durationpb.New(time.Second)})
		require.Equal(t, likewisev1.CountSource_WRITER, young.GetSource())
		require.Less(t, asked.Sub(young.GetAsOf().AsTime()), time.Second+50*time.Millisecond)

		const id = "liked-meanwhile"
		require.NoError(t, p.like(t.Context(), d.door(primaryRegion), id, "alice"))
		p.mu.Lock()
		token := p.token // of that like or of a later one
		p.mu.Unlock()
		own := d.counts(t, "us", &likewisev1.GetCountsRequest{VideoId: id, ConsistencyToken: token})
		require.EqualValues(t, 1, own.GetLikes())
		require.Equal(t, likewisev1.CountSource_WRITER, own.GetSource())
		require.Greater(t, d.metric(t, "us", answered, ofWriter), before)
	})
	t.Run("after it goes on, counts are young again within 2 s", func(t *testing.T) {
		took := d.recover(t)
		for try := 2; took > 2*time.Second && try <= 5; try++ { // it may have been the machine
			t.Logf("took %s", took)
			require.NoError(t, us.PauseReplay(t.Context()))
			wait(t.Context(), 2*defaultMaxAge)
			took = d.recover(t)
		}
		t.Logf("took %s", took)
		require.LessOrEqual(t, took, 2*time.Second)
	})
	t.Run("no answer lacks a write that was acknowledged before its as-of", func(t *testing.T) {
		until(t, 100*time.Millisecond, func() bool {
			return p.checks.Load() >= enough && p.followed.Load() >= enough/4 && p.likes.Load() >= 1000
		})
		p.leave()
		t.Logf("%d likes; %d answers checked, %d of them a follower's", p.likes.Load(), p.checks.Load(), p.followed.Load())
		require.Empty(t, check.Report(p.found()))
	})
	t.Run("in the quiet all regions show what the rows say", func(t *testing.T) {
		rows := d.recount(t)
		for _, n := range d.Nodes() {
			until(t, 100*time.Millisecond, func() bool { return maps.Equal(rows, d.shown(t.Context(), n.Region())) })
		}
	})
}

// recount is how many like each video, by the rows.
func (d *deployment) recount(t *testing.T) map[storage.VideoID]int64 {
	t.Helper()
	store, likes := storagetest.Open(t, d.url), make(map[storage.VideoID]int64)
	for i := range videos {
		recount, err := store.Recount(t.Context(), video(i))
		require.NoError(t, err)
		likes[video(i)] = recount.Rows.Likes
	}
	return likes
}

// shown is how many like each video, as a region answers; nothing of those that
// it refuses.
func (d *deployment) shown(ctx context.Context, region string) map[storage.VideoID]int64 {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	likes := make(map[storage.VideoID]int64)
	for first := 0; first < videos; first += batch {
		req := &likewisev1.BatchGetCountsRequest{}
		for i := range batch {
			req.VideoIds = append(req.VideoIds, string(video(first+i)))
		}
		reply, _ := d.door(region).BatchGetCounts(ctx, req) // an error has no outcomes
		for _, item := range reply.GetOutcomes() {
			if counts := item.GetCounts(); counts != nil {
				likes[storage.VideoID(item.GetVideoId())] = counts.GetLikes()
			}
		}
	}
	return likes
}

// watchItAge asks once a second for a video that nobody asks for otherwise. A
// standby that does not answer in time is passed over, and what the writer's side
// says then stays: so another video is asked for after that.
func (d *deployment) watchItAge(t *testing.T, paused time.Time) {
	t.Helper()
	id := "watched"
	standsAt, last := time.Time{}, time.Duration(0)
	for passedOver := 0; time.Since(paused) < still || last < still; wait(t.Context(), time.Second) {
		counts := d.counts(t, "us", &likewisev1.GetCountsRequest{VideoId: id})
		if counts.GetSource() == likewisev1.CountSource_WRITER {
			passedOver++
			require.Less(t, passedOver, 5, "the standby is up")
			id = fmt.Sprintf("watched-%d", passedOver)
			continue
		}
		if standsAt.IsZero() {
			standsAt = counts.GetAsOf().AsTime()
			require.True(t, standsAt.Before(paused))
		} else {
			require.GreaterOrEqual(t, age(counts), last+time.Second)
		}
		require.Equal(t, standsAt, counts.GetAsOf().AsTime(), "nothing new was replayed")
		last = age(counts)
	}
	t.Logf("in the end counts are %s old", last)
}

// recover lets the standby of us go on, and returns how long it took until
// counts of it are as young as they are by default.
func (d *deployment) recover(t *testing.T) time.Duration {
	t.Helper()
	require.NoError(t, d.standbys["us"].ResumeReplay(t.Context()))
	resumed := time.Now()
	d.awaitFollower(t, "us")
	return time.Since(resumed)
}

// awaitFollower asks a region for counts until they are its own standby's, and
// as young as they are by default.
func (d *deployment) awaitFollower(t *testing.T, region string) {
	t.Helper()
	until(t, 20*time.Millisecond, func() bool {
		counts, _ := d.ask(t.Context(), region, &likewisev1.GetCountsRequest{VideoId: "awaited"}) // an error has no source
		return counts.GetSource() == likewisev1.CountSource_FOLLOWER && age(counts) < defaultMaxAge
	})
}

// counts asks until there is an answer: on a busy machine there may be none in
// time.
func (d *deployment) counts(t *testing.T, region string, req *likewisev1.GetCountsRequest) (counts *likewisev1.Counts) {
	t.Helper()
	until(t, 100*time.Millisecond, func() bool {
		var err error
		counts, err = d.ask(t.Context(), region, req)
		return err == nil
	})
	return counts
}

func (d *deployment) ask(ctx context.Context, region string, req *likewisev1.GetCountsRequest) (*likewisev1.Counts, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reply, err := d.door(region).GetCounts(ctx, req)
	return reply.GetCounts(), err
}

// age is how old counts are now. The database's clock is this machine's.
func age(counts *likewisev1.Counts) time.Duration { return time.Since(counts.GetAsOf().AsTime()) }
