package gateway

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

const eventsPath = "/v1/reaction-counts:watch"

// eventsHandler serves WatchCounts as Server-Sent Events.
func eventsHandler(cfg Config) http.Handler {
	watch := cfg.Chain.Then(func(ctx context.Context, call *rpc.Call) error {
		req, _ := call.Request.(*likewisev1.WatchCountsRequest)
		return cfg.Watch(ctx, req, call.Stream)
	})

	return observed(cfg.Observer, likewisev1connect.ReactionServiceWatchCountsProcedure, func(x *exchange, r *http.Request) {
		if r.Method != http.MethodGet {
			x.reject(methodNotAllowed(x, http.MethodGet))
			return
		}
		if cfg.PublicCounts {
			x.Header().Set("Access-Control-Allow-Origin", "*")
		}

		query, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil || len(query) != 1 || !query.Has("videoIds") {
			x.reject(invalidf("this path accepts only the query parameter videoIds, once for each video"))
			return
		}
		if slices.ContainsFunc(query["videoIds"], func(id string) bool { return !utf8.ValidString(id) }) {
			x.reject(malformedQuery())
			return
		}

		stream := &eventStream{w: x}
		x.call.Request = &likewisev1.WatchCountsRequest{VideoIds: query["videoIds"]}
		x.call.Stream = stream
		err = watch(rpc.WithCall(r.Context(), &x.call), &x.call)

		// Send an error response only if the stream has not started, because the first event has otherwise already sent
		// status 200. A started stream just ends, and the client reconnects.
		if !stream.started {
			x.reject(cmp.Or(err, storage.ErrClosing))
		}
	})
}

// eventStream implements rpc.Stream with Server-Sent Events.
type eventStream struct {
	w       http.ResponseWriter
	started bool // the response has status 200
}

// Send writes a protobuf message as one event with JSON data. For an empty message it writes an SSE comment line
// instead, which only keeps the connection alive.
func (s *eventStream) Send(value any) error {
	if !s.started {
		s.w.Header().Set("Content-Type", "text/event-stream")
		s.started = true
	}

	event := []byte(": keep-alive\n\n")
	if message, _ := value.(proto.Message); proto.Size(message) > 0 {
		data, err := appendJSON([]byte("data: "), message)
		if err != nil {
			return err
		}
		event = append(data, "\n\n"...)
	}

	if _, err := s.w.Write(event); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}
