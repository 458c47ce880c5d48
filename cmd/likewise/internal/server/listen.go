package server

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"

	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
)

func (n *node) listen(ctx context.Context) (err error) {
	if n.apiListener, err = regions.Listen(ctx, n.cfg.Server.Listen); err != nil {
		if n.cfg.Domain != "" && n.cfg.Listen == "" {
			return listenError("domain", n.cfg.Server.Listen, err)
		}
		return listenError("listen", n.cfg.Server.Listen, err)
	}

	if !n.cfg.single() {
		if n.peerListener, err = regions.Listen(ctx, n.cfg.Peers.Listen); err != nil {
			return listenError("peer-listen", n.cfg.Peers.Listen, err)
		}
		if err := probeGossipPort(ctx, n.cfg.Gossip.BindAddr); err != nil {
			return listenError("gossip-listen", n.cfg.Gossip.BindAddr, err)
		}
	}

	if n.cfg.OpsListen == "" {
		n.opsListener, err = listenOrFreePort(ctx, defaultOpsListen, n.log)
		return listenError("ops-listen", defaultOpsListen, err)
	}

	n.opsListener, err = regions.Listen(ctx, n.cfg.OpsListen)
	return listenError("ops-listen", n.cfg.OpsListen, err)
}

// listenOrFreePort opens the operators' listener on a free port if addr is in use. So several nodes can start on one
// machine without --ops-listen.
func listenOrFreePort(ctx context.Context, addr string, log *zap.Logger) (net.Listener, error) {
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", addr)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return listener, err
	}

	if listener, err = lc.Listen(ctx, "tcp", "127.0.0.1:0"); err == nil {
		log.Warn("the default port of --ops-listen is in use: using a free port", zap.Stringer("ops_listen", listener.Addr()))
	}

	return listener, err
}

// probeGossipPort binds and releases the gossip port, because memberlist's own error would hide the cause of a failure.
func probeGossipPort(ctx context.Context, addr string) error {
	var lc net.ListenConfig
	tcp, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer tcp.Close()

	udp, err := lc.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return err
	}

	return udp.Close()
}

// listenError adds the flag and a remedy to the error of a listener. It returns nil if err is nil.
func listenError(flag, addr string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EADDRINUSE) && flag == "domain":
		return cli.FlagErrorf(flag, "%s is in use: stop the web server there, or make it the node's proxy and remove --domain", addr)
	case errors.Is(err, syscall.EADDRINUSE):
		return cli.FlagErrorf(flag, "%s is in use: stop the program that listens there, or choose another port", addr)
	case errors.Is(err, syscall.EACCES) && flag == "domain":
		binary, _ := os.Executable() // the advice is useful even without the path
		return cli.FlagErrorf(flag, `this user may not listen on %s: allow it with "sudo setcap cap_net_bind_service=+ep %s"`, addr, binary)
	case errors.Is(err, syscall.EACCES):
		return cli.FlagErrorf(flag, "this user may not listen on %s: choose a port above 1023", addr)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return cli.FlagErrorf(flag, "%s is not an address of this machine: correct it, or use 0.0.0.0", addr)
	default:
		return cli.FlagErrorf(flag, "cannot listen on %s: %w", addr, err)
	}
}
