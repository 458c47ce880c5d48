package gateway

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
)

// maxEchoBytes limits how much of a request header's value is echoed (quoted) in an error response or a log line.
const maxEchoBytes = 128

// truncate shortens a client's text for quoting in an error.
func truncate(text string) string {
	const maxBytes = 64
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "…"
}

// limitEcho truncates long protocol headers in r, and makes r.Body reject trailer frames. Without limitEcho, Connect
// would copy an invalid header or trailer of any size into its error response, and would parse a trailer at a high cost.
func limitEcho(r *http.Request) {
	for _, name := range []string{
		"Content-Type", "Content-Encoding", "Grpc-Encoding", "Grpc-Timeout",
		"Connect-Content-Encoding", "Connect-Protocol-Version", "Connect-Timeout-Ms",
		"Accept-Encoding", "Grpc-Accept-Encoding", "Connect-Accept-Encoding", // Connect splits these lists, at a high cost
	} {
		if values := r.Header[name]; len(values) > 0 && len(values[0]) > maxEchoBytes {
			values[0] = values[0][:maxEchoBytes] + "(...)" // the suffix keeps the value invalid
		}
	}

	contentType := strings.ToLower(r.Header.Get("Content-Type"))
	if (strings.Contains(contentType, "grpc-web") || strings.Contains(contentType, "connect+")) && r.Body != http.NoBody {
		r.Body = &messageFrames{ReadCloser: r.Body}
	}
}

// trailerFlags mark a frame that holds trailers, in gRPC-Web and in a Connect stream. Only responses have trailers.
const trailerFlags = 0x80 | 0x02

// messageFrames reads the body of a gRPC-Web request or a Connect stream, and fails at a trailer frame.
type messageFrames struct {
	io.ReadCloser

	prefix  [5]byte // of the current frame: flags and length
	filled  int     // bytes of prefix that were read
	payload int64   // bytes of the current frame that were not read yet
}

func (f *messageFrames) Read(p []byte) (int, error) {
	if f.payload > 0 {
		n, err := f.ReadCloser.Read(p[:min(int64(len(p)), f.payload)])
		f.payload -= int64(n)
		return n, err
	}

	n, err := f.ReadCloser.Read(p[:min(len(p), len(f.prefix)-f.filled)])
	f.filled += copy(f.prefix[f.filled:], p[:n])
	if f.prefix[0]&trailerFlags != 0 {
		return 0, invalidf("a request has no trailers: send only the message")
	}

	if f.filled == len(f.prefix) {
		f.filled = 0
		f.payload = int64(binary.BigEndian.Uint32(f.prefix[1:]))
	}
	return n, err
}
