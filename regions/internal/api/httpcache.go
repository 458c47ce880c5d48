package api

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/http"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// cacheableResponse reports whether an HTTP cache may store the response. If so, it also returns the response's headers
// for the caller to set. Only a GET request with neither a maximum staleness nor a consistency token is cacheable.
// A response with dislikes that other callers may not see is never cacheable.
func (s *ReactionService) cacheableResponse(ctx context.Context, freshness countcache.Freshness, v visibility) (http.Header, bool) {
	call, ok := rpc.CallFrom(ctx)
	if !ok || !call.IsGet || s.cfg.HTTPMaxAge <= 0 || freshness != (countcache.Freshness{}) || v != s.publicVisibility() {
		return nil, false
	}
	return call.Writer.Header(), true
}

// allowHTTPCaching sets the headers that let HTTP caches serve the response for Config.HTTPMaxAge, to web pages of any
// origin. A nil element of counts stands for a deleted video.
func (s *ReactionService) allowHTTPCaching(header http.Header, counts ...*likewisev1.Counts) {
	seconds := int64(s.cfg.HTTPMaxAge.Seconds())
	header.Set("Cache-Control", fmt.Sprintf("public, max-age=%d, stale-while-revalidate=%d", seconds, 2*seconds))
	header.Set("ETag", countsETag(s.cfg.Dislikes, counts))

	header.Set("Access-Control-Allow-Origin", "*")
	header.Set("Access-Control-Expose-Headers", "ETag")

	header.Del("Vary") // the response no longer depends on Origin
	if s.publicVisibility() == hideDislikes {
		header.Set("Vary", "Authorization") // a privileged caller must not get this response from a cache
	}
}

// countsETag returns a hash of the dislike mode, and of each video's numbers and state.
func countsETag(mode likewisev1.DislikeMode, counts []*likewisev1.Counts) string {
	hash := fnv.New64a()
	encoded := binary.AppendVarint(make([]byte, 0, 3*binary.MaxVarintLen64), int64(mode))
	_, _ = hash.Write(encoded)

	for _, c := range counts {
		state := storage.VideoActive
		if c == nil {
			state = storage.VideoDeleted
		} else if c.GetDisabled() {
			state = storage.VideoDisabled
		}

		encoded = binary.AppendVarint(encoded[:0], int64(state))
		encoded = binary.AppendVarint(encoded, c.GetLikes())
		encoded = binary.AppendVarint(encoded, c.GetDislikes())
		_, _ = hash.Write(encoded)
	}

	return fmt.Sprintf(`W/"%016x"`, hash.Sum64())
}
