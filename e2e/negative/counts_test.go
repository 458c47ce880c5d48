//go:build unguarded

package negative

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

// eager makes nodes load counts at every look, and take old ones, so that all that
// they learn is shown.
var eager = []string{"--counts-refresh", "1ms", "--counts-max-age", "60s"}

const (
	fans  = 12 // people who like, at once
	likes = 60 // of each fan, in an act
	shows = 40 // videos of one question
)

// audience likes videos, and looks at what is shown of them.
type audience struct {
	*arena
	ledger *check.LikeTracker
	ops    atomic.Int64

	mu   sync.Mutex
	seen []check.Violation // guarded by mu
}

func (a *arena) audience() *audience {
	a.acts++
	return &audience{arena: a, ledger: check.NewLikeTracker()}
}

// cheer has fans like videos, each of them once and for good, until all have or
// something was noticed. door is where a fan goes.
func (p *audience) cheer(t *testing.T, videos int, door func(fan int) int) {
	var all sync.WaitGroup
	for fan := range fans {
		all.Go(func() {
			for i := 0; i < likes && !p.noticed(); i++ {
				user := storage.UserID(fmt.Sprintf("fan-%d-%d-%d", p.acts, fan, i))
				p.like(t.Context(), door(fan), p.video(fan+i, videos), user)
			}
		})
	}
	all.Wait()
}

func (p *audience) video(i, of int) storage.VideoID {
	return storage.VideoID(fmt.Sprintf("cheered-%d-%d", p.acts, i%of))
}

func (p *audience) like(ctx context.Context, door int, video storage.VideoID, user storage.UserID) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p.ledger.Begin(video)
	_, err := p.doors[door].SetReaction(verify.WithToken(ctx, token(user)),
		&likewisev1.SetReactionRequest{VideoId: string(video), Reaction: likewisev1.Reaction_LIKE})
	if err == nil { // otherwise it was not acknowledged, and is promised nothing
		p.ledger.Acknowledge(video)
	}
	p.ops.Add(1)
}

// look asks a door for the counts of videos again and again, until ctx ends or
// something was noticed.
func (p *audience) look(ctx context.Context, door, videos int) {
	req := &likewisev1.BatchGetCountsRequest{}
	for i := range videos {
		req.VideoIds = append(req.VideoIds, string(p.video(i, videos)))
	}
	for ctx.Err() == nil && !p.noticed() {
		reply, err := p.doors[door].BatchGetCounts(ctx, req)
		if err != nil {
			continue // it says nothing
		}
		p.ops.Add(1)
		for _, item := range reply.GetOutcomes() {
			if counts := item.GetCounts(); counts != nil {
				p.judge(check.LikeCount{
					Video: storage.VideoID(item.GetVideoId()), Origin: p.nodes[door].Name() + " by " + counts.GetSource().String(),
					Likes: counts.GetLikes(), AsOf: counts.GetAsOf().AsTime(),
				})
			}
		}
	}
}

func (p *audience) judge(r check.LikeCount) {
	found := p.ledger.Check(r)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = append(p.seen, found...)
}

func (p *audience) noticed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.seen) > 0
}

// while runs something while people look at the counts of videos at some doors, and
// returns what they noticed.
func (p *audience) while(t *testing.T, doors []int, videos int, run func()) (int, []finding) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var looking sync.WaitGroup
	for _, door := range doors {
		looking.Go(func() { p.look(ctx, door, videos) })
	}
	run()
	stop()
	looking.Wait()
	return int(p.ops.Load()), findings(p.seen)
}

// readSlowly has fans like videos at one node, while people look at all of them at
// another one, which asks a standby. The videos have so many counter shards that the
// standby goes on replaying while it adds them up.
func readSlowly(t *testing.T, a *arena) (int, []finding) {
	p := a.audience()
	const writer, reader = 0, 1
	for i := range shows {
		_, err := a.conn.Exec(t.Context(), `INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
			SELECT $1, slot, 0, 0, 1, now() FROM generate_series(0, 255) AS slot`, string(p.video(i, shows)))
		require.NoError(t, err)
	}
	return p.while(t, []int{reader}, shows, func() {
		p.cheer(t, shows, func(int) int { return writer })
	})
}

// pushLate has fans like a video in both regions, while people look there. What a
// write has left of a counter shard comes to the other region a while after its
// commit.
func pushLate(t *testing.T, a *arena) (int, []finding) {
	p := a.audience()
	return p.while(t, []int{0, 1}, 1, func() {
		p.cheer(t, 1, func(fan int) int { return fan % len(p.doors) })
	})
}
