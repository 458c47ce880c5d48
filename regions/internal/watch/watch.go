// Package watch sends the newest counts of videos to many streams.
//
// A watcher is one open stream. One loop loads the counts of all watched videos at regular intervals; each pass
// is called a round. A round loads each video once, however many watchers it has. Each watcher has its own
// goroutine, which sends the newest counts if they have changed since its last message. So a slow watcher skips
// intermediate counts, needs no queue, and delays no other watcher.
package watch

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

const (
	// minInterval is the shortest pause between two rounds of loading the watched videos. It is a little longer than
	// the count cache's default refresh interval, so that each round makes the cache refresh its counts.
	minInterval = 350 * time.Millisecond
	// timePerItem limits a busy node to about 10,000 messages and 10,000 video loads per second. After loading all
	// videos, Run pauses for timePerItem times the number of open streams. Between two calls of Config.Load, it pauses
	// for timePerItem times loadChunk.
	timePerItem = 100 * time.Microsecond
	// keepAlive is the time between empty messages, which keep proxies from closing an idle stream.
	keepAlive = 15 * time.Second
	// maxVideos bounds the distinct videos that a node watches.
	maxVideos = 50_000
	// videosPerStream makes large streams count more towards Config.PerClient: a stream counts once for every
	// videosPerStream videos that it watches, rounded up.
	videosPerStream = 20
	// loadChunk is the number of videos in one call of Config.Load.
	loadChunk = 500
)

// Watch returns these errors when a limit on streams is reached. Their texts are sent to clients.
var (
	ErrNodeFull   = errors.New("this node has too many live streams; try again later, or poll")
	ErrClientFull = errors.New("this client has too many live streams; close some, or poll")
)

// Config configures a Hub.
type Config struct {
	// Load returns the counts or an error for each video, in the order of the videos. The Hub passes no duplicates.
	Load func(context.Context, []storage.VideoID) []*likewisev1.CountsOutcome
	// Now returns the database's time.
	Now func() time.Time
	// PerNode and PerClient limit the open streams.
	PerNode, PerClient int
}

// Hub holds the watched videos of a node. It is safe for concurrent use.
type Hub struct {
	cfg Config

	mu       sync.Mutex
	topics   map[storage.VideoID]*topic // guarded by mu
	clients  map[string]int             // guarded by mu
	watchers int                        // guarded by mu
	changed  chan struct{}              // guarded by mu; closed and replaced after a round with a new revision
}

// topic is one watched video.
type topic struct {
	video    storage.VideoID
	watchers int // guarded by Hub.mu
	latest   atomic.Pointer[value]
}

// value holds the newest outcome (the counts or an error) of a video. Its revision is incremented whenever the
// outcome must be sent to the video's watchers.
type value struct {
	outcome  *likewisev1.CountsOutcome
	revision int64
	// changedAt is the database's time at which this node first saw the current like and dislike counts.
	//
	// Normally watchers get a message only when the counts change. They get one more when the as-of time of the counts
	// passes changedAt. From that later as-of time, a client can tell that the counts include its own write.
	changedAt time.Time
}

// New returns a Hub.
func New(cfg Config) *Hub {
	return &Hub{cfg: cfg, topics: map[storage.VideoID]*topic{}, clients: map[string]int{}, changed: make(chan struct{})}
}

// Run loads the watched videos until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	for interval := minInterval; storage.Sleep(ctx, interval); {
		h.mu.Lock()
		topics := slices.Collect(maps.Values(h.topics))
		interval = max(minInterval, time.Duration(h.watchers)*timePerItem)
		h.mu.Unlock()

		changed := false
		for len(topics) > 0 { // in paced chunks, because other reads wait in the same queue of loads
			chunk := topics[:min(len(topics), loadChunk)]
			for i, outcome := range h.load(ctx, chunk) {
				changed = chunk[i].publish(outcome, h.cfg.Now()) || changed
			}
			if topics = topics[len(chunk):]; len(topics) > 0 && !storage.Sleep(ctx, loadChunk*timePerItem) {
				return
			}
		}
		if changed {
			h.mu.Lock()
			close(h.changed)
			h.changed = make(chan struct{})
			h.mu.Unlock()
		}
	}
}

// load returns the counts or an error for each topic's video. If ctx has ended, it returns nil, so that the error of
// one canceled stream is not published to the video's other watchers.
func (h *Hub) load(ctx context.Context, topics []*topic) []*likewisev1.CountsOutcome {
	videos := make([]storage.VideoID, len(topics))
	for i, t := range topics {
		videos[i] = t.video
	}
	if outcomes := h.cfg.Load(ctx, videos); ctx.Err() == nil {
		return outcomes
	}
	return nil
}

// publish stores the video's newest counts or error, and reports whether the video's watchers must be sent a
// message.
func (t *topic) publish(outcome *likewisev1.CountsOutcome, now time.Time) bool {
	if t.latest.CompareAndSwap(nil, &value{outcome, 1, now}) {
		return true
	}
	old := t.latest.Load()
	next := &value{outcome, old.revision, old.changedAt}
	switch was, is := old.outcome.GetCounts(), outcome.GetCounts(); {
	case is.GetLikes() != was.GetLikes(), is.GetDislikes() != was.GetDislikes(), outcome.GetError().GetCode() != old.outcome.GetError().GetCode():
		next.revision, next.changedAt = old.revision+1, now
	case is.GetAsOf().AsTime().After(old.changedAt) && !was.GetAsOf().AsTime().After(old.changedAt):
		next.revision++
	}
	t.latest.Store(next)
	return next.revision != old.revision
}

// Watch sends the counts of all videos in one message, and then each change, until ctx ends or send
// fails. The videos must be distinct. If client is empty, Config.PerClient does not apply.
func (h *Hub) Watch(ctx context.Context, client string, videos []storage.VideoID, send func(*likewisev1.WatchCountsResponse) error) error {
	topics, err := h.join(client, videos)
	if err != nil {
		return err
	}
	defer h.leave(client, topics)
	unloaded := slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool { return t.latest.Load() != nil })
	for i, outcome := range h.load(ctx, unloaded) {
		unloaded[i].latest.CompareAndSwap(nil, &value{outcome, 1, h.cfg.Now()})
	}
	sent, idle := make([]int64, len(topics)), time.NewTicker(keepAlive)
	defer idle.Stop()
	for ctx.Err() == nil && err == nil {
		h.mu.Lock()
		changed := h.changed
		h.mu.Unlock()
		if outcomes := takeNew(topics, sent); len(outcomes) > 0 {
			if err := send(&likewisev1.WatchCountsResponse{Outcomes: outcomes}); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-idle.C:
			err = send(&likewisev1.WatchCountsResponse{})
		case <-ctx.Done():
		}
	}
	return errors.Join(err, context.Cause(ctx))
}

// takeNew returns the outcomes (counts or errors) that a stream has not sent yet. sent[i] is the last revision
// of topics[i] that the stream has sent. takeNew updates sent[i] for each outcome that it returns.
func takeNew(topics []*topic, sent []int64) (outcomes []*likewisev1.CountsOutcome) {
	for i, t := range topics {
		if v := t.latest.Load(); v.revision != sent[i] {
			outcomes, sent[i] = append(outcomes, v.outcome), v.revision
		}
	}
	return outcomes
}

// weight returns how much of the limit Config.PerClient is used by one stream that watches the given number of
// videos.
func weight(videos int) int { return 1 + (videos-1)/videosPerStream }

func (h *Hub) join(client string, videos []storage.VideoID) ([]*topic, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isNew := func(video storage.VideoID) bool { return h.topics[video] == nil }
	switch {
	case client != "" && h.clients[client] >= h.cfg.PerClient:
		return nil, ErrClientFull
	case h.watchers >= h.cfg.PerNode, len(h.topics) >= maxVideos && slices.ContainsFunc(videos, isNew):
		return nil, ErrNodeFull
	}
	h.watchers++
	h.clients[client] += weight(len(videos))
	topics := make([]*topic, len(videos))
	for i, video := range videos {
		if isNew(video) {
			h.topics[video] = &topic{video: video}
		}
		topics[i] = h.topics[video]
		topics[i].watchers++
	}
	return topics, nil
}

func (h *Hub) leave(client string, topics []*topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watchers--
	if h.clients[client] -= weight(len(topics)); h.clients[client] == 0 {
		delete(h.clients, client)
	}
	for _, t := range topics {
		if t.watchers--; t.watchers == 0 {
			delete(h.topics, t.video)
		}
	}
}

// Watchers returns the number of open streams.
func (h *Hub) Watchers() float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return float64(h.watchers)
}
