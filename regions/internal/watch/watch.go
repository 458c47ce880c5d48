// Package watch sends the newest counts of videos to many streams.
//
// One loop loads every watched video once per round, regardless of the number of its
// watchers. Each watcher then compares revisions in its own goroutine. So a slow
// watcher skips values, has no queue, and delays no other watcher.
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
	// minInterval is the shortest time between rounds. The count cache refreshes a little more often.
	minInterval = 350 * time.Millisecond
	// timePerItem stretches the rounds of a busy node, to at most 10,000 messages and loads a second.
	timePerItem = 100 * time.Microsecond
	// keepAlive is the time between empty messages, which keep proxies from closing an idle stream.
	keepAlive = 15 * time.Second
	// maxVideos bounds the distinct videos that a node watches.
	maxVideos = 50_000
	// videosPerStream is the number of videos that count as one stream of a client.
	videosPerStream = 20
	// loadChunk is the number of videos in one call of Config.Load.
	loadChunk = 500
)

// The errors of the limits. Clients may read their texts.
var (
	ErrNodeFull   = errors.New("this node has too many live streams; try again later, or poll")
	ErrClientFull = errors.New("this client has too many live streams; close some, or poll")
)

// Config configures a Hub.
type Config struct {
	// Load returns one outcome for each of the distinct videos, in order.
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

// value is the newest outcome of a video. The revision rises whenever watchers must receive the outcome.
type value struct {
	outcome  *likewisev1.CountsOutcome
	revision int64
	// changedAt is when the node first saw these numbers. The revision rises once more when
	// the as-of passes that time. A client then knows that the numbers include its own write.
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

// load returns nil if ctx has ended. The outcomes would then hold ctx's error, which other watchers must not receive.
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

// publish stores an outcome, and reports whether watchers must get it.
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

// takeNew returns the outcomes whose revision differs from the revision in sent, and updates sent.
func takeNew(topics []*topic, sent []int64) (outcomes []*likewisev1.CountsOutcome) {
	for i, t := range topics {
		if v := t.latest.Load(); v.revision != sent[i] {
			outcomes, sent[i] = append(outcomes, v.outcome), v.revision
		}
	}
	return outcomes
}

// weight returns the number of streams that one call with so many videos counts as.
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
