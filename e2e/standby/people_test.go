package standby

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage"
)

const (
	videos           = 200
	batch            = 100 // videos of one question
	writersPerRegion = 4
)

// people like videos in every region, and look at the counts of them.
type people struct {
	*deployment
	ledger *check.LikeTracker
	run    sync.WaitGroup
	stop   context.CancelFunc

	mu         sync.Mutex
	violations []check.Violation // guarded by mu
	token      string            // guarded by mu; of a like that was acknowledged
	tokenOf    storage.VideoID   // guarded by mu; the video it was of

	likes    atomic.Int64 // that were acknowledged
	checks   atomic.Int64 // of answers
	followed atomic.Int64 // of those that a follower answered
}

// populate lets people act until the test has ended, or until they are stopped.
func (d *deployment) populate(t *testing.T, pauseOfWriters, pauseOfReaders time.Duration) *people {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	p := &people{deployment: d, ledger: check.NewLikeTracker(), stop: stop}
	t.Cleanup(p.leave)
	for _, n := range d.Nodes() {
		door := d.door(n.Region())
		for i := range writersPerRegion {
			p.run.Go(func() { p.write(ctx, door, fmt.Sprintf("%s-%d", n.Region(), i), pauseOfWriters) })
		}
		p.run.Go(func() { p.look(ctx, door, n.Region(), pauseOfReaders) })
	}
	return p
}

// leave stops everybody, and returns when they have.
func (p *people) leave() {
	p.stop()
	p.run.Wait()
}

func (p *people) write(ctx context.Context, door likewisev1connect.ReactionServiceClient, name string, pause time.Duration) {
	for i := 0; ctx.Err() == nil; i++ {
		// One that fails was not acknowledged, and is promised nothing.
		if p.like(context.WithoutCancel(ctx), door, video(rand.IntN(videos)), fmt.Sprintf("%s-%d", name, i)) == nil {
			p.likes.Add(1)
		}
		wait(ctx, pause)
	}
}

// like likes a video for the first and only time of a user.
func (p *people) like(ctx context.Context, door likewisev1connect.ReactionServiceClient, id storage.VideoID, user string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	bearer, err := token(user)
	if err != nil {
		return err
	}
	p.ledger.Begin(id)
	reply, err := door.SetReaction(verify.WithToken(ctx, bearer), &likewisev1.SetReactionRequest{
		VideoId: string(id), Reaction: likewisev1.Reaction_LIKE,
	})
	if err != nil {
		return err
	}
	p.ledger.Acknowledge(id)
	p.note(func() { p.token, p.tokenOf = reply.GetConsistencyToken(), id })
	return nil
}

func (p *people) note(what func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	what()
}

// look asks for the counts of videos at random and checks every answer. Half of
// the videos are asked for without a bound, so that an old answer of the standby
// is not replaced by a young one of the writer's side; of the others, some are
// asked for with one.
func (p *people) look(ctx context.Context, door likewisev1connect.ReactionServiceClient, region string, pause time.Duration) {
	for ctx.Err() == nil {
		req := &likewisev1.BatchGetCountsRequest{}
		bounded := rand.IntN(2)
		for _, i := range rand.Perm(videos / 2)[:batch] {
			req.VideoIds = append(req.VideoIds, string(video(2*i+bounded)))
		}
		if bounded == 1 {
			p.bound(req)
		}
		p.judge(ctx, door, region, req)
		wait(ctx, pause)
	}
}

// bound asks for counts of the last two seconds, of this moment, or with a like
// that was acknowledged; or leaves it.
func (p *people) bound(req *likewisev1.BatchGetCountsRequest) {
	switch rand.IntN(8) {
	case 0:
		req.MaxStaleness = durationpb.New(2 * time.Second)
	case 1:
		req.MaxStaleness = durationpb.New(100 * time.Millisecond)
	case 2:
		p.note(func() { req.ConsistencyToken = p.token })
	}
}

// judge checks the answers. An item may be refused: nothing was said of it then.
func (p *people) judge(ctx context.Context, door likewisev1connect.ReactionServiceClient, region string, req *likewisev1.BatchGetCountsRequest) {
	call, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reply, err := door.BatchGetCounts(call, req)
	if err != nil {
		return
	}
	for _, item := range reply.GetOutcomes() {
		counts := item.GetCounts()
		if counts == nil {
			continue
		}
		found := p.ledger.Check(check.LikeCount{
			Video: storage.VideoID(item.GetVideoId()), Origin: region + " by " + counts.GetSource().String(),
			Likes: counts.GetLikes(), AsOf: counts.GetAsOf().AsTime(),
		})
		p.note(func() { p.violations = append(p.violations, found...) })
		p.checks.Add(1)
		if counts.GetSource() == likewisev1.CountSource_FOLLOWER {
			p.followed.Add(1)
		}
	}
}

// found returns what was found wrong so far.
func (p *people) found() []check.Violation {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.violations
}

// wait waits for d or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
