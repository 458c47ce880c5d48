package workload

import (
	"context"
	"fmt"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

const (
	toggleInterval = time.Second
	// toggleTimeout limits one SetVideoState call. It is long, because the service waits for all in-flight writes to
	// the video before it replies.
	toggleTimeout = 15 * time.Second
)

// toggledVideo returns the video that the admin client currently disables and enables.
func (w *Workload) toggledVideo() storage.VideoID {
	return storage.VideoID(fmt.Sprintf("%stoggled-%d", w.cfg.VideoPrefix, w.toggled.Load()))
}

// toggleVideos is the admin client. It alternately disables and enables a video until ctx ends.
func (w *Workload) toggleVideos(ctx context.Context) {
	change := StateChange{Video: w.toggledVideo()}
	for turn := 0; ctx.Err() == nil; turn++ {
		switch w.setVideoState(context.WithoutCancel(ctx), w.regions[turn%len(w.regions)], change) {
		case OK:
			change.Active = !change.Active
		case Unknown:
			// The call may still take effect at any later time, so a checker can no longer tell whether this video is
			// enabled. Switch to a new video.
			w.toggled.Add(1)
			change = StateChange{Video: w.toggledVideo()}
		}

		storage.Sleep(ctx, toggleInterval)
	}
}

// setVideoState sends a state change to the region's next node, and records the change.
func (w *Workload) setVideoState(ctx context.Context, r *region, change StateChange) Outcome {
	req := &likewisev1.SetVideoStateRequest{VideoId: string(change.Video), State: likewisev1.VideoState_DISABLED}
	if change.Active {
		req.State = likewisev1.VideoState_ACTIVE
	}

	ctx, cancel := context.WithTimeout(ctx, toggleTimeout)
	defer cancel()
	ctx, outcomeOf := traceWrite(verify.WithToken(ctx, w.cfg.Mix.AdminToken))

	change.Call = w.history.Now()
	_, err := r.admins[int(r.turn.Add(1))%len(r.admins)].SetVideoState(ctx, req)
	change.Return = w.history.Now()
	change.Outcome = outcomeOf(err)

	w.history.addStateChange(change)
	return change.Outcome
}
