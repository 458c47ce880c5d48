package fault

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
)

// twinEndsWithin is longer than a node looks whether it fits to the others.
const twinEndsWithin = 20 * time.Second

// twin starts a second process under the name of a node that runs, on another
// host.
func twin(ctx context.Context, l lab) error {
	original := l.anyNode()
	host := pick(l, l.others(original))
	second := &double{lab: l, of: original, host: host.Name()}
	injected, err := l.Fault(ctx, suite.Fault{
		Name:   fmt.Sprintf("a second %s, on the host of %s", original.Name(), host.Name()),
		Inject: second.start,
		Proof:  second.refused,
		Heal:   second.end,
	})
	if err != nil {
		return err
	}
	select {
	case <-second.child.Done():
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(twinEndsWithin):
		return fmt.Errorf("two nodes run under the name %s for %s", original.Name(), twinEndsWithin)
	}
	select {
	case <-original.Done():
		return fmt.Errorf("the node that was there first ended:\n%s", original.LogTail())
	default:
	}
	return errors.Join(injected.Heal(ctx), l.inEveryMap(ctx, soon, l.World.Nodes(), len(l.World.Nodes())))
}

// double is a second process with the arguments of a node that runs, but for its
// addresses.
type double struct {
	lab
	of   *cluster.Node
	host string

	dir   string
	child *process.Process
}

// elsewhereBy is what the double adds to each port: the host's own are taken.
const elsewhereBy = 1000

func (d *double) start(context.Context) error {
	args, env, err := commandOf(d.of.Pid())
	if err != nil {
		return err
	}
	for i := 1; i+1 < len(args); i++ {
		service, ok := listens(args[i])
		if ok {
			port := strconv.Itoa(int(service.Port()) + elsewhereBy)
			args[i+1] = net.JoinHostPort(d.World.Network().Addr(d.host).String(), port)
		}
	}
	if d.dir, err = os.MkdirTemp("", "likewise-double-"); err != nil {
		return fmt.Errorf("making a folder for a log: %w", err)
	}
	log, err := os.Create(d.log())
	if err != nil {
		return fmt.Errorf("making a log: %w", err)
	}
	defer log.Close()
	d.child, err = process.Start(process.Spec{
		Path: args[0], Args: args[1:], Env: env, Output: log,
		Within: d.World.Network().Within(d.host),
	})
	return err
}

// listens says what is served at the address that follows a flag of serve.
func listens(flag string) (service netsim.Service, ok bool) {
	switch flag {
	case "--listen":
		return netsim.API, true
	case "--ops-listen":
		return netsim.Ops, true
	case "--peer-listen", "--peer-advertise":
		return netsim.Peer, true
	case "--gossip-listen", "--gossip-advertise":
		return netsim.Gossip, true
	default:
		return 0, false
	}
}

func (d *double) log() string { return filepath.Join(d.dir, "double.log") }

var errServesTwice = errors.New("it runs")

// refused proves that the process ended by itself, and not in order.
func (d *double) refused(context.Context) (string, error) {
	select {
	case <-d.child.Done():
	default:
		return "", errServesTwice
	}
	if d.child.Err() == nil {
		return "", fmt.Errorf("it ended in order:\n%s", process.Tail(d.log()))
	}
	return fmt.Sprintf("it ended with %v: %s", d.child.Err(), lastLine(process.Tail(d.log()))), nil
}

func (d *double) end(context.Context) error {
	if d.child != nil {
		d.child.Kill()
	}
	if d.dir == "" {
		return nil
	}
	return os.RemoveAll(d.dir)
}
