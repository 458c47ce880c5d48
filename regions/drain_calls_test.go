package regions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// persistent calls a node again and again until its connection is refused.
type persistent struct {
	name string
	// call makes the n-th call. sent is false if nothing was sent, as there was no
	// connection to send it on.
	call func(ctx context.Context, n int) (sent bool, err error)
}

func callers(t *testing.T, n *node) []persistent {
	t.Helper()
	kept := plainTransport(t, &http.Transport{MaxIdleConnsPerHost: 64})
	h2c := new(http.Protocols)
	h2c.SetUnencryptedHTTP2(true)
	var all []persistent
	for i := range 6 {
		all = append(all,
			connectCaller(t, n, fmt.Sprint("HTTP/1.1 ", i), kept, 0),
			connectCaller(t, n, fmt.Sprint("HTTP/1.1 with pauses ", i), kept, time.Duration(i+1)*20*time.Millisecond),
			connectCaller(t, n, fmt.Sprint("HTTP/1.1 anew ", i), plainTransport(t, &http.Transport{DisableKeepAlives: true}), time.Millisecond),
			connectCaller(t, n, fmt.Sprint("HTTP/2 ", i), plainTransport(t, &http.Transport{Protocols: h2c}), 0),
			grpcCaller(t, n, fmt.Sprint("gRPC ", i)),
		)
	}
	return all
}

func plainTransport(t *testing.T, transport *http.Transport) *http.Transport {
	t.Helper()
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func connectCaller(t *testing.T, n *node, name string, transport *http.Transport, rest time.Duration) persistent {
	t.Helper()
	client := likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://"+n.FrontAddr(),
		connect.WithInterceptors(withHeader("Authorization", "Bearer "+mint(t, "alice"))))
	return persistent{name, func(ctx context.Context, i int) (bool, error) {
		pauseFor(ctx, rest)
		_, err := client.SetReaction(ctx, opinion(name, i))
		dial, isDial := errors.AsType[*net.OpError](err)
		return !isDial || dial.Op != "dial", err
	}}
}

func pauseFor(ctx context.Context, d time.Duration) {
	if d > 0 {
		storage.Sleep(ctx, d)
	}
}

// opinion changes with every call.
func opinion(who string, i int) *likewisev1.SetReactionRequest {
	req := like(fmt.Sprintf("video-of-%d", len(who)))
	if i%2 == 1 {
		req.Reaction = likewisev1.Reaction_DISLIKE
	}
	return req
}

// grpcCaller waits for a connection as long as there is none: what it has sent is
// answered, or fails.
func grpcCaller(t *testing.T, n *node, name string) persistent {
	t.Helper()
	conn := dialGRPC(t, n.FrontAddr())
	bearer := metadata.Pairs("authorization", "Bearer "+mint(t, "alice"))
	return persistent{name, func(ctx context.Context, i int) (bool, error) {
		err := conn.Invoke(metadata.NewOutgoingContext(ctx, bearer), likewisev1connect.ReactionServiceSetReactionProcedure,
			opinion(name, i), new(likewisev1.SetReactionResponse), grpc.WaitForReady(true))
		return grpcstatus.Code(err) != codes.Canceled, err
	}}
}
