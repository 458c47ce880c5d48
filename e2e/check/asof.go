package check

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"likewise/storage"
)

// LikeTracker is what those were told who like videos, each of them one video once and
// for good: so counts only rise. Its times are those of the database, or of this
// machine if that has the same clock. It is safe for concurrent use.
type LikeTracker struct {
	mu     sync.Mutex
	videos map[storage.VideoID]*page // guarded by mu
}

// page is what is known of one video's likes.
type page struct {
	begun        int         // writes that were sent
	acknowledged []time.Time // by when each was, in order
}

// NewLikeTracker returns an empty one.
func NewLikeTracker() *LikeTracker { return &LikeTracker{videos: make(map[storage.VideoID]*page)} }

func (l *LikeTracker) pageLocked(video storage.VideoID) *page {
	p, ok := l.videos[video]
	if !ok {
		p = &page{}
		l.videos[video] = p
	}
	return p
}

// Begin says that a like is about to be sent.
func (l *LikeTracker) Begin(video storage.VideoID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pageLocked(video).begun++
}

// Acknowledge says that one was answered with success, just now.
func (l *LikeTracker) Acknowledge(video storage.VideoID) { l.AcknowledgeAt(video, time.Now()) }

// AcknowledgeAt says that one was answered with success, and that it was
// committed by a time of the database's clock.
func (l *LikeTracker) AcknowledgeAt(video storage.VideoID, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.pageLocked(video)
	i, _ := slices.BinarySearchFunc(p.acknowledged, at, time.Time.Compare)
	p.acknowledged = slices.Insert(p.acknowledged, i, at)
}

// LikeCount is an answer to a caller who asked for the counts of a video.
type LikeCount struct {
	Video storage.VideoID
	// Origin names the region or source of the count, for reports.
	Origin string
	Likes  int64
	AsOf   time.Time
}

// Check checks an answer: every like acknowledged before its as-of is in, and none
// is that nobody sent. Asked as soon as the answer has come it finds most, and
// asked again when all replies are in, the rest. It returns the worst that it
// finds, if anything.
func (l *LikeTracker) Check(r LikeCount) []Violation {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.pageLocked(r.Video)
	before, _ := slices.BinarySearchFunc(p.acknowledged, r.AsOf, time.Time.Compare)
	switch {
	case r.Likes < 0:
		return r.broke(NegativeCount, "%d likes", r.Likes)
	case r.Likes < int64(before):
		return r.broke(MissingWrite, "%d likes as of %s; %d had been acknowledged before, the last %s before", r.Likes,
			r.AsOf.UTC().Format(time.RFC3339Nano), before, r.AsOf.Sub(p.acknowledged[before-1]))
	case r.Likes > int64(p.begun):
		return r.broke(PhantomWrite, "%d likes; %d were sent", r.Likes, p.begun)
	default:
		return nil
	}
}

func (r LikeCount) broke(rule Rule, format string, args ...any) []Violation {
	what := fmt.Sprintf("shown in %s: %s", r.Origin, fmt.Sprintf(format, args...))
	return []Violation{{Rule: rule, Subject: string(r.Video), Detail: what}}
}
