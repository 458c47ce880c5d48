package regions

import (
	"fmt"
	"hash/fnv"
	"net/http"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
)

// setCacheHeaders lets shared caches store public counts for maxAge, and lets every origin
// read them. The ETag is weak, because it covers the numbers but not their as-of.
// A nil element stands for a deleted video.
func setCacheHeaders(header http.Header, maxAge time.Duration, counts ...*likewisev1.Counts) {
	hash := fnv.New64a()
	for _, c := range counts {
		fmt.Fprintln(hash, c != nil, c.GetLikes(), c.GetDislikes())
	}
	seconds := int64(maxAge.Seconds())
	header.Set("Cache-Control", fmt.Sprintf("public, max-age=%d, stale-while-revalidate=%d", seconds, 2*seconds))
	header.Set("ETag", fmt.Sprintf(`W/"%016x"`, hash.Sum64()))
	header.Set("Access-Control-Allow-Origin", "*")
	header.Set("Access-Control-Expose-Headers", "ETag")
	header.Del("Vary") // the response no longer depends on Origin
}
