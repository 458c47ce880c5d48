package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestLikeTrackerAcceptsOnlyCountsThatSentLikesAllow(t *testing.T) {
	t.Parallel()
	tracker := NewLikeTracker()
	for _, second := range []int64{30, 10, 20} { // acknowledgements may be recorded in any order
		tracker.Begin("cat")
		tracker.AcknowledgeAt("cat", time.Unix(second, 0))
	}
	tracker.Begin("cat") // this like is never acknowledged

	for name, test := range map[string]struct {
		video       storage.VideoID
		likes, asOf int64
		want        string // a pattern for the report
	}{
		"omits a like acknowledged exactly at the as-of": {"cat", 1, 20, "^$"},
		"omits the unacknowledged like":                  {"cat", 3, 99, "^$"},
		"includes likes from after the as-of":            {"cat", 4, 0, "^$"},
		"video without likes":                            {"dog", 0, 99, "^$"},
		"omits a like acknowledged before the as-of":     {"cat", 1, 25, "^missing write: .* want at least 2, .* 5s before the as-of$"},
		"more likes than were sent":                      {"cat", 5, 99, "^phantom write: .* had sent only 4$"},
		"negative count":                                 {"cat", -1, 99, "^negative count: cat: 100%s returned -1 likes$"},
		"negative count of a video without likes":        {"dog", -1, 99, "^negative count: "},
	} {
		count := LikeCount{Video: test.video, Origin: "100%s", Likes: test.likes, AsOf: time.Unix(test.asOf, 0)}
		require.Regexp(t, test.want, Report(tracker.Check(count)), name)
	}
}
