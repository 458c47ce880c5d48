package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// R44: while a node drains, each call either succeeds or gets no connection, in every protocol. A client without a
// connection has sent nothing, so it can safely try another node.
func TestDrainUnderLoadFailsNoCall(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		networkOf(t).SetLatency(20 * time.Millisecond)
		err := drainUnderLoad(t, 2)
		requireGuard(t, err == nil, fmt.Sprint("no call fails: ", err))
	})
}

// drainUnderLoad stops a node while clients of each protocol write in a loop. It returns the clients' errors, except
// for failures to connect, which are expected once the node drains.
func drainUnderLoad(t *testing.T, clientsPerProtocol int) error {
	t.Helper()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 5 * time.Second })
	writers := newWriters(t, n, clientsPerProtocol)
	errs := make([]error, len(writers))
	var running, warm sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i, w := range writers {
		warm.Add(1)
		running.Go(func() {
			first := w.write(ctx)
			warm.Done()
			err := first
			for err == nil {
				err = w.write(ctx)
			}
			refused, ok := errors.AsType[*net.OpError](err)
			if first != nil || ctx.Err() == nil && (!ok || refused.Op != "dial") {
				errs[i] = fmt.Errorf("%s: %w", w.protocol, err)
			}
		})
	}
	warm.Wait()
	require.NoError(t, n.stop())
	storage.Sleep(ctx, 100*time.Millisecond) // the last errors reach the clients
	cancel()
	running.Wait()
	return errors.Join(errs...)
}

// loadWriter is a client of one protocol. Its function [write] sends one like to the node.
type loadWriter struct {
	protocol string
	write    func(context.Context) error
}

func newWriters(t *testing.T, n *node, perProtocol int) (writers []loadWriter) {
	t.Helper()
	bearer := "Bearer " + mint(t, "alice")
	overHTTP := func(protocol string, transport *http.Transport, pause time.Duration) loadWriter {
		client := likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://"+n.PublicAddr(),
			connect.WithInterceptors(withHeader("Authorization", bearer)))
		return loadWriter{protocol, func(ctx context.Context) error {
			storage.Sleep(ctx, pause)
			_, err := client.SetReaction(ctx, like("cat"))
			return err
		}}
	}
	for i := range perProtocol {
		oneShot, conn := newTransport(t), dialGRPC(t, n.PublicAddr())
		oneShot.DisableKeepAlives = true
		writers = append(writers,
			overHTTP("HTTP/1.1", newTransport(t), 0),
			overHTTP("HTTP/1.1 with pauses", newTransport(t), time.Duration(i+1)*20*time.Millisecond),
			overHTTP("HTTP/1.1 without keep-alive", oneShot, time.Millisecond),
			overHTTP("HTTP/2", newH2CTransport(t), 0),
			loadWriter{"gRPC", func(ctx context.Context) error { // without a connection, the call waits until ctx ends
				return conn.Invoke(metadata.AppendToOutgoingContext(ctx, "authorization", bearer),
					likewisev1connect.ReactionServiceSetReactionProcedure, like("cat"), new(likewisev1.SetReactionResponse), grpc.WaitForReady(true))
			}})
	}
	return writers
}
