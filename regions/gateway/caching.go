package gateway

import (
	"fmt"
	"hash/fnv"
	"net/http"
	"strings"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
)

// NoStore keeps HTTP caches from storing a response, unless next calls AllowCaching.
func NoStore(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "private, no-store")
		next.ServeHTTP(w, r)
	})
}

// AllowCaching lets shared caches store public counts for maxAge, and lets every origin
// read them. The ETag is weak, because it covers the numbers but not their as-of.
// A nil element stands for a deleted video.
func AllowCaching(header http.Header, maxAge time.Duration, counts ...*likewisev1.Counts) {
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

// PlainETag removes the marks that a compressing proxy adds to an ETag. nginx turns "7"
// into W/"7", and Apache into "7-gzip". The version in the ETag stays exact.
func PlainETag(tag string) string {
	tag = strings.TrimPrefix(tag, "W/")
	for _, suffix := range []string{`-gzip"`, `-br"`, `-zstd"`} {
		if plain, found := strings.CutSuffix(tag, suffix); found {
			return plain + `"`
		}
	}
	return tag
}
