package gateway

import (
	"fmt"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// EventStream carries a server stream as Server-Sent Events. It implements
// connect.StreamingHandlerConn, so the interceptors of RPCs apply to it.
type EventStream struct {
	Writer    http.ResponseWriter
	Request   *http.Request
	Procedure string
	// Message is the RPC's request.
	Message proto.Message
	// Began is true once the response has status 200.
	Began bool
}

// Spec describes the RPC.
func (s *EventStream) Spec() connect.Spec {
	return connect.Spec{Procedure: s.Procedure, StreamType: connect.StreamTypeServer}
}

// Peer describes the client.
func (s *EventStream) Peer() connect.Peer { return connect.Peer{Addr: s.Request.RemoteAddr} }

// RequestHeader returns the request's headers.
func (s *EventStream) RequestHeader() http.Header { return s.Request.Header }

// ResponseHeader returns the response's headers.
func (s *EventStream) ResponseHeader() http.Header { return s.Writer.Header() }

// ResponseTrailer returns headers that are never sent.
func (*EventStream) ResponseTrailer() http.Header { return http.Header{} }

// Receive copies the request.
func (s *EventStream) Receive(into any) error {
	message, _ := into.(proto.Message)
	proto.Merge(message, s.Message)
	return nil
}

// Send writes a message as an event in JSON, or an empty message as a comment.
func (s *EventStream) Send(value any) error {
	if !s.Began {
		s.Writer.Header().Set("Content-Type", "text/event-stream")
		s.Began = true
	}
	event := []byte(": keep-alive\n\n")
	if message, _ := value.(proto.Message); proto.Size(message) > 0 {
		data, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(message)
		if err != nil {
			return err
		}
		event = fmt.Appendf(nil, "data: %s\n\n", data)
	}
	if _, err := s.Writer.Write(event); err != nil {
		return err
	}
	return http.NewResponseController(s.Writer).Flush()
}
