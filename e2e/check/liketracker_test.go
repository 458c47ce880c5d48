package check

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// trackThreeLikes records three likes. The first is acknowledged after 1 s, the second after 2 s, and the third never.
func trackThreeLikes(tracker *LikeTracker) (began time.Time) {
	began = time.Now()
	for range 2 {
		tracker.Begin("cat")
		time.Sleep(time.Second) //nolint:forbidigo // advances synctest's fake clock
		tracker.Acknowledge("cat")
	}
	tracker.Begin("cat")
	return began
}

func TestLikeTrackerAcceptsCountsThatMatchSentLikes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := NewLikeTracker()
		began := trackThreeLikes(tracker)
		read := func(likes int64, asOf time.Duration) []Violation {
			return tracker.Check(LikeCount{Video: "cat", Origin: "us", Likes: likes, AsOf: began.Add(asOf)})
		}
		require.Empty(t, read(0, time.Second), "a like acknowledged exactly at the as-of may be missing")
		require.Empty(t, read(1, 2*time.Second))
		require.Empty(t, read(2, time.Hour))
		require.Empty(t, read(3, 0), "a count may include likes that are not acknowledged yet")
		require.Empty(t, tracker.Check(LikeCount{Video: "dog", AsOf: began}))
	})
}

func TestLikeTrackerDetectsCountsThatAreTooLowOrTooHigh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := NewLikeTracker()
		began := trackThreeLikes(tracker)
		require.Equal(t, `missing write: cat: us returned 1 likes as of `+began.Add(2500*time.Millisecond).UTC().Format(time.RFC3339Nano)+
			`; want at least 2, the last of which was acknowledged 500ms before the as-of`,
			Report(tracker.Check(LikeCount{Video: "cat", Origin: "us", Likes: 1, AsOf: began.Add(2500 * time.Millisecond)})))
		require.Equal(t, `phantom write: cat: us returned 4 likes; clients had sent only 3`,
			Report(tracker.Check(LikeCount{Video: "cat", Origin: "us", Likes: 4, AsOf: began.Add(time.Hour)})))
	})
}

func TestLikeTrackerDetectsNegativeCounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := NewLikeTracker()
		began := trackThreeLikes(tracker)
		for video, asOf := range map[storage.VideoID]time.Duration{"dog": time.Hour, "cat": 0} {
			require.Equal(t, `negative count: `+string(video)+`: 100%s returned -1 likes`,
				Report(tracker.Check(LikeCount{Video: video, Origin: "100%s", Likes: -1, AsOf: began.Add(asOf)})), "the origin must not be used as a format string")
		}
		require.Equal(t, NegativeCount, tracker.Check(LikeCount{Video: "cat", Likes: -1, AsOf: began.Add(time.Hour)})[0].Rule, "NegativeCount takes precedence over MissingWrite")
	})
}

func TestLikeTrackerAcceptsAcknowledgementsOutOfOrder(t *testing.T) {
	t.Parallel()
	began := time.Now()
	tracker := NewLikeTracker()
	for _, at := range []time.Duration{3 * time.Second, time.Second, 2 * time.Second} {
		tracker.Begin("cat")
		tracker.AcknowledgeAt("cat", began.Add(at))
	}
	require.Empty(t, tracker.Check(LikeCount{Video: "cat", Likes: 1, AsOf: began.Add(2 * time.Second)}))
	require.Equal(t, MissingWrite, tracker.Check(LikeCount{Video: "cat", Likes: 1, AsOf: began.Add(2500 * time.Millisecond)})[0].Rule)
}
