package api

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math"
	"net/http"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
)

// cacheableResponse reports whether an HTTP cache may store the response. If so, it also returns the response's headers
// for the caller to set. Only a GET request with neither a maximum staleness nor a consistency token is cacheable.
func (s *ReactionService) cacheableResponse(ctx context.Context, freshness countcache.Freshness) (http.Header, bool) {
	call, ok := rpc.CallFrom(ctx)
	if !ok || !call.IsGet || s.cfg.HTTPMaxAge <= 0 || freshness != (countcache.Freshness{}) {
		return nil, false
	}
	return call.Writer.Header(), true
}

// allowHTTPCaching sets the headers that let HTTP caches serve the response for maxAge, to web pages of any origin. The
// ETag is a hash of the likes and dislikes in counts. A nil element of counts stands for a deleted video.
func allowHTTPCaching(header http.Header, maxAge time.Duration, counts ...*likewisev1.Counts) {
	hash := fnv.New64a()
	encoded := make([]byte, 0, 16)
	for _, c := range counts {
		likes := uint64(c.GetLikes()) //nolint:gosec // a count is not negative
		if c == nil {
			likes = math.MaxUint64 // marks a deleted video
		}
		_, _ = hash.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(encoded, likes), uint64(c.GetDislikes()))) //nolint:gosec // as above
	}
	seconds := int64(maxAge.Seconds())
	header.Set("Cache-Control", fmt.Sprintf("public, max-age=%d, stale-while-revalidate=%d", seconds, 2*seconds))
	header.Set("ETag", fmt.Sprintf(`W/"%016x"`, hash.Sum64()))
	header.Set("Access-Control-Allow-Origin", "*")
	header.Set("Access-Control-Expose-Headers", "ETag")
	header.Del("Vary") // the response no longer depends on Origin
}
