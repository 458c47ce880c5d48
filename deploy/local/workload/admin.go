package workload

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
)

// adminTimeout bounds one change of a video's state, which waits for every write
// in flight.
const adminTimeout = 15 * time.Second

// admin disables and enables one video after the other. What becomes of one whose
// state is unknown is left open: the next one takes its place.
type admin struct {
	*Traffic
	serial atomic.Int64 // of the video
}

func (t *Traffic) shutVideo() string {
	return fmt.Sprintf("%sshut-%d", t.cfg.Prefix, t.admin.serial.Load())
}

// run goes on until ctx ends. A call that has begun is finished.
func (a *admin) run(ctx context.Context) {
	for turn := uint64(0); ctx.Err() == nil; turn++ {
		state := likewisev1.VideoState_DISABLED
		if turn%2 == 1 {
			state = likewisev1.VideoState_ACTIVE
		}
		outcome := Failed
		for outcome == Failed && ctx.Err() == nil {
			outcome = a.set(context.WithoutCancel(ctx), turn, state)
			pause(ctx, a.cfg.More.ShutPause)
		}
		if outcome == Unknown {
			a.serial.Add(1)
			turn |= 1 // the next one is active
		}
	}
}

// set brings the video to a state, in one region after the other.
func (a *admin) set(ctx context.Context, turn uint64, state likewisev1.VideoState) Outcome {
	d := a.regions[turn%uint64(len(a.regions))]
	c := Change{Video: a.shutVideo(), State: state, Start: a.history.Now()}
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	ctx, sent := watched(WithToken(ctx, a.cfg.More.AdminToken))
	_, c.Err = d.admins[d.next()%uint64(len(d.admins))].SetVideoState(ctx, &likewisev1.SetVideoStateRequest{VideoId: c.Video, State: state})
	c.End = a.history.Now()
	if c.Outcome = judge(c.Err).outcome; c.Outcome == Unknown && !sent.Load() {
		c.Outcome = Failed
	}
	a.history.AddChange(c)
	return c.Outcome
}
