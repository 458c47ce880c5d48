package main

import (
	"context"
	"errors"
	"net"
	"syscall"

	"go.uber.org/zap"

	"likewise/regions"
)

// listenOps opens the operators' listener. Only the default falls back to a free
// port, so that several nodes can start on one machine without the flag.
func listenOps(ctx context.Context, addr, byDefault string, log *zap.Logger) (net.Listener, error) {
	const flag = "ops-listen"
	if addr != "" {
		return listen(ctx, regions.Listen, flag, addr)
	}
	ln, err := listenTCP(ctx, byDefault)
	if err == nil {
		return ln, nil
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return nil, explainListen(flag, byDefault, err)
	}
	if ln, err = listen(ctx, listenTCP, flag, "127.0.0.1:0"); err != nil {
		return nil, err
	}
	log.Warn("the default port of --ops-listen is in use: using a free port", zap.Stringer("ops_listen", ln.Addr()))
	return ln, nil
}

// tryGossip looks whether gossip can listen, as it does itself a moment later
// without saying why it cannot.
func tryGossip(ctx context.Context, addr string) error {
	stream, err := listen(ctx, listenTCP, "gossip-listen", addr)
	if err != nil {
		return err
	}
	defer stream.Close()
	var lc net.ListenConfig
	packets, err := lc.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return explainListen("gossip-listen", addr, err)
	}
	return packets.Close()
}

// listenTCP listens, and accepts at once.
func listenTCP(ctx context.Context, addr string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", addr)
}

// listen opens addr. Its error names the flag.
func listen(ctx context.Context, open func(context.Context, string) (net.Listener, error), flag, addr string) (net.Listener, error) {
	ln, err := open(ctx, addr)
	if err != nil {
		return nil, explainListen(flag, addr, err)
	}
	return ln, nil
}
