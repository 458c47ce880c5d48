//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"likewise/deploy/local/process"
	"likewise/e2e/internal/runner"
)

// server is a PostgreSQL primary or standby.
type server interface {
	Pid() int
	Crash(context.Context) error
	Restart(context.Context) error
}

// killServer returns a fault that kills all processes of a server. Healing restarts the server.
func killServer(name string, db server) runner.Fault {
	return runner.Fault{Name: "kill " + name, Inject: db.Crash, Proof: proveExited(db.Pid()), Heal: db.Restart}
}

// pauseServer returns a fault that stops all processes of a server with SIGSTOP.
func pauseServer(name string, db server) runner.Fault {
	var pids []int
	return runner.Fault{
		Name: "pause " + name,
		Inject: func(ctx context.Context) (err error) {
			pids, err = stopProcessTree(ctx, db.Pid())
			return err
		},
		Proof: func(ctx context.Context) (string, error) { return proveStopped(pids...)(ctx) },
		Heal:  func(context.Context) error { return continueProcesses(pids) },
	}
}

// proveStopped returns a proof that /proc lists each process as stopped.
func proveStopped(pids ...int) runner.Proof {
	return func(context.Context) (string, error) {
		for _, pid := range pids {
			status, err := process.StatusOf(pid)
			if err != nil {
				return "", err
			}
			if !status.Stopped() {
				return "", fmt.Errorf("process %d is in state %c", pid, status.State)
			}
		}
		return fmt.Sprintf("stopped processes: %d", len(pids)), nil
	}
}

// proveExited returns a proof that /proc lists none of the processes as alive.
func proveExited(pids ...int) runner.Proof {
	return func(context.Context) (string, error) {
		for _, pid := range pids {
			switch status, err := process.StatusOf(pid); {
			case errors.Is(err, process.ErrNotFound):
			case err != nil:
				return "", err
			case !status.Ended():
				return "", fmt.Errorf("process %d is in state %c", pid, status.State)
			}
		}
		return fmt.Sprintf("exited processes: %v", pids), nil
	}
}

// stopProcessTree stops a process and then its children, and returns the stopped processes.
// It skips a child that exits meanwhile.
func stopProcessTree(ctx context.Context, parent int) ([]int, error) {
	if err := stopProcess(ctx, parent); err != nil {
		return nil, err
	}
	stopped := []int{parent}
	children, err := process.ChildrenOf(parent)
	for _, child := range children {
		switch err := stopProcess(ctx, child); {
		case err == nil:
			stopped = append(stopped, child)
		case !errors.Is(err, process.ErrNotFound) && !errors.Is(err, syscall.ESRCH):
			return stopped, err
		}
	}
	return stopped, err
}

func stopProcess(ctx context.Context, pid int) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return fmt.Errorf("stopping process %d: %w", pid, err)
	}
	return process.AwaitStop(ctx, pid)
}

// continueProcesses sends SIGCONT in reverse order, so that a parent continues after its children.
func continueProcesses(pids []int) error {
	var errs []error
	for _, pid := range slices.Backward(pids) {
		if err := syscall.Kill(pid, syscall.SIGCONT); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = append(errs, fmt.Errorf("continuing process %d: %w", pid, err))
		}
	}
	return errors.Join(errs...)
}
