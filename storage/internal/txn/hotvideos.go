package txn

import (
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/storage"
)

const (
	// These thresholds apply to a video's lock contention: its writes per second times the seconds that a commit
	// holds its locks. At hotThreshold the video becomes hot, and its count is spread over many rows (counter
	// shards). Below coldThreshold the spreading stops. The gap between the thresholds prevents flapping.
	hotThreshold  = 0.5
	coldThreshold = 0.1

	// rateWindow is the time over which write rates are averaged.
	rateWindow = time.Second

	// maxTrackedVideos limits the number of videos with a measured rate. At the limit, rarely written
	// videos are evicted. If that frees no room, a new video is treated as rarely written.
	maxTrackedVideos = 16384
)

// hotDetector finds the videos whose writes contend for the locks on their counter shards. It measures contention as
// writes per second times the seconds that a commit holds its locks (Little's law). Each node measures only its own
// writes, in memory, because a wrong result affects only speed and never the counts. It is safe for concurrent use.
type hotDetector struct {
	threshold float64 // the contention at which a video becomes hot; only tests change it from hotThreshold
	// lockHoldFactor is the estimated ratio of the time that a commit holds its locks to the commit's latency.
	// CockroachDB still holds locks after it has answered COMMIT.
	lockHoldFactor int64

	mu           sync.Mutex
	videos       map[storage.VideoID]*writeRate // guarded by mu
	slots        [storage.Slots]writeRate       // guarded by mu; each slot's write rate, for metrics only
	hold         time.Duration                  // guarded by mu; moving average of the time that a commit holds its locks
	lastEviction time.Time                      // guarded by mu; time of the last eviction
}

// writeRate is the exponentially decaying write rate of one video or slot.
type writeRate struct {
	perSecond float64
	at        time.Time
	hot       bool
}

func newHotDetector(lockHoldFactor int64) *hotDetector {
	return &hotDetector{threshold: hotThreshold, lockHoldFactor: lockHoldFactor, videos: map[storage.VideoID]*writeRate{}}
}

// slot returns the number of the counter shard (a row of the video's count) for a new reaction. For a busy video it
// returns the argument own, which differs for each slot, so concurrent commits update different rows. Otherwise it
// returns the argument cold, which many slots share, so count reads sum few rows.
func (h *hotDetector) slot(video storage.VideoID, own, cold storage.Slot) storage.Slot {
	h.mu.Lock()
	defer h.mu.Unlock()

	if w := h.videos[video]; w != nil && w.hot {
		return own
	}
	return cold
}

// observe adds a transaction that committed at now to the write rates of its videos and slots.
// latency is the duration of the round trip that locked the counter shards and committed.
func (h *hotDetector) observe(changes []Change, latency time.Duration, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	held := time.Duration(h.lockHoldFactor * int64(latency))
	if h.hold == 0 {
		h.hold = held
	}
	h.hold += (held - h.hold) / 16

	for _, c := range changes {
		h.addWriteLocked(c.video, now)
		h.slots[c.slot].add(now)
	}

	for _, c := range changes {
		if w := h.videos[c.video]; w != nil {
			w.updateHot(h.hold, h.threshold)
		}
	}
}

func (h *hotDetector) addWriteLocked(video storage.VideoID, now time.Time) {
	w := h.videos[video]
	if w == nil {
		if len(h.videos) >= maxTrackedVideos {
			h.evictLocked(now)
		}
		if len(h.videos) >= maxTrackedVideos {
			return
		}

		w = &writeRate{at: now}
		h.videos[video] = w
	}

	w.add(now)
}

// add records one write.
func (w *writeRate) add(now time.Time) {
	w.decay(now)
	w.perSecond += 1 / rateWindow.Seconds()
}

// evictLocked stops tracking videos with low write rates, at most once per rateWindow.
func (h *hotDetector) evictLocked(now time.Time) {
	if now.Sub(h.lastEviction) < rateWindow {
		return
	}
	h.lastEviction = now

	for video, w := range h.videos {
		w.decay(now)
		if w.perSecond*h.hold.Seconds() < coldThreshold {
			delete(h.videos, video)
		}
	}
}

func (w *writeRate) decay(now time.Time) {
	if passed := now.Sub(w.at); passed > 0 {
		w.perSecond *= math.Exp(-passed.Seconds() / rateWindow.Seconds())
		w.at = now
	}
}

func (w *writeRate) updateHot(hold time.Duration, threshold float64) {
	switch overlap := w.perSecond * hold.Seconds(); {
	case overlap >= threshold:
		w.hot = true
	case overlap < coldThreshold:
		w.hot = false
	}
}

// hottest returns the number of hot videos and the highest writes per second of any video.
// It takes up to a millisecond and only feeds metrics.
func (h *hotDetector) hottest(now time.Time) (hot int, most float64) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, w := range h.videos {
		w.decay(now)
		if w.hot && w.perSecond*h.hold.Seconds() >= coldThreshold {
			hot++
		}
		most = max(most, w.perSecond)
	}
	return hot, most
}

// skew returns the write rate of the busiest slot divided by the mean rate of the recently
// written slots. It returns 0 if no slot was written recently.
func (h *hotDetector) skew(now time.Time) float64 {
	const minActiveRate = 0.01 // writes per second; the rate decays to this value about 5 s after a single write

	h.mu.Lock()
	defer h.mu.Unlock()

	var most, sum, active float64
	for i := range h.slots {
		w := &h.slots[i]
		w.decay(now)
		if w.perSecond >= minActiveRate {
			most = max(most, w.perSecond)
			sum += w.perSecond
			active++
		}
	}

	if active == 0 {
		return 0
	}
	return most / (sum / active)
}

// KeepCold makes every video count as rarely written, so that in tests several slots share a
// counter shard. Call it before Run.
func (r *Runner) KeepCold() { r.detector.threshold = math.Inf(1) }

// registerHotMetrics registers the metrics of heavily written videos and slots. They have no
// label for the video, because there are too many videos.
func registerHotMetrics(registerer prometheus.Registerer, h *hotDetector) {
	factory := promauto.With(registerer)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_hot_videos",
		Help: "Videos whose commits overlap at this node. Each is counted in up to 256 shards, which makes its count reads slower.",
	}, func() float64 {
		hot, _ := h.hottest(time.Now())
		return float64(hot)
	})

	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_hottest_video_changes_per_second",
		Help: "Changes of this node's busiest video in the last second.",
	}, func() float64 {
		_, most := h.hottest(time.Now())
		return most
	})

	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_slot_skew_ratio",
		Help: "Changes of this node's busiest slot in the last second, divided by the mean of its slots. " +
			"A value well above 3 under load means that a few users write again and again.",
	}, func() float64 { return h.skew(time.Now()) })
}
