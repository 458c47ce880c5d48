package gateway

import (
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/rpc"
)

const (
	// maxStreamHeaderBytes limits the URL and headers of a stream, which net/http keeps in memory until the stream ends.
	// A URL with 100 video ids of 128 bytes takes 13.8 kB.
	maxStreamHeaderBytes = 16 << 10
	// fieldOverhead is the memory that one header field takes in an http.Header, besides its name and value.
	fieldOverhead = 128
)

// limitStream limits the memory that each open stream uses. For example, it rejects a request with large headers,
// because net/http keeps the headers in memory until the stream ends.
func limitStream(observer *rpc.Observer, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := checkStream(r); err != nil {
			rejectHandler(observer, likewisev1connect.ReactionServiceWatchCountsProcedure, err).ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkStream returns an error if a request would hold too much memory as a stream.
func checkStream(r *http.Request) *connect.Error {
	size, fields := headerSize(r)
	size += len(r.Host) + fields*fieldOverhead

	switch {
	case size > maxStreamHeaderBytes:
		return rpc.NewError(problemHeaders, fmt.Sprintf(
			"the URL and headers of a stream exceed %d bytes, counting %d more for each header: send fewer ids, fewer headers or a shorter token",
			maxStreamHeaderBytes, fieldOverhead))
	case len(r.Trailer) > 0:
		return invalidf("a stream accepts no trailers: leave out the header Trailer")
	case r.Method == http.MethodGet && r.ContentLength != 0: // HTTP/2 would buffer the unread body
		return invalidf("a GET accepts no body: leave it out")
	default:
		return nil
	}
}
