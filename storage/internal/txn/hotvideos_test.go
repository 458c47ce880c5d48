package txn

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// R31: the rate and duration of a video's commits decide whether the video is hot.
func TestHotVideoDetector(t *testing.T) {
	t.Parallel()
	const held = 5 * time.Millisecond
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	// write records n writes a second to a video for three seconds.
	write := func(h *hotDetector, video storage.VideoID, from time.Time, n int) time.Time {
		for i := range 3 * n {
			from = from.Add(time.Second / time.Duration(n))
			h.observe([]Change{{key: key{video: video}, offset: int64(i)}}, held, from)
		}
		return from
	}

	t.Run("a hot video is counted per slot, other videos in their cold slot", func(t *testing.T) {
		t.Parallel()
		h := newHotDetector(1)
		now := write(h, "hot", start, 200) // 200 writes a second, each locking for 5 ms: the lock is always held
		write(h, "cold", now, 10)
		require.Equal(t, storage.Slot(7), h.slot("hot", 7, 0))
		require.Equal(t, storage.Slot(0), h.slot("cold", 7, 0))
		require.Equal(t, storage.Slot(0), h.slot("never seen", 7, 0))
	})

	t.Run("between the thresholds a video keeps its state", func(t *testing.T) {
		t.Parallel()
		h := newHotDetector(1)
		now := write(h, "cat", start, 40)
		require.Equal(t, storage.Slot(0), h.slot("cat", 7, 0))
		now = write(h, "cat", now, 200)
		now = write(h, "cat", now, 40)
		require.Equal(t, storage.Slot(7), h.slot("cat", 7, 0))
		write(h, "cat", now, 5)
		require.Equal(t, storage.Slot(0), h.slot("cat", 7, 0))
	})

	t.Run("lock time after the response to COMMIT counts too", func(t *testing.T) {
		t.Parallel()
		short, long := newHotDetector(sqldb.PostgreSQL.Traits().LockHold), newHotDetector(sqldb.CockroachDB.Traits().LockHold)
		// 70 writes a second with 5 ms latency hold the lock 35 % of the time, which is below hotThreshold.
		// CockroachDB holds locks beyond the reply to COMMIT, so there the same load makes the video hot.
		write(short, "cat", start, 70)
		write(long, "cat", start, 70)
		require.Equal(t, storage.Slot(0), short.slot("cat", 7, 0))
		require.Equal(t, storage.Slot(7), long.slot("cat", 7, 0))
	})

	t.Run("hot videos and slot skew are reported, then decay", func(t *testing.T) {
		t.Parallel()
		h := newHotDetector(1)
		now := write(h, "cold", start, 10)
		now = write(h, "hot", now, 200)
		h.observe([]Change{{key: key{slot: 3, video: "cold"}}}, held, now)
		hot, most := h.hottest(now)
		require.Equal(t, 1, hot)
		require.InDelta(t, 200, most, 20)
		require.InDelta(t, 2, h.skew(now), 0.1, "one of two slots has nearly all writes")
		hot, most = h.hottest(now.Add(time.Hour))
		require.Zero(t, hot)
		require.Zero(t, most)
		require.Zero(t, h.skew(now.Add(time.Hour)))
		require.Equal(t, storage.Slot(7), h.slot("hot", 7, 0), "reading the statistics changes no state")
	})

	t.Run("memory is bounded", func(t *testing.T) {
		t.Parallel()
		h := newHotDetector(1)
		for i := range 3 * maxTrackedVideos {
			h.observe([]Change{{key: key{video: storage.VideoID(fmt.Sprint(i))}}}, held, start.Add(time.Duration(i)*time.Millisecond))
		}
		require.LessOrEqual(t, len(h.videos), maxTrackedVideos)
	})
}
