package gateway

import (
	"net/http"
	"slices"
)

// maxFrameBytes limits the HTTP/2 frames that the node sends. It equals the size of net/http's buffer for a response.
const maxFrameBytes = 4 << 10

// smallFrames splits a large write into small HTTP/2 frames to save memory. An HTTP/2 connection keeps a buffer as
// large as the largest frame that it has sent. A client may allow frames of 16 MiB, and a stream keeps the connection open.
type smallFrames struct{ http.ResponseWriter }

func (w smallFrames) Write(p []byte) (written int, err error) {
	for part := range slices.Chunk(p, maxFrameBytes) {
		n, err := w.ResponseWriter.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Flush implements http.Flusher, which Connect requires for streams.
func (w smallFrames) Flush() { _ = w.FlushError() }

// FlushError lets http.ResponseController report a failed flush.
func (w smallFrames) FlushError() error { return http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap lets http.ResponseController set deadlines.
func (w smallFrames) Unwrap() http.ResponseWriter { return w.ResponseWriter }
