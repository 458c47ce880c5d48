package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
)

// Status is the state of any process on this machine, as /proc reports it.
type Status struct {
	Pid, Parent int
	// State is the letter that ps shows, such as R (running), T (stopped) or Z (zombie).
	State byte
}

// Stopped reports whether a signal has paused the process.
func (s Status) Stopped() bool { return s.State == 'T' }

// Ended reports whether the process is a zombie: it has exited, but its parent has not reaped it.
func (s Status) Ended() bool { return s.State == 'Z' }

// ErrNotFound means that no process has the given ID.
var ErrNotFound = errors.New("no such process")

// StatusOf reads a process's status from /proc. On a system without /proc, it always returns [ErrNotFound].
func StatusOf(pid int) (Status, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		err = ErrNotFound
	}

	status := Status{Pid: pid}
	if err == nil {
		// The format is "pid (name) state parent …". The name may itself contain parentheses.
		afterName := text[bytes.LastIndexByte(text, ')')+1:]
		_, err = fmt.Sscanf(string(afterName), " %c %d", &status.State, &status.Parent)
	}
	if err != nil {
		return Status{}, fmt.Errorf("reading the status of process %d: %w", pid, err)
	}
	return status, nil
}

// All returns the IDs of all processes in /proc.
func All() ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("listing processes: %w", err)
	}

	var pids []int
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// ChildrenOf returns the IDs of a process's children, without zombies. The list can be outdated at once, unless the
// caller has paused the parent with SIGSTOP.
func ChildrenOf(parent int) ([]int, error) {
	pids, err := All()
	return slices.DeleteFunc(pids, func(pid int) bool {
		status, err := StatusOf(pid)
		return err != nil || status.Parent != parent || status.Ended()
	}), err
}

// AwaitStop waits until SIGSTOP has paused a process. It returns [ErrNotFound] if the process has exited.
func AwaitStop(ctx context.Context, pid int) error {
	return Poll(ctx, func() (bool, error) {
		status, err := StatusOf(pid)
		if status.Ended() {
			err = fmt.Errorf("process %d: %w", pid, ErrNotFound)
		}
		return status.Stopped(), err
	})
}

// AwaitEnd waits until all the given processes have exited.
func AwaitEnd(ctx context.Context, pids ...int) error {
	for _, pid := range pids {
		err := Poll(ctx, func() (bool, error) {
			status, err := StatusOf(pid)
			return status.Ended(), err
		})
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return nil
}
