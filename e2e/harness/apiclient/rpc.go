package apiclient

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// connectClient uses connect-go. The options select the protocol.
func connectClient(name string, httpClient *http.Client, options ...connect.ClientOption) Client {
	return Client{name, func(ctx context.Context, n Node, req Request) (Response, error) {
		method := req.method()
		methodOptions, _ := method.Options().(*descriptorpb.MethodOptions)
		stub := connect.NewClient[dynamicpb.Message, dynamicpb.Message](httpClient, "http://"+req.addr(n)+req.procedure(),
			connect.WithClientOptions(options...),
			connect.WithIdempotency(connect.IdempotencyLevel(methodOptions.GetIdempotencyLevel())),
			connect.WithResponseInitializer(func(_ connect.Spec, message any) error {
				output, _ := message.(*dynamicpb.Message)
				*output = *dynamicpb.NewMessage(method.Output())
				return nil
			}))

		call := connect.NewRequest(dynamicpb.NewMessage(method.Input()))
		proto.Merge(call.Msg, req.Message)
		maps.Copy(call.Header(), req.Header)

		reply, err := stub.CallUnary(ctx, call)
		if err != nil {
			return Response{}, err
		}

		output := req.newOutput()
		proto.Merge(output, reply.Msg)
		return Response{output, reply.Header()}, nil
	}}
}

// GRPC uses grpc-go, which shares no code with the server. It keeps one connection for each address.
// The connections are plaintext, unless an option sets transport credentials.
func GRPC(t testing.TB, options ...grpc.DialOption) Client {
	options = append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()}, options...)

	var mu sync.Mutex
	conns := map[string]*grpc.ClientConn{}
	dial := func(addr string) (*grpc.ClientConn, error) {
		mu.Lock()
		defer mu.Unlock()

		if conns[addr] == nil {
			conn, err := grpc.NewClient("passthrough:///"+addr, options...)
			if err != nil {
				return nil, err
			}
			conns[addr] = conn
			t.Cleanup(func() { assert.NoError(t, conn.Close()) })
		}
		return conns[addr], nil
	}

	return Client{"gRPC grpc-go", func(ctx context.Context, n Node, req Request) (Response, error) {
		conn, err := dial(req.addr(n))
		if err != nil {
			return Response{}, err
		}
		return invokeGRPC(ctx, conn, req)
	}}
}

func invokeGRPC(ctx context.Context, conn *grpc.ClientConn, req Request) (Response, error) {
	sent := metadata.MD{}
	for name, values := range req.Header {
		sent.Append(name, values...)
	}

	var received metadata.MD
	resp := Response{req.newOutput(), http.Header{}}
	err := conn.Invoke(metadata.NewOutgoingContext(ctx, sent), req.procedure(), req.Message, resp.Message, grpc.Header(&received))
	if err != nil {
		s := status.Convert(err).Proto()
		code := connect.Code(s.GetCode()) //nolint:gosec // gRPC has 17 codes
		return Response{}, NewError(code.String(), s.GetMessage(), s.GetDetails()...)
	}

	for name, values := range received {
		resp.Header[http.CanonicalHeaderKey(name)] = values
	}
	return resp, nil
}
