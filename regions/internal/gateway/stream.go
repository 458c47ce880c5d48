package gateway

import (
	"fmt"
	"io"
	"net/http"
	"slices"
)

const (
	// maxStreamHeaderBytes limits the URL and headers of a stream, which net/http keeps in memory until the stream ends.
	// A URL with 100 of the longest video ids takes 13.8 kB.
	maxStreamHeaderBytes = 16 << 10
	// fieldOverhead is the memory that one header field takes in an http.Header, besides its name and value.
	fieldOverhead = 128
	// maxFrameBytes limits the HTTP/2 frames that a stream sends. It equals the size of net/http's buffer for a response.
	maxFrameBytes = 4 << 10
)

// limitStream limits the memory that each open stream uses. For example, it rejects a request with large headers,
// because net/http keeps the headers in memory until the stream ends.
func limitStream(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := headerSize(r) + len(r.Host)
		for _, values := range r.Header {
			size += len(values) * fieldOverhead
		}
		switch {
		case size > maxStreamHeaderBytes:
			message := fmt.Sprintf("the URL and headers of a stream exceed %d bytes, counting %d more for each header: send fewer ids, fewer headers or a shorter token",
				maxStreamHeaderBytes, fieldOverhead)
			http.Error(w, message, http.StatusRequestHeaderFieldsTooLarge)
		case len(r.Trailer) > 0:
			http.Error(w, "a stream accepts no trailers: leave out the header Trailer", http.StatusBadRequest)
		case r.Method == http.MethodGet && r.ContentLength != 0: // HTTP/2 would buffer the unread body
			http.Error(w, "a GET accepts no body: leave it out", http.StatusBadRequest)
		default:
			r.Header = r.Header.Clone() // frees the map space of the headers that net/http has deleted
			if r.ProtoMajor == 1 && r.ContentLength < 0 {
				body := trailerDropper{r.Body, r}
				r = r.WithContext(r.Context()) // net/http checks the type of the original's Body, so change a copy
				r.Body = body
			}
			if r.ProtoMajor == 2 {
				w = smallFrames{w}
			}
			next.ServeHTTP(w, r)
		}
	})
}

// trailerDropper wraps a chunked HTTP/1.1 request body and discards its trailers (headers that follow the body).
// net/http stores even undeclared trailers in the request, where they would use memory until the stream ends.
type trailerDropper struct {
	io.ReadCloser
	request *http.Request
}

func (d trailerDropper) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.request.Trailer = nil
	return n, err
}

// smallFrames splits a large write into small HTTP/2 frames to save memory. An HTTP/2 connection keeps a buffer as
// large as the largest frame that it has sent.
type smallFrames struct{ http.ResponseWriter }

func (w smallFrames) Write(p []byte) (written int, err error) {
	for part := range slices.Chunk(p, maxFrameBytes) {
		n, err := w.ResponseWriter.Write(part)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// Unwrap lets http.ResponseController flush and set deadlines.
func (w smallFrames) Unwrap() http.ResponseWriter { return w.ResponseWriter }
