// Package watch sends the newest counts of videos to many streams.
//
// A watcher is one open stream. One loop loads the counts of the watched videos at regular intervals; each pass
// is called a round. A round loads a video at most once, however many watchers it has. Clients take turns to choose
// the videos of a round, so a client with too many videos delays only its own counts.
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
	// minInterval is the shortest pause between two rounds of loading the watched videos. It is a little longer than
	// the count cache's default RefreshAfter. The cached counts are then due for a refresh in every round.
	minInterval = 350 * time.Millisecond
	// timePerMessage limits a busy node to about 10,000 messages per second. After a round, Run pauses for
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
	// roundSize limits the videos that Run loads in one round (one pass of its loop). With the pause of minInterval
	// between rounds, a node loads at most about 5,000 videos per second.
	roundSize = 2000
	// staleRounds is how many passes of Run's loop may skip a video before the Hub's counts of the video are stale.
	// A new stream reloads stale counts before it sends its first message.
	staleRounds = 3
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
	// AllowLoad is a rate limiter: it reports whether the Hub may load one more video for the client with the given
	// key. Each call counts as one load. It must not block. The Hub ignores a refusal of a client's first load in a round.
	AllowLoad func(key string) bool
	// Now returns the database's time.
	Now func() time.Time
	// PerNode is the maximum number of open streams on this node. PerClient is the maximum for one client; a stream
	// that watches many videos counts as several streams towards PerClient.
	PerNode, PerClient int
}

// Client identifies the owner of a stream.
type Client struct {
	// Key names a user, a network address or a connection.
	Key string
	// LimitStreams says whether Config.PerClient limits this client's open streams. LimitLoads says whether the Hub
	// calls Config.AllowLoad before Run loads a video for this client.
	LimitStreams, LimitLoads bool
	// SignedIn is false for a visitor, and for a client without a token. Only signed-in clients may use the last tenth
	// of Config.PerNode, and signedInVideos. They also get the first half of each round.
	SignedIn bool
}

// Hub holds the watched videos of a node. It is safe for concurrent use.
type Hub struct {
	cfg Config

	mu       sync.Mutex
	topics   map[storage.VideoID]*topic // guarded by mu
	clients  map[Client]*clientState    // guarded by mu
	turns    []*clientState             // guarded by mu; the clients in the order of their next turns
	watchers int                        // guarded by mu
	round    int64                      // guarded by mu; the number of the current round
}

// watcher is one open stream.
type watcher struct {
	topics  []*topic
	links   []link        // guarded by Hub.mu; links[i] is in the list of the watchers of topics[i]
	changed chan struct{} // signals that a topic has a new revision
	round   int64         // guarded by Hub.mu; the last round that signaled the watcher
}

// topic is one watched video.
type topic struct {
	video    storage.VideoID
	watchers link  // guarded by Hub.mu; the head of the list, which has no watcher itself
	round    int64 // guarded by Hub.mu; the last round that chose the video
	latest   atomic.Pointer[value]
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

// New returns a Hub.
func New(cfg Config) *Hub {
	return &Hub{cfg: cfg, topics: map[storage.VideoID]*topic{}, clients: map[Client]*clientState{}}
}

// Run loads the watched videos until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	woken := 0
	for storage.Sleep(ctx, max(minInterval, time.Duration(woken)*timePerMessage)) {
		woken = 0
		for chunk := range slices.Chunk(h.startRound(), loadChunk) {
			changed := h.load(ctx, chunk)
			woken += h.wake(changed)
		}
	}
}

// wake tells each stream that watches one of the topics to send new counts. It returns the number of streams that it
// woke for the first time in the current pass of Run's loop.
func (h *Hub) wake(topics []*topic) (woken int) {
	h.mu.Lock()
	defer h.mu.Unlock()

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

// load loads and stores the counts of the topics (watched videos), and returns the topics whose streams need a
// message. If ctx has ended, load stores nothing. Otherwise one stream's cancellation error would be sent to all
// streams that watch the same video.
func (h *Hub) load(ctx context.Context, topics []*topic) (changed []*topic) {
	videos := make([]storage.VideoID, len(topics))
	before := make([]*value, len(topics))
	for i, t := range topics {
		videos[i] = t.video
		before[i] = t.latest.Load()
	}

	outcomes := h.cfg.Load(ctx, videos)
	if ctx.Err() != nil {
		return nil
	}

	for i, t := range topics {
		needsMessage := t.publish(before[i], outcomes[i], h.cfg.Now())
		if needsMessage {
			changed = append(changed, t)
		}
	}
	return changed
}

// publish stores outcome (counts or an error) as the video's latest value, and reports whether the video's streams
// need a message. old is the value from before the load. If another load has replaced old, publish does nothing.
func (t *topic) publish(old *value, outcome *likewisev1.CountsOutcome, now time.Time) bool {
	if old == nil {
		return t.latest.CompareAndSwap(nil, &value{outcome, 1, now})
	}

	next := &value{outcome, old.revision, old.changedAt}
	was := old.outcome.GetCounts()
	is := outcome.GetCounts()
	switch {
	case is.GetLikes() != was.GetLikes(), is.GetDislikes() != was.GetDislikes(), is.GetDisabled() != was.GetDisabled(),
		outcome.GetError().GetCode() != old.outcome.GetError().GetCode():
		next.revision++
		next.changedAt = now
	case is.GetAsOf().AsTime().After(old.changedAt) && !was.GetAsOf().AsTime().After(old.changedAt):
		next.revision++
	}

	stored := t.latest.CompareAndSwap(old, next)
	return stored && next.revision != old.revision
}

// Watch sends the counts of all videos in one message, and then each change, until ctx ends or send
// fails. The videos must be distinct.
func (h *Hub) Watch(ctx context.Context, client Client, videos []storage.VideoID, send func(*likewisev1.WatchCountsResponse) error) error {
	w, err := h.join(client, videos)
	if err != nil {
		return err
	}
	defer h.leave(client, w)

	changed := h.load(ctx, h.outdated(w.topics))
	h.wake(changed)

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

// outdated returns the topics (watched videos) that have no counts yet, or that Run has not loaded recently.
func (h *Hub) outdated(topics []*topic) []*topic {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool { return t.latest.Load() != nil && h.round-t.round <= staleRounds })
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

	w := &watcher{topics: make([]*topic, len(videos)), links: make([]link, len(videos)), changed: make(chan struct{}, 1)}
	for i, video := range videos {
		if h.topics[video] == nil {
			video = storage.VideoID(strings.Clone(string(video))) // the id may be part of a long URL, which must not stay in memory
			h.topics[video] = &topic{video: video}
		}
		w.topics[i] = h.topics[video]
		w.links[i].watcher = w
		w.links[i].insertAfter(&w.topics[i].watchers)
	}

	if h.clients[client] == nil {
		h.clients[client] = &clientState{Client: client}
		h.turns = append(h.turns, h.clients[client])
	}
	h.clients[client].add(w)
	h.watchers++
	return w, nil
}

// admitLocked returns an error if a new stream would exceed a limit.
func (h *Hub) admitLocked(client Client, videos []storage.VideoID) error {
	streamLimit := h.cfg.PerNode - h.cfg.PerNode/10
	videoLimit := maxVideos
	if client.SignedIn {
		streamLimit = h.cfg.PerNode
		videoLimit += signedInVideos
	}
	if len(videos) <= videosPerStream {
		videoLimit += reservedVideos
	}

	isNew := func(video storage.VideoID) bool { return h.topics[video] == nil }
	switch c := h.clients[client]; {
	case client.LimitStreams && c != nil && c.weight >= h.cfg.PerClient:
		return ErrClientFull
	case h.watchers >= streamLimit, len(h.topics) >= videoLimit && slices.ContainsFunc(videos, isNew):
		return ErrNodeFull
	default:
		return nil
	}
}

func (h *Hub) leave(client Client, w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.watchers--
	h.clients[client].remove(w)
	if len(h.clients[client].watchers) == 0 {
		delete(h.clients, client)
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
