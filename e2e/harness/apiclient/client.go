// Package apiclient lets a test send the same call in each protocol: REST, Connect, gRPC and gRPC-Web.
package apiclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"likewise/e2e/harness/wait"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// Client sends requests with one client library and one protocol. All clients return a node's
// error as a *connect.Error with its details, so that a test can treat all protocols alike.
type Client struct {
	Name string
	Send func(context.Context, Node, Request) (Response, error)
}

// All returns a client for each protocol.
func All(t testing.TB) []Client { return append(RPC(t), REST(t)) }

// RPC returns a client for each protocol but REST, and for both gRPC libraries.
func RPC(t testing.TB) []Client {
	http1 := HTTP1(t)
	http2 := newHTTPClient(t, (*http.Protocols).SetUnencryptedHTTP2)

	return []Client{
		connectClient("Connect JSON", http1, connect.WithProtoJSON()),
		connectClient("Connect binary", http1),
		connectClient("Connect binary HTTP2", http2),
		connectClient("Connect GET", http1, connect.WithHTTPGet()),
		connectClient("gRPC connect-go", http2, connect.WithGRPC()),
		connectClient("gRPC-Web", http1, connect.WithGRPCWeb()),
		GRPC(t),
	}
}

// HTTP1 returns an HTTP/1.1 client for hand-written requests.
func HTTP1(t testing.TB) *http.Client { return newHTTPClient(t, (*http.Protocols).SetHTTP1) }

// newHTTPClient returns a client for one HTTP version. It follows no redirect, because a node must send none.
func newHTTPClient(t testing.TB, enable func(*http.Protocols, bool)) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols), MaxIdleConnsPerHost: 100, DisableCompression: true}
	enable(transport.Protocols, true)
	t.Cleanup(transport.CloseIdleConnections)

	return &http.Client{
		Transport:     transport,
		Timeout:       wait.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Node has the addresses of a node's listeners. A client sends the calls of AdminService to OpsAddr.
type Node interface {
	Addr() string
	OpsAddr() string
}

// At is a [Node] that receives all calls at one host:port.
type At string

// Addr implements [Node].
func (a At) Addr() string { return string(a) }

// OpsAddr implements [Node].
func (a At) OpsAddr() string { return string(a) }

// Request is a call in any protocol. The type of the message selects the RPC method.
type Request struct {
	Message proto.Message
	Header  http.Header
}

// Response is the reply to a successful call.
type Response struct {
	Message proto.Message
	Header  http.Header
}

// NewRequest returns a request with a bearer token. An empty token makes the request anonymous.
func NewRequest(token string, message proto.Message) Request {
	r := Request{Message: message, Header: http.Header{}}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return r
}

// WithHeader returns a copy of the request with one more header.
func (r Request) WithHeader(name string, values ...string) Request {
	r.Header = r.Header.Clone()
	r.Header[name] = values
	return r
}

// addr returns the address of the node's listener that serves the request.
func (r Request) addr(n Node) string {
	if r.method().Parent().FullName() == likewisev1connect.AdminServiceName {
		return n.OpsAddr()
	}
	return n.Addr()
}

// method returns the RPC method whose input is the request's message.
func (r Request) method() protoreflect.MethodDescriptor {
	input := r.Message.ProtoReflect().Descriptor()
	services := input.ParentFile().Services()
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for j := range methods.Len() {
			if methods.Get(j).Input() == input {
				return methods.Get(j)
			}
		}
	}

	panic("no method takes " + input.FullName()) //nolint:forbidigo // a test may send only request messages
}

// procedure returns the path of the request's RPC, such as /likewise.v1.ReactionService/SetReaction.
func (r Request) procedure() string {
	return fmt.Sprintf("/%s/%s", r.method().Parent().FullName(), r.method().Name())
}

// newOutput returns an empty response message of the request's RPC method.
func (r Request) newOutput() proto.Message {
	output, err := protoregistry.GlobalTypes.FindMessageByName(r.method().Output().FullName())
	if err != nil {
		panic(err) //nolint:forbidigo // generated code registers every message
	}
	return output.New().Interface()
}

// NewError converts the parts of a node's error to a *connect.Error. code is a name such as "not_found".
func NewError[Detail proto.Message](code, message string, details ...Detail) error {
	var parsed connect.Code
	if err := parsed.UnmarshalText([]byte(code)); err != nil {
		return fmt.Errorf("parsing the error %q: %w", message, err)
	}

	result := connect.NewError(parsed, errors.New(message))
	for _, d := range details {
		detail, err := connect.NewErrorDetail(d)
		if err != nil {
			return err
		}

		result.AddDetail(detail)
	}
	return result
}
