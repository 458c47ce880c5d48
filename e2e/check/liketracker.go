package check

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"likewise/storage"
)

// LikeTracker checks counts against their as-of while a test runs, without a recorded history.
// Each user may like a video only once and must never remove the like, so that counts only increase.
// All times must come from the database's clock. A LikeTracker is safe for concurrent use.
type LikeTracker struct {
	mu     sync.Mutex
	videos map[storage.VideoID]*videoLikes // guarded by mu
}

type videoLikes struct {
	sent         int
	acknowledged []time.Time // sorted
}

// NewLikeTracker returns a tracker without likes.
func NewLikeTracker() *LikeTracker { return &LikeTracker{videos: map[storage.VideoID]*videoLikes{}} }

func (l *LikeTracker) likesLocked(video storage.VideoID) *videoLikes {
	if l.videos[video] == nil {
		l.videos[video] = &videoLikes{}
	}
	return l.videos[video]
}

// Begin records a like. Call Begin before sending the like.
func (l *LikeTracker) Begin(video storage.VideoID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.likesLocked(video).sent++
}

// AcknowledgeAt records that a like had committed by the given time on the database's clock.
func (l *LikeTracker) AcknowledgeAt(video storage.VideoID, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	likes := l.likesLocked(video)
	i, _ := slices.BinarySearchFunc(likes.acknowledged, at, time.Time.Compare)
	likes.acknowledged = slices.Insert(likes.acknowledged, i, at)
}

// LikeCount is the result of reading a video's number of likes.
type LikeCount struct {
	Video storage.VideoID
	// Origin names the region or source of the count, for reports.
	Origin string
	Likes  int64
	AsOf   time.Time
}

// Check verifies that a count includes every like that was acknowledged before the count's as-of, and no more likes
// than clients have sent. It returns at most one violation. Call Check twice for each count: right after the read, and
// again at the end of the test. The first call detects a count that is too high, before later likes can hide the
// excess. The second call detects a count that is too low, once all acknowledgements have been recorded.
func (l *LikeTracker) Check(count LikeCount) []Violation {
	l.mu.Lock()
	defer l.mu.Unlock()

	violation := func(rule Rule, explanation string) []Violation {
		detail := fmt.Sprintf("%s returned %d likes%s", count.Origin, count.Likes, explanation)
		return []Violation{{Rule: rule, Subject: string(count.Video), Detail: detail}}
	}

	likes := l.likesLocked(count.Video)
	lowest, _ := slices.BinarySearchFunc(likes.acknowledged, count.AsOf, time.Time.Compare)
	switch {
	case count.Likes < 0:
		return violation(NegativeCount, "")
	case count.Likes < int64(lowest):
		return violation(MissingWrite, fmt.Sprintf(" as of %s; want at least %d, the last of which was acknowledged %s before the as-of",
			count.AsOf.UTC().Format(time.RFC3339Nano), lowest, count.AsOf.Sub(likes.acknowledged[lowest-1])))
	case count.Likes > int64(likes.sent):
		return violation(PhantomWrite, fmt.Sprintf("; clients had sent only %d", likes.sent))
	default:
		return nil
	}
}
