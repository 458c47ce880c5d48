package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"likewise/deploy/local/process"
)

// Node is one node of a cluster. It keeps its name, addresses and log file across restarts.
// Its methods are safe for concurrent use.
type Node struct {
	name, region              string
	apiAddr, opsAddr          string
	peerAddr, gossipAddr      string
	spec                      process.Spec
	logFile                   string
	startTimeout, stopTimeout time.Duration
	healthClient              *http.Client

	mu    sync.Mutex                      // held while the node starts or terminates
	child atomic.Pointer[process.Process] // the process that was started last
}

// Name returns the node's name, such as "eu-1".
func (n *Node) Name() string { return n.name }

// Region returns the name of the node's region.
func (n *Node) Region() string { return n.region }

// Addr returns the host:port of the node's API listener.
func (n *Node) Addr() string { return n.apiAddr }

// OpsAddr returns the host:port for metrics, profiles, reflection and AdminService.
func (n *Node) OpsAddr() string { return n.opsAddr }

// PeerAddr returns the host:port for calls from other nodes.
func (n *Node) PeerAddr() string { return n.peerAddr }

// LogTail returns the end of the node's log.
func (n *Node) LogTail() string { return process.Tail(n.logFile) }

// Pid returns the ID of the node's latest process.
func (n *Node) Pid() int { return n.child.Load().Pid() }

// Done returns a channel that is closed when the node's latest process has exited.
func (n *Node) Done() <-chan struct{} { return n.child.Load().Done() }

// Err returns the exit error of the node's latest process. It returns nil while the process runs, and after exit status 0.
func (n *Node) Err() error { return n.child.Load().Err() }

// Signal sends a signal to the node, such as SIGSTOP. It returns [os.ErrProcessDone] if the node has exited.
func (n *Node) Signal(sig os.Signal) error { return n.child.Load().Signal(sig) }

// Kill crashes the node with SIGKILL, and waits for its exit.
func (n *Node) Kill() { n.child.Load().Kill() }

// Terminate makes the node drain and exit. After Config.StopTimeout, or when ctx ends,
// it kills the node and returns an error. It does nothing if the node has exited.
func (n *Node) Terminate(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.terminate(ctx)
}

// Restart terminates the node if it runs, starts a new process, and returns when the node is healthy.
func (n *Node) Restart(ctx context.Context) error { return n.RestartWithEnv(ctx) }

// RestartWithEnv is like Restart, but first sets environment variables, given as NAME=value. Later restarts keep them.
func (n *Node) RestartWithEnv(ctx context.Context, env ...string) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.spec.Env = append(n.spec.Env, env...)
	if err := n.terminate(ctx); err != nil {
		return err
	}

	if err := n.start(ctx); err != nil {
		return fmt.Errorf("starting node %s: %w\n%s", n.name, err, n.LogTail())
	}
	return nil
}

func (n *Node) running() bool {
	child := n.child.Load()
	return child != nil && child.Running()
}

func (n *Node) terminate(ctx context.Context) error {
	if !n.running() {
		return nil
	}
	if err := n.child.Load().Stop(ctx, syscall.SIGTERM, n.stopTimeout); err != nil {
		return fmt.Errorf("stopping node %s: %w\n%s", n.name, err, n.LogTail())
	}
	return nil
}

// start starts the node's process and waits until the node is healthy. If the wait times out, start kills the process.
func (n *Node) start(ctx context.Context) (err error) {
	spec := n.spec
	if spec.Output, err = os.OpenFile(n.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
		return err
	}
	defer spec.Output.Close()

	child, err := process.Start(spec)
	if err != nil {
		return err
	}
	n.child.Store(child)

	ctx, cancel := context.WithTimeoutCause(ctx, n.startTimeout, errStartTimeout)
	defer cancel()
	if err = child.AwaitReady(ctx, func() error { return n.checkHealth(ctx) }); err != nil {
		child.Kill()
	}
	return err
}

func (n *Node) checkHealth(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.apiAddr+"/healthz", nil)
	if err != nil {
		return err
	}

	resp, err := n.healthClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("/healthz answered %s", resp.Status)
	}
	return nil
}
