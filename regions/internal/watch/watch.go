// Package watch sends the newest counts of videos to many streams.
//
// A watcher is one open stream. After each poll of the count cache, one loop compares the cached counts of the watched
// videos with their previous counts, and wakes the watchers of the changed videos. That loop never waits for the
// database. Other goroutines reload the videos that miss the cache: see reload.go.
//
// Each watcher has its own goroutine, which sends the newest counts if they have changed since its last message.
// So a slow watcher skips intermediate counts, needs no queue, and delays no other watcher.
package watch

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

const (
	// timePerMessage limits a busy node to about 10,000 messages per second. After a poll, Run pauses for
	// timePerMessage times the number of watchers that got new counts.
	timePerMessage = 100 * time.Microsecond
	// keepAlive is the time between empty messages, which keep proxies from closing an idle stream.
	keepAlive = 15 * time.Second
	// maxVideos bounds the distinct videos that a node watches.
	maxVideos = 50_000
	// reservedVideos is extra capacity on top of maxVideos. Only streams that watch at most videosPerStream videos
	// may use it. An ordinary web page can then still open a stream after large streams have used up maxVideos.
	reservedVideos = 10_000
	// signedInVideos is further capacity, which only signed-in clients may use. It exceeds reservedVideos, so that
	// the small streams of other clients leave room for large streams too.
	signedInVideos = 15_000
	// videosPerStream makes large streams count more towards Config.PerClient: a stream counts once for every
	// videosPerStream videos that it watches, rounded up.
	videosPerStream = 20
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
	// Track returns a new Tracker of a video.
	Track func(storage.VideoID) Tracker
	// Polled returns a channel that is closed when the count cache has ended its next poll.
	Polled func() <-chan struct{}
	// Now returns the database's time.
	Now func() time.Time
	// PerNode is the maximum number of open streams on this node. PerClient is the maximum for one client; a stream
	// that watches many videos counts as several streams towards PerClient.
	PerNode, PerClient int
}

// Tracker reads one video from the count cache, and never waits for the database.
type Tracker interface {
	// Counts returns nil if the video needs Config.Load.
	Counts() *likewisev1.Counts
	// Unchanged reports cheaply whether Counts would repeat its last result, apart from the as-of.
	Unchanged(now time.Time) bool
}

// Client identifies the owner of a stream.
type Client struct {
	// Key names a user, a network address or a connection.
	Key string
	// LimitStreams says whether Config.PerClient limits this client's open streams.
	LimitStreams bool
	// ReloadRate is how many videos a second the Hub may reload for this client's open streams. 0 means no limit.
	ReloadRate int
	Class      Class
}

// Class separates signed-in clients from guests. The Hub reloads videos for each class separately, so guests cannot
// use up the reloads of signed-in clients.
type Class int

const (
	// Guest is a visitor, or a client without a token.
	Guest Class = iota
	// SignedIn clients may also use the last tenth of Config.PerNode, and signedInVideos.
	SignedIn
	classes // the number of classes
)

// clientState sums up the open streams of one client. Hub.mu guards it.
type clientState struct {
	Client
	weight int // how much the streams count towards Config.PerClient
	videos int // the sum of the streams' numbers of videos
}

// Hub holds the watched videos of a node. It is safe for concurrent use.
type Hub struct {
	cfg Config

	mu       sync.Mutex
	topics   map[storage.VideoID]*topic // guarded by mu
	ordered  []*topic                   // guarded by mu; the topics in the order of allocation, which is fastest to scan
	clients  map[Client]*clientState    // guarded by mu
	watchers int                        // guarded by mu
	round    int64                      // guarded by mu; counts the calls of wake
}

// watcher is one open stream.
type watcher struct {
	client  *clientState
	topics  []*topic
	links   []link        // guarded by Hub.mu; links[i] is in the list of the watchers of topics[i]
	changed chan struct{} // signals that a topic has a new revision
	round   int64         // guarded by Hub.mu; the last round that signaled the watcher
}

// topic is one watched video.
type topic struct {
	video    storage.VideoID
	watchers link // guarded by Hub.mu; the head of the list, which has no watcher itself
	latest   atomic.Pointer[value]

	// Only Run uses the following fields.
	tracker   Tracker
	announced int64  // the last revision for which Run has woken the watchers
	missed    bool   // the last read missed the cache
	settled   *value // a value that needs no message until the tracker reports a change

	// Only the goroutine that reloads for a Class uses that class's elements.
	reloadedAt [classes]time.Time
	priority   [classes]float64 // see dueReloads
}

// link is an element of a doubly linked list of one video's watchers. A map or a slice would keep its largest size
// after the watchers have left. One open stream could then hold the memory of thousands of closed streams.
type link struct {
	watcher    *watcher
	prev, next *link
}

func (l *link) insertAfter(head *link) {
	l.prev = head
	l.next = head.next

	head.next = l
	if l.next != nil {
		l.next.prev = l
	}
}

func (l *link) remove() {
	l.prev.next = l.next
	if l.next != nil {
		l.next.prev = l.prev
	}
}

// value holds the newest outcome (the counts or an error) of a video. Its revision is incremented whenever the
// outcome must be sent to the video's watchers.
type value struct {
	outcome  *likewisev1.CountsOutcome
	revision int64
	// changedAt is the database's time at which this node first saw the current like and dislike counts.
	//
	// A stream gets one extra message, with unchanged counts, when their as-of time passes changedAt. From that
	// later as-of time, a client can tell that the counts include the client's own write.
	changedAt time.Time
}

// isConfirmed reports whether the as-of of the counts is later than changedAt.
func (v *value) isConfirmed() bool {
	return v.outcome.GetCounts().GetAsOf().AsTime().After(v.changedAt)
}

// New returns a Hub.
func New(cfg Config) *Hub {
	return &Hub{cfg: cfg, topics: map[storage.VideoID]*topic{}, clients: map[Client]*clientState{}}
}

// Run updates the streams after each poll, until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	var reloaders [classes]chan []*topic
	for class := range classes {
		reloaders[class] = make(chan []*topic)
		defer close(reloaders[class])
		wg.Go(func() { h.reload(ctx, class, reloaders[class]) })
	}

	polled := h.cfg.Polled()
	for {
		select {
		case <-polled:
			polled = h.cfg.Polled()
		case <-ctx.Done():
			return
		}

		changed, misses := h.readCache()
		for _, reloader := range reloaders {
			select {
			case reloader <- misses:
			default: // the previous reload is still running
			}
		}

		woken := h.wake(changed)
		storage.Sleep(ctx, time.Duration(woken)*timePerMessage)
	}
}

// readCache stores the cached counts of the watched videos. It returns the topics whose streams need a message, and
// the topics that miss the cache.
func (h *Hub) readCache() (changed, misses []*topic) {
	h.mu.Lock()
	h.ordered = slices.DeleteFunc(h.ordered, func(t *topic) bool { return t.watchers.next == nil })
	topics := h.ordered // other goroutines only append
	h.mu.Unlock()

	now := time.Now()
	for _, t := range topics {
		old := t.latest.Load()
		if old == nil {
			continue // a new stream is loading the video
		}

		if !t.tracker.Unchanged(now) || old != t.settled {
			needsMessage := t.update(old, h.cfg.Now)
			if needsMessage {
				changed = append(changed, t)
			}
		}
		if t.missed {
			misses = append(misses, t)
		}
	}
	return changed, misses
}

// update replaces old by the video's cached counts, and reports whether the video's streams need a message.
func (t *topic) update(old *value, now func() time.Time) (needsMessage bool) {
	counts := t.tracker.Counts()
	t.missed = counts == nil

	next := old
	if !t.missed {
		outcome := &likewisev1.CountsOutcome{VideoId: string(t.video), Outcome: &likewisev1.CountsOutcome_Counts{Counts: counts}}
		next = t.publish(old, outcome, now())
	}

	// If a concurrent load has stored a different value, Run reads the video again after the next poll.
	if t.missed || next.isConfirmed() {
		t.settled = next
	}

	revision := t.latest.Load().revision
	needsMessage = revision != t.announced
	t.announced = revision
	return needsMessage
}

// wake tells each stream that watches one of the topics to send new counts. It returns the number of these streams.
func (h *Hub) wake(topics []*topic) (woken int) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.round++
	for _, t := range topics {
		for l := t.watchers.next; l != nil; l = l.next {
			w := l.watcher
			if w.round != h.round {
				w.round = h.round
				woken++
			}

			select {
			case w.changed <- struct{}{}:
			default: // the watcher has a signal already
			}
		}
	}
	return woken
}

// load loads and stores the counts of the topics (watched videos). It wakes no stream, so that only Run sets the rate of
// messages. If ctx has ended, load stores nothing. Otherwise one stream's cancellation error would be sent to all
// streams that watch the same video.
func (h *Hub) load(ctx context.Context, topics []*topic) {
	videos := make([]storage.VideoID, len(topics))
	before := make([]*value, len(topics))
	for i, t := range topics {
		videos[i] = t.video
		before[i] = t.latest.Load()
	}

	outcomes := h.cfg.Load(ctx, videos)
	if ctx.Err() != nil {
		return
	}

	for i, t := range topics {
		t.publish(before[i], outcomes[i], h.cfg.Now())
	}
}

// publish stores outcome (counts or an error) as the video's latest value, and returns that value. old is the value
// from before the outcome was read. If another goroutine has replaced old, publish stores nothing.
func (t *topic) publish(old *value, outcome *likewisev1.CountsOutcome, now time.Time) *value {
	next := &value{outcome, 1, now}
	if old != nil {
		next = old.successor(outcome, now)
	}

	t.latest.CompareAndSwap(old, next)
	return next
}

// successor returns the value of a newer outcome. The value has a new revision if the video's streams need a message.
func (v *value) successor(outcome *likewisev1.CountsOutcome, now time.Time) *value {
	next := &value{outcome, v.revision, v.changedAt}
	was := v.outcome.GetCounts()
	is := outcome.GetCounts()

	switch {
	case is.GetLikes() != was.GetLikes(), is.GetDislikes() != was.GetDislikes(), is.GetDisabled() != was.GetDisabled(),
		outcome.GetError().GetCode() != v.outcome.GetError().GetCode():
		next.revision++
		next.changedAt = now
	case next.isConfirmed() && !v.isConfirmed():
		next.revision++
	}
	return next
}

// Watch sends the counts of all videos in one message, and then each change, until ctx ends or send
// fails. The videos must be distinct.
func (h *Hub) Watch(ctx context.Context, client Client, videos []storage.VideoID, send func(*likewisev1.WatchCountsResponse) error) error {
	w, err := h.join(client, videos)
	if err != nil {
		return err
	}
	defer h.leave(w)

	h.load(ctx, w.topics)

	idle := time.NewTicker(keepAlive)
	defer idle.Stop()

	sent := make([]int64, len(w.topics))
	for ctx.Err() == nil && err == nil {
		outcomes := takeNew(w.topics, sent)
		if len(outcomes) > 0 {
			if err := send(&likewisev1.WatchCountsResponse{Outcomes: outcomes}); err != nil {
				return err
			}
		}

		select {
		case <-w.changed:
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
			outcomes = append(outcomes, v.outcome)
			sent[i] = v.revision
		}
	}
	return outcomes
}

// weight returns how many streams a single stream with this number of videos counts as, for the limit
// Config.PerClient.
func weight(videos int) int { return 1 + (videos-1)/videosPerStream }

func (h *Hub) join(client Client, videos []storage.VideoID) (*watcher, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if err := h.admitLocked(client, videos); err != nil {
		return nil, err
	}

	now := time.Now()
	w := &watcher{topics: make([]*topic, len(videos)), links: make([]link, len(videos)), changed: make(chan struct{}, 1)}
	for i, video := range videos {
		if h.topics[video] == nil {
			video = storage.VideoID(strings.Clone(string(video))) // the id may be part of a long URL, which must not stay in memory
			h.topics[video] = &topic{video: video, tracker: h.cfg.Track(video), announced: 1, reloadedAt: [classes]time.Time{now, now}}
			h.ordered = append(h.ordered, h.topics[video])
		}
		w.topics[i] = h.topics[video]
		w.links[i].watcher = w
		w.links[i].insertAfter(&w.topics[i].watchers)
	}

	if h.clients[client] == nil {
		h.clients[client] = &clientState{Client: client}
	}
	w.client = h.clients[client]
	w.client.weight += weight(len(videos))
	w.client.videos += len(videos)

	h.watchers++
	return w, nil
}

// admitLocked returns an error if a new stream would exceed a limit.
func (h *Hub) admitLocked(client Client, videos []storage.VideoID) error {
	streamLimit := h.cfg.PerNode - h.cfg.PerNode/10
	videoLimit := maxVideos
	if client.Class == SignedIn {
		streamLimit = h.cfg.PerNode
		videoLimit += signedInVideos
	}
	if len(videos) <= videosPerStream {
		videoLimit += reservedVideos
	}

	isNew := func(video storage.VideoID) bool { return h.topics[video] == nil }
	c := h.clients[client]

	switch {
	case client.LimitStreams && c != nil && c.weight >= h.cfg.PerClient:
		return ErrClientFull
	case h.watchers >= streamLimit, len(h.topics) >= videoLimit && slices.ContainsFunc(videos, isNew):
		return ErrNodeFull
	default:
		return nil
	}
}

func (h *Hub) leave(w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.watchers--
	w.client.weight -= weight(len(w.topics))
	w.client.videos -= len(w.topics)
	if w.client.weight == 0 {
		delete(h.clients, w.client.Client)
	}

	for i, t := range w.topics {
		w.links[i].remove()
		if t.watchers.next == nil {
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
