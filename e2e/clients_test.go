package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// client sends requests with one client library and one protocol. All clients return a node's
// error as a *connect.Error with its details, so that a test can treat all protocols alike.
type client struct {
	name string
	send func(context.Context, *cluster.Node, request) (response, error)
}

// request is a call in any protocol. The type of the message selects the RPC method.
type request struct {
	message proto.Message
	header  http.Header
}

// response is the reply to a successful call.
type response struct {
	message proto.Message
	header  http.Header
}

// newRequest returns a request with a bearer token. An empty token makes the request anonymous.
func newRequest(token string, message proto.Message) request {
	r := request{message: message, header: http.Header{}}
	if token != "" {
		r.header.Set("Authorization", "Bearer "+token)
	}
	return r
}

// withHeader returns a copy of the request with one more header.
func (r request) withHeader(name string, values ...string) request {
	r.header = r.header.Clone()
	r.header[name] = values
	return r
}

// addr returns the address of the node's listener that serves the request.
func (r request) addr(n *cluster.Node) string {
	if r.method().Parent().FullName() == likewisev1connect.AdminServiceName {
		return n.OpsAddr()
	}
	return n.Addr()
}

// method returns the RPC method whose input is the request's message.
func (r request) method() protoreflect.MethodDescriptor {
	input := r.message.ProtoReflect().Descriptor()
	services := input.ParentFile().Services()
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for j := range methods.Len() {
			if methods.Get(j).Input() == input {
				return methods.Get(j)
			}
		}
	}
	panic("no method takes " + input.FullName())
}

// procedure returns the path of the request's RPC, such as /likewise.v1.ReactionService/SetReaction.
func (r request) procedure() string {
	return fmt.Sprintf("/%s/%s", r.method().Parent().FullName(), r.method().Name())
}

// newOutput returns an empty response message of the request's RPC method.
func (r request) newOutput() proto.Message {
	output, err := protoregistry.GlobalTypes.FindMessageByName(r.method().Output().FullName())
	if err != nil {
		panic(err)
	}
	return output.New().Interface()
}

// allClients returns a client for each protocol, and for both gRPC libraries.
func allClients(t testing.TB) []client {
	t.Helper()
	return []client{
		connectClient("Connect JSON", http1Client(t), connect.WithProtoJSON()),
		connectClient("Connect binary", http1Client(t)),
		connectClient("Connect binary HTTP2", http2Client(t)),
		connectClient("Connect GET", http1Client(t), connect.WithHTTPGet()),
		connectClient("gRPC connect-go", http2Client(t), connect.WithGRPC()),
		connectClient("gRPC-Web", http1Client(t), connect.WithGRPCWeb()),
		grpcClient(t),
		restClient(t),
	}
}

// forEachClient runs a parallel subtest for each client.
func forEachClient(t *testing.T, clients []client, test func(*testing.T, client)) {
	for _, cl := range clients {
		t.Run(cl.name, func(t *testing.T) {
			t.Parallel()
			test(t, cl)
		})
	}
}

func http1Client(t testing.TB) *http.Client { return httpClient(t, (*http.Protocols).SetHTTP1) }

func http2Client(t testing.TB) *http.Client {
	return httpClient(t, (*http.Protocols).SetUnencryptedHTTP2)
}

// httpClient returns a client for one HTTP version. It follows no redirect, because a node must send none.
func httpClient(t testing.TB, enable func(*http.Protocols, bool)) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols), MaxIdleConnsPerHost: benchmarkCallers, DisableCompression: true}
	enable(transport.Protocols, true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{
		Transport:     transport,
		Timeout:       wait.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// connectClient uses the generated connect-go clients. The options select the protocol.
func connectClient(name string, httpClient *http.Client, options ...connect.ClientOption) client {
	return client{name, func(ctx context.Context, n *cluster.Node, req request) (response, error) {
		ctx, call := connect.NewClientContext(ctx)
		maps.Copy(call.RequestHeader(), req.header)
		message, err := invokeConnect(ctx, httpClient, "http://"+req.addr(n), req, options)
		return response{message, call.ResponseHeader()}, err
	}}
}

func invokeConnect(ctx context.Context, httpClient *http.Client, url string, req request, options []connect.ClientOption) (proto.Message, error) {
	reactions := likewisev1connect.NewReactionServiceClient(httpClient, url, options...)
	switch m := req.message.(type) {
	case *likewisev1.SetReactionRequest:
		return reactions.SetReaction(ctx, m)
	case *likewisev1.DeleteReactionRequest:
		return reactions.DeleteReaction(ctx, m)
	case *likewisev1.CastVoteRequest:
		return reactions.CastVote(ctx, m)
	case *likewisev1.GetReactionRequest:
		return reactions.GetReaction(ctx, m)
	case *likewisev1.BatchGetReactionsRequest:
		return reactions.BatchGetReactions(ctx, m)
	case *likewisev1.GetCountsRequest:
		return reactions.GetCounts(ctx, m)
	case *likewisev1.BatchGetCountsRequest:
		return reactions.BatchGetCounts(ctx, m)
	case *likewisev1.SetVideoStateRequest:
		return likewisev1connect.NewAdminServiceClient(httpClient, url, options...).SetVideoState(ctx, m)
	case *grpc_health_v1.HealthCheckRequest:
		health := connect.NewClient[grpc_health_v1.HealthCheckRequest, grpc_health_v1.HealthCheckResponse](httpClient, url+req.procedure(), options...)
		reply, err := health.CallUnary(ctx, connect.NewRequest(m))
		if err != nil {
			return nil, err
		}
		return reply.Msg, nil
	default:
		return nil, fmt.Errorf("invokeConnect has no case for %T", m)
	}
}

// grpcClient uses grpc-go, which shares no code with the server. It keeps one connection for each address.
func grpcClient(t testing.TB) client {
	var mu sync.Mutex
	conns := map[string]*grpc.ClientConn{}
	dial := func(addr string) (conn *grpc.ClientConn, err error) {
		mu.Lock()
		defer mu.Unlock()
		if conns[addr] == nil {
			if conn, err = grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
				return nil, err
			}
			conns[addr] = conn
			t.Cleanup(func() { assert.NoError(t, conn.Close()) })
		}
		return conns[addr], nil
	}
	return client{"gRPC grpc-go", func(ctx context.Context, n *cluster.Node, req request) (response, error) {
		conn, err := dial(req.addr(n))
		if err != nil {
			return response{}, err
		}
		return invokeGRPC(ctx, conn, req)
	}}
}

func invokeGRPC(ctx context.Context, conn *grpc.ClientConn, req request) (response, error) {
	sent, received := metadata.MD{}, metadata.MD{}
	for name, values := range req.header {
		sent.Append(name, values...)
	}
	resp := response{req.newOutput(), http.Header{}}
	err := conn.Invoke(metadata.NewOutgoingContext(ctx, sent), req.procedure(), req.message, resp.message, grpc.Header(&received))
	if err != nil {
		s := status.Convert(err).Proto()
		return response{}, newError(connect.Code(s.GetCode()).String(), s.GetMessage(), s.GetDetails()...)
	}
	for name, values := range received {
		resp.header[http.CanonicalHeaderKey(name)] = values
	}
	return resp, nil
}

// newError converts the parts of a node's error to a *connect.Error. code is a name such as "not_found".
func newError[Detail proto.Message](code, message string, details ...Detail) error {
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

// errorDetail returns the first detail of type T in a node's error, or nil.
func errorDetail[T proto.Message](err error) (detail T) {
	if connectErr, ok := errors.AsType[*connect.Error](err); ok {
		for _, d := range connectErr.Details() {
			value, _ := d.Value() // a malformed detail counts as missing
			if typed, ok := value.(T); ok {
				return typed
			}
		}
	}
	return detail
}

// mustSend sends a request that must succeed, and returns the response message.
func mustSend[T proto.Message](t *testing.T, cl client, n *cluster.Node, req request) T {
	t.Helper()
	resp, err := cl.send(t.Context(), n, req)
	require.NoError(t, err, cl.name)
	message, ok := resp.message.(T)
	require.True(t, ok, "the response is a %T", resp.message)
	return message
}
