package check

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// fill sends three likes, of which two are answered, a second apart.
func fill(l *LikeTracker) (began time.Time) {
	began = time.Now()
	for range 2 {
		l.Begin("cat")
		time.Sleep(time.Second) //nolint:forbidigo // in a bubble: moves its clock
		l.Acknowledge("cat")
	}
	l.Begin("cat")
	return began
}

func TestCountsWithAnHonestAsOfPass(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := NewLikeTracker()
		began := fill(l)
		read := func(likes int64, asOf time.Duration) []Violation {
			return l.Check(LikeCount{Video: "cat", Origin: "us", Likes: likes, AsOf: began.Add(asOf)})
		}
		require.Empty(t, read(0, time.Second), "acknowledged at, not before, that time")
		require.Empty(t, read(1, 2*time.Second))
		require.Empty(t, read(2, time.Hour))
		require.Empty(t, read(3, 0), "newer than it says, and not answered yet")
		require.Empty(t, l.Check(LikeCount{Video: "dog", AsOf: began}))
	})
}

func TestCountsThatLackAWriteAreFound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := NewLikeTracker()
		began := fill(l)
		require.Equal(t, `missing write: cat: shown in us: 1 likes as of `+began.Add(2500*time.Millisecond).UTC().Format(time.RFC3339Nano)+
			`; 2 had been acknowledged before, the last 500ms before`,
			Report(l.Check(LikeCount{Video: "cat", Origin: "us", Likes: 1, AsOf: began.Add(2500 * time.Millisecond)})))
		require.Equal(t, `phantom write: cat: shown in us: 4 likes; 3 were sent`,
			Report(l.Check(LikeCount{Video: "cat", Origin: "us", Likes: 4, AsOf: began.Add(time.Hour)})))
	})
}

func TestNegativeCountsAreFound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := NewLikeTracker()
		began := fill(l)
		for video, asOf := range map[storage.VideoID]time.Duration{"dog": time.Hour, "cat": 0} {
			require.Equal(t, `negative count: `+string(video)+`: shown in 100%s: -1 likes`,
				Report(l.Check(LikeCount{Video: video, Origin: "100%s", Likes: -1, AsOf: began.Add(asOf)})), "and a place is no format")
		}
		require.Equal(t, NegativeCount, l.Check(LikeCount{Video: "cat", Likes: -1, AsOf: began.Add(time.Hour)})[0].Rule, "though writes are missing too")
	})
}

func TestAcknowledgementsMayComeInAnyOrder(t *testing.T) {
	t.Parallel()
	began := time.Now()
	l := NewLikeTracker()
	for _, at := range []time.Duration{3 * time.Second, time.Second, 2 * time.Second} {
		l.Begin("cat")
		l.AcknowledgeAt("cat", began.Add(at))
	}
	require.Empty(t, l.Check(LikeCount{Video: "cat", Likes: 1, AsOf: began.Add(2 * time.Second)}))
	require.Equal(t, MissingWrite, l.Check(LikeCount{Video: "cat", Likes: 1, AsOf: began.Add(2500 * time.Millisecond)})[0].Rule)
}
