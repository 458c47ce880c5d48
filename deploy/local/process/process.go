// Package process starts, watches and stops child processes.
//
// Each child has its own process group. So Ctrl-C in a terminal reaches only the parent, which then stops its
// children in the right order. On Linux, a child does not outlive its parent, because the kernel signals the child
// when the parent dies. On other systems, the children of a killed parent keep running.
package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// Spec describes a child process.
type Spec struct {
	// Path is the executable. Start does not search the PATH.
	Path string
	// Args are the arguments after the executable's name.
	Args []string
	// Env is the child's whole environment.
	Env []string
	// Dir is the working directory. The default is "/".
	Dir string
	// Input is the child's standard input. The parent may close the file after Start.
	Input *os.File
	// Output receives the child's standard output and error. The parent may close the file after Start.
	Output *os.File
	// User is the account that the child runs as. Only root can set it.
	User *syscall.Credential
	// OrphanSignal is the signal that Linux sends to the child when the parent dies. The default is SIGKILL.
	OrphanSignal syscall.Signal
	// Within, if set, makes the child run in a Linux network namespace. Start calls Within with a callback that starts
	// the child and waits for its exit. Within must move the current thread into the namespace, call the callback, and
	// return the callback's error.
	Within func(func() error) error
}

// Process is a started child. Its methods are safe for concurrent use.
type Process struct {
	os   *os.Process
	done chan struct{}
	err  error // written before done is closed
}

// Start starts the child, and reaps the child when it exits.
func Start(spec Spec) (*Process, error) {
	cmd := &exec.Cmd{
		Path:        spec.Path,
		Args:        append([]string{spec.Path}, spec.Args...),
		Env:         spec.Env,
		Dir:         cmp.Or(spec.Dir, "/"),
		SysProcAttr: attributes(spec),
	}
	if spec.Input != nil {
		cmd.Stdin = spec.Input
	}
	if spec.Output != nil {
		cmd.Stdout = spec.Output
		cmd.Stderr = spec.Output
	}

	p := &Process{done: make(chan struct{})}
	started := make(chan error, 1)
	go p.run(cmd, spec.Within, started)
	if err := <-started; err != nil {
		return nil, fmt.Errorf("starting %s: %w", spec.Path, err)
	}
	return p, nil
}

// run starts cmd and waits for its exit. It locks the goroutine to its thread, so that the thread lives as long as the
// child. Linux sends Spec.OrphanSignal to the child as soon as that thread ends, even if the parent process still runs.
func (p *Process) run(cmd *exec.Cmd, within func(func() error) error, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	if within == nil {
		within = func(start func() error) error { return start() }
	}

	err := within(func() error {
		if err := cmd.Start(); err != nil {
			return err
		}

		p.os = cmd.Process
		started <- nil

		p.err = cmd.Wait()
		close(p.done)
		return nil
	})
	if p.os == nil {
		started <- cmp.Or(err, errors.New("Spec.Within did not call its argument"))
	}
}

// Run runs the child until it exits, and kills the child if ctx ends first. The child's
// output goes to logFile. If the child fails, the error includes the end of that file.
func Run(ctx context.Context, spec Spec, logFile string) (err error) {
	if spec.Output, err = os.Create(logFile); err != nil {
		return err
	}
	defer spec.Output.Close()

	p, err := Start(spec)
	if err != nil {
		return err
	}

	select {
	case <-p.done:
		err = p.err
	case <-ctx.Done():
		p.Kill()
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, Tail(logFile))
	}
	return nil
}

// Pid returns the child's process ID.
func (p *Process) Pid() int { return p.os.Pid }

// Done returns a channel that is closed when the child has exited and was reaped.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the child has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Err returns the child's exit error. It returns nil while the child runs, and after exit status 0.
func (p *Process) Err() error {
	if p.Running() {
		return nil
	}
	return p.err
}

// ErrExited means that a child exited before it was ready.
var ErrExited = errors.New("the process exited during startup")

// AwaitReady calls check until check succeeds, the child exits, or ctx ends.
func (p *Process) AwaitReady(ctx context.Context, check func() error) error {
	var last error
	err := Poll(ctx, func() (bool, error) {
		last = check()
		if !p.Running() {
			return false, fmt.Errorf("%w: %w", ErrExited, cmp.Or(p.err, errors.New("exit status 0")))
		}
		return last == nil, nil
	})
	if err != nil && ctx.Err() != nil {
		return errors.Join(err, last)
	}
	return err
}

// Signal sends sig to the child. It returns [os.ErrProcessDone] if the child has exited.
func (p *Process) Signal(sig os.Signal) error { return p.os.Signal(sig) }

// Kill kills the child and its process group, and waits until the child was reaped.
// It does nothing if the child has exited.
func (p *Process) Kill() {
	if p.Running() {
		_ = syscall.Kill(-p.Pid(), syscall.SIGKILL) // the group's ID is the child's process ID
		<-p.done
	}
}

// ErrKilled means that Stop had to kill the child.
var ErrKilled = errors.New("the process did not stop in time and was killed")

// Stop sends sig to the child and waits for its exit. It kills the child after timeout, or when ctx ends.
// Stop returns nil if the child exits with status 0 or dies of sig.
func (p *Process) Stop(ctx context.Context, sig syscall.Signal, timeout time.Duration) error {
	if err := p.Signal(sig); errors.Is(err, os.ErrProcessDone) {
		<-p.done
		return p.err
	}
	_ = p.Signal(syscall.SIGCONT) // a child that SIGSTOP has paused cannot handle sig

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	select {
	case <-p.done:
	case <-ctx.Done():
		p.Kill()
		return ErrKilled
	}

	if exit, ok := errors.AsType[*exec.ExitError](p.err); ok {
		if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() && status.Signal() == sig {
			return nil
		}
	}
	return p.err
}

// Poll calls condition every few milliseconds, until it returns true or an error, or until ctx ends.
func Poll(ctx context.Context, condition func() (bool, error)) error {
	for interval := time.Millisecond; ; interval = min(2*interval, 16*time.Millisecond) {
		if done, err := condition(); done || err != nil {
			return err
		}

		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
