package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"likewise/deploy/local/cluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// httpClient speaks HTTP/1.1 or, without TLS, HTTP/2 only.
func httpClient(t testing.TB, http2 bool) *http.Client {
	t.Helper()
	transport := &http.Transport{Protocols: new(http.Protocols), MaxIdleConnsPerHost: callers, DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(http2)
	transport.Protocols.SetHTTP1(!http2)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{
		Transport: transport,
		Timeout:   patience,
		// A redirect would be an answer that no caller of this service expects.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func connectSpeaker(t testing.TB, name string, http2 bool, options ...connect.ClientOption) speaker {
	t.Helper()
	client := httpClient(t, http2)
	return speaker{name: name, say: func(ctx context.Context, n *cluster.Node, c call) reply {
		ctx, info := connect.NewClientContext(ctx)
		maps.Copy(info.RequestHeader(), c.header)
		if c.bearer != "" {
			info.RequestHeader().Set("Authorization", "Bearer "+c.bearer)
		}
		url := "http://" + addrFor(n, c.request)
		message, err := invoke(ctx, likewisev1connect.NewReactionServiceClient(client, url, options...),
			likewisev1connect.NewAdminServiceClient(client, url, options...), c.request)
		if err != nil {
			return connectFailure(err)
		}
		return reply{message: message, header: info.ResponseHeader()}
	}}
}

// addrFor returns the address of the node's listener that serves request.
func addrFor(n *cluster.Node, request proto.Message) string {
	if _, ok := request.(*likewisev1.SetVideoStateRequest); ok {
		return n.OpsAddr()
	}
	return n.Addr()
}

// invoke calls the method that takes a request.
func invoke(ctx context.Context, reactions likewisev1connect.ReactionServiceClient, admin likewisev1connect.AdminServiceClient, request proto.Message) (proto.Message, error) {
	switch r := request.(type) {
	case *likewisev1.SetReactionRequest:
		return reactions.SetReaction(ctx, r)
	case *likewisev1.DeleteReactionRequest:
		return reactions.DeleteReaction(ctx, r)
	case *likewisev1.CastVoteRequest:
		return reactions.CastVote(ctx, r)
	case *likewisev1.GetReactionRequest:
		return reactions.GetReaction(ctx, r)
	case *likewisev1.BatchGetReactionsRequest:
		return reactions.BatchGetReactions(ctx, r)
	case *likewisev1.GetCountsRequest:
		return reactions.GetCounts(ctx, r)
	case *likewisev1.BatchGetCountsRequest:
		return reactions.BatchGetCounts(ctx, r)
	case *likewisev1.SetVideoStateRequest:
		return admin.SetVideoState(ctx, r)
	default:
		return nil, fmt.Errorf("no method takes %T", request)
	}
}

func connectFailure(err error) reply {
	wire, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return failed(err)
	}
	r := reply{code: wire.Code().String(), text: wire.Message(), header: wire.Meta()}
	for _, d := range wire.Details() {
		message, err := d.Value()
		if err != nil {
			return failed(err)
		}
		r.details = append(r.details, message)
	}
	return r
}

// grpcSpeaker is the gRPC library that is not ours.
func grpcSpeaker(t testing.TB) speaker {
	t.Helper()
	var mu sync.Mutex
	conns := map[string]*grpc.ClientConn{}
	t.Cleanup(func() {
		for _, conn := range conns {
			require.NoError(t, conn.Close())
		}
	})
	dial := func(addr string) (*grpc.ClientConn, error) {
		mu.Lock()
		defer mu.Unlock()
		if conn, ok := conns[addr]; ok {
			return conn, nil
		}
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err == nil {
			conns[addr] = conn
		}
		return conn, err
	}
	return speaker{name: "gRPC", say: func(ctx context.Context, n *cluster.Node, c call) reply {
		conn, err := dial(addrFor(n, c.request))
		if err != nil {
			return failed(err)
		}
		return grpcCall(ctx, conn, c)
	}}
}

func grpcCall(ctx context.Context, conn *grpc.ClientConn, c call) reply {
	said := metadata.MD{}
	for key, values := range c.header {
		said.Append(key, values...)
	}
	if c.bearer != "" {
		said.Set("authorization", "Bearer "+c.bearer)
	}
	md := methodOf(c.request)
	answer := answerOf(md)
	var header, trailer metadata.MD
	err := conn.Invoke(metadata.NewOutgoingContext(ctx, said), procedureOf(md), c.request, answer, grpc.Header(&header), grpc.Trailer(&trailer))
	r := reply{message: answer, header: http.Header{}}
	for _, kept := range []metadata.MD{header, trailer} {
		for key, values := range kept {
			r.header[http.CanonicalHeaderKey(key)] = values
		}
	}
	if err == nil {
		return r
	}
	s := status.Convert(err)
	r.message, r.code, r.text = nil, connect.Code(s.Code()).String(), s.Message()
	for _, d := range s.Details() {
		if message, ok := d.(proto.Message); ok {
			r.details = append(r.details, message)
		}
	}
	return r
}

// connectError is how Connect writes an error.
type connectError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Details []struct {
		Type  string `json:"type"`
		Value string `json:"value"`
	} `json:"details"`
}

func (e connectError) reply(header http.Header) reply {
	r := reply{code: e.Code, text: e.Message, header: header}
	for _, d := range e.Details {
		value, err := base64.RawStdEncoding.DecodeString(d.Value)
		if err != nil {
			return failed(err)
		}
		packed := &anypb.Any{TypeUrl: "type.googleapis.com/" + d.Type, Value: value}
		message, err := packed.UnmarshalNew()
		if err != nil {
			return failed(err)
		}
		r.details = append(r.details, message)
	}
	return r
}
