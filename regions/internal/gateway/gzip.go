package gateway

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"github.com/klauspost/compress/gzip"

	"likewise/regions/internal/rpc"
)

// maxGzipBytes limits the compressed size of a request message, because crafted gzip data can use much CPU time even if
// it decompresses to nothing. A batch of 100 random video ids of 64 characters fits within the limit.
const maxGzipBytes = 6 << 10

// withGzip makes Connect decompress with gzipReader, and compress only large responses.
func withGzip() connect.HandlerOption {
	return connect.WithHandlerOptions(
		connect.WithCompressMinBytes(rpc.MinCompress),
		connect.WithCompression("gzip",
			func() connect.Decompressor { return new(gzipReader) },
			func() connect.Compressor { return newGzipWriter() }),
	)
}

// gzipReader decompresses a request message. It fails if the input exceeds maxGzipBytes or the output exceeds
// MaxBodyBytes. Every error but io.EOF is a *connect.Error.
type gzipReader struct {
	reader    gzip.Reader
	resetErr  error
	remaining int // bytes that the output may still have
}

// Reset starts to decompress src, and always returns nil. If the gzip header is invalid, the next Read returns the
// error. Connect passes an error from Read to the client unchanged, but would reword an error from Reset.
func (g *gzipReader) Reset(src io.Reader) error {
	g.remaining = MaxBodyBytes
	g.resetErr = g.reader.Reset(http.MaxBytesReader(nil, io.NopCloser(src), maxGzipBytes))
	return nil
}

func (g *gzipReader) Read(p []byte) (int, error) {
	if g.resetErr != nil {
		return 0, gzipError(g.resetErr)
	}

	n, err := g.reader.Read(p[:min(len(p), g.remaining+1)])
	switch {
	case n > g.remaining:
		return 0, tooLarge()
	case err == nil || err == io.EOF: //nolint:errorlint // a wrapped io.EOF means a truncated stream
		g.remaining -= n
		return n, err
	default:
		return 0, gzipError(err)
	}
}

// Close does nothing: Connect reuses the reader.
func (g *gzipReader) Close() error { return nil }

// gzipError converts an error of gzip.Reader into the error that is sent to the client. A *connect.Error comes from
// reading the request's body, and is returned unchanged. Any other error means that the body is too long or not gzip.
func gzipError(err error) *connect.Error {
	if public, ok := errors.AsType[*connect.Error](err); ok {
		return public
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return invalidf("the compressed request is larger than %d bytes: send it without compression", maxGzipBytes)
	}
	return invalidf("the body is not gzip: compress the body, or leave out the encoding header")
}

// newGzipWriter returns a writer with the fastest level. Replies are so repetitive that a higher level saves few bytes.
func newGzipWriter() *gzip.Writer {
	writer, _ := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed) // fails only for an unknown level
	return writer
}

var gzipWriters = sync.Pool{New: func() any { return newGzipWriter() }} //nolint:gochecknoglobals // all responses share the pool

// writeCompressed writes a REST response's body. It compresses a large body if the client accepts gzip.
// It ignores write errors, which mean that the client has disconnected.
func writeCompressed(w http.ResponseWriter, r *http.Request, body []byte) {
	if len(body) < rpc.MinCompress || !acceptsGzip(r) {
		w.Header().Set("Content-Length", strconv.Itoa(len(body))) // net/http would send a body over 2 KiB in chunks
		_, _ = w.Write(body)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")

	// A gzip.Writer takes 1 MB, so it returns to the pool before a slow client can block the write.
	compressed := bytes.NewBuffer(make([]byte, 0, len(body)/4))
	writer, _ := gzipWriters.Get().(*gzip.Writer)
	writer.Reset(compressed)
	_, _ = writer.Write(body)
	_ = writer.Close()
	gzipWriters.Put(writer)

	_, _ = w.Write(compressed.Bytes())
}

func acceptsGzip(r *http.Request) bool {
	return slices.Contains(strings.Split(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""), ","), "gzip")
}
