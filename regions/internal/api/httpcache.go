package api

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/http"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
)

// cacheableResponse returns the headers of the response if an HTTP cache may store its counts.
// That needs a GET request with neither a maximum staleness nor a consistency token.
func (s *ReactionService) cacheableResponse(ctx context.Context, freshness countcache.Freshness) (http.Header, bool) {
	call, ok := rpc.CallFrom(ctx)
	if !ok || !call.IsGet || s.cfg.HTTPMaxAge <= 0 || freshness != (countcache.Freshness{}) {
		return nil, false
	}
	return call.Writer.Header(), true
}

// allowHTTPCaching lets shared caches store public counts for maxAge, and lets every origin
// read them. The ETag is weak, because it covers the numbers but not their as-of.
// A nil element of counts stands for a deleted video.
func allowHTTPCaching(header http.Header, maxAge time.Duration, counts ...*likewisev1.Counts) {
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
