package workload

import (
	"fmt"
	"slices"
	"time"

	"likewise/storage"
)

const (
	likeOnlyVideos = 8
	// maxBatch is the API's limit on the number of videos in one batch request.
	maxBatch = 100
)

// contendedStep returns a client's next action: a Set or Get of one of the few keys that all clients use at once.
func (g *generator) contendedStep() step {
	n := g.rng.IntN(g.cfg.Mix.ContendedKeys)
	key := Key{g.video("contended-%d", n), storage.UserID(fmt.Sprintf("user%s-contended-%d", g.cfg.RunID, n))}
	set := g.set(key, g.anyReaction())
	copies := 1

	switch percent := g.rng.IntN(100); {
	case percent < 25:
		return g.get(key)
	case percent < 35:
		set.IdempotencyKey = g.newIdempotencyKey()
		copies = 2
	case percent < 50:
		set.IdempotencyKey = g.newIdempotencyKey()
	case percent < 65:
		set.Expected = new(g.lastResult[key].Version)
	}

	g.keepForReplay(set)
	return step{requests: slices.Repeat([]request{set}, copies)}
}

func (g *generator) keepForReplay(set request) {
	if set.IdempotencyKey != "" {
		g.replayable = addToSample(g.rng, g.replayable, set, maxReplayable)
	}
}

// replayStep returns an action that resends an earlier Set with its original idempotency key. Half of these Sets go to
// another region. A quarter get a different argument, to test that the service rejects a reused idempotency key.
func (g *generator) replayStep() step {
	set := pick(g.rng, g.replayable...)
	set.region = pick(g.rng, g.home, g.otherRegion())
	set.believed = g.lastResult[set.Key].Reaction
	set.firstTimeout = 0

	switch roll := g.rng.IntN(8); {
	case roll == 0:
		set.Desired = opposite(set.Desired)
	case roll == 1 && set.Expected == nil:
		set.Expected = new(int64(1))
	case roll == 1:
		set.Expected = new(*set.Expected + 1)
	}

	return step{requests: []request{set}}
}

// likeOnlyStep returns an action that likes a video or reads its counts. The likes of these videos are never undone, so
// their counts only rise. That lets a checker compute a tight lower and upper bound for each count that is read.
func (g *generator) likeOnlyStep() step {
	if g.chance(0.5) {
		return g.countReadStep(g.likeOnlyVideo(g.rng.IntN(likeOnlyVideos)))
	}

	user := storage.UserID(fmt.Sprintf("fan%s-%d-%d", g.cfg.RunID, g.client, g.likeOnlyWrites/likeOnlyVideos))
	set := g.set(Key{g.likeOnlyVideo(g.likeOnlyWrites % likeOnlyVideos), user}, storage.Like)
	g.likeOnlyWrites++
	if g.chance(0.5) {
		set.IdempotencyKey = g.newIdempotencyKey()
	}
	return step{requests: []request{set}}
}

// toggledStep returns a client's next action: a Set, Get or count read of the video that the workload's administrator
// keeps disabling and enabling.
func (g *generator) toggledStep() step {
	key := Key{g.toggledVideo(), g.anyUser()}
	set := g.set(key, g.anyReaction())

	switch percent := g.rng.IntN(100); {
	case percent < 30:
		return g.plainCountRead(key)
	case percent < 45:
		return g.get(key)
	case percent < 70:
		set.IdempotencyKey = g.newIdempotencyKey()
	}

	g.keepForReplay(set)
	return step{requests: []request{set}}
}

// countReadStep returns an action that reads a video's counts. The read sometimes carries the consistency token of an
// earlier Set. In that case it reads the video that the Set wrote, and ignores the parameter video.
func (g *generator) countReadStep(video storage.VideoID) step {
	req := &countRequest{user: g.anyUser(), region: g.home}
	switch {
	case g.chance(g.cfg.Mix.MaxStalenessShare):
		req.maxStaleness = pick(g.rng, 100*time.Millisecond, 500*time.Millisecond, time.Second, 3*time.Second)
	case len(g.ackedWrites) > 0 && g.chance(g.cfg.Mix.TokenShare):
		req.tokenOf = pick(g.rng, g.ackedWrites...)
		req.region = pick(g.rng, g.home, g.otherRegion(), g.otherRegion())
		video = req.tokenOf.Key.Video
	}

	req.videos = []storage.VideoID{video}
	if g.chance(g.cfg.Mix.BatchShare) {
		req.videos = g.batchOf(video)
	}
	return step{countRead: req}
}

// batchOf returns up to maxBatch distinct videos, beginning with first.
// Most of the videos have consecutive numbers, like the videos on a web page.
func (g *generator) batchOf(first storage.VideoID) []storage.VideoID {
	videos := []storage.VideoID{first}
	start := g.rng.IntN(g.cfg.Videos)
	for i := range g.rng.IntN(maxBatch) {
		video := g.video("video-%04d", (start+i)%g.cfg.Videos)
		if i%4 == 0 {
			video = g.anyVideo()
		}
		if !slices.Contains(videos, video) {
			videos = append(videos, video)
		}
	}
	return videos
}

// anyVideo picks a random video from three groups: the videos that only ever get likes, the videos that this client has
// written to, and the most popular video ([HotVideo]).
func (g *generator) anyVideo() storage.VideoID {
	switch roll := g.rng.IntN(4); {
	case roll == 0 && g.cfg.Mix.LikeOnlyShare > 0:
		return g.likeOnlyVideo(g.rng.IntN(likeOnlyVideos))
	case roll < 3 && len(g.usedKeys) > 0:
		return pick(g.rng, g.usedKeys...).Video
	default:
		return g.hotVideo()
	}
}

func (g *generator) likeOnlyVideo(n int) storage.VideoID { return g.video("like-only-%d", n) }

func (g *generator) anyReaction() storage.Reaction {
	return pick(g.rng, storage.None, storage.Like, storage.Dislike)
}
