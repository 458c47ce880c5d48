package regions

import (
	"bytes"
	"io"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// finalResponse returns the HTTP/1.1 response that a draining node sends on each idle connection before closing it. A
// client might be sending a request at that moment. The status 408 tells the client that the node did not start the
// request, so a retry is safe. The body repeats this information in the format of a Connect error.
func finalResponse() []byte {
	recorder := &responseRecorder{header: make(http.Header)}
	request := &http.Request{Method: http.MethodPost, Header: http.Header{"Content-Type": {"application/json"}}}
	err := rpc.NewError(rpc.ProblemUnavailable, "this node is shutting down and did not start the call, nothing was changed; try another node",
		&likewisev1.RetryAfter{Delay: durationpb.New(storage.RetryAfter)})
	_ = connect.NewErrorWriter().Write(recorder, request, err) // writing to memory cannot fail

	response := http.Response{
		StatusCode:    http.StatusRequestTimeout,
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        recorder.header,
		Close:         true,
		Body:          io.NopCloser(&recorder.Buffer),
		ContentLength: int64(recorder.Len()),
	}

	var wire bytes.Buffer
	_ = response.Write(&wire)
	return wire.Bytes()
}

// responseRecorder is an http.ResponseWriter that keeps the header and the body, but not the status.
type responseRecorder struct {
	bytes.Buffer
	header http.Header
}

func (r *responseRecorder) Header() http.Header { return r.header }
func (*responseRecorder) WriteHeader(int)       {}
