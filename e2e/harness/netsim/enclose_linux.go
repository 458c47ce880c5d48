package netsim

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// enclosedBy names, in the environment of an enclosed program, the process
// that enclosed it.
const enclosedBy = "LIKEWISE_WAN_ENCLOSED_BY"

// RunInNamespace runs this program again, with the same arguments, in a network
// namespace, a mount namespace and an IPC namespace of its own, and returns its
// exit status. In that second run it calls inside and returns what that returns.
// What the second run mounts, and the System V memory that it shares, is seen by
// it and its children alone, and goes with them.
//
// Where the user is not root it makes a user namespace as well, in which he
// keeps his id and may administer the network and mounts. Where the system
// does not allow that, RunInNamespace writes what to change to standard error and
// returns 1.
//
// The second run gets the signals that would end the first, once each, even
// from a terminal, and dies when the first dies.
//
// Call it at the start of main or TestMain: all that comes before happens
// twice.
func RunInNamespace(inside func() int) int {
	status, err := enclose(inside)
	if err != nil {
		fmt.Fprintf(os.Stderr, "enclosing the network: %v\n", err)
		return 1
	}
	return status
}

func enclose(inside func() int) (int, error) {
	if os.Getenv(enclosedBy) != strconv.Itoa(os.Getppid()) {
		return runEnclosed()
	}
	if err := os.Unsetenv(enclosedBy); err != nil {
		return 0, fmt.Errorf("clearing %s: %w", enclosedBy, err)
	}
	if err := tryOut(); err != nil {
		return 0, err
	}
	return inside(), nil
}

// tryOut sets loopback up, and makes sure that a network can be opened.
func tryOut() error {
	f, err := openTUN()
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("closing a TUN device: %w", err)
	}
	return raiseLoopback()
}

func runEnclosed() (int, error) {
	program, err := os.Executable()
	if err != nil {
		return 0, fmt.Errorf("finding this program: %w", err)
	}
	cmd := &exec.Cmd{
		Path:        program,
		Args:        os.Args,
		Env:         append(os.Environ(), enclosedBy+"="+strconv.Itoa(os.Getpid())),
		Stdin:       os.Stdin,
		Stdout:      os.Stdout,
		Stderr:      os.Stderr,
		SysProcAttr: enclosure(os.Geteuid(), os.Getegid()),
	}
	// The kernel ties the signal at the parent's death to the thread that forked.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	// Before the start, so that none is missed: until there is a child, they wait.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2)
	defer signal.Stop(signals)
	if err := cmd.Start(); err != nil {
		return 0, explainStart(os.Geteuid(), err)
	}
	done := make(chan struct{})
	passed := make(chan struct{})
	go func() {
		defer close(passed)
		pass(signals, cmd.Process, done)
	}()
	err = cmd.Wait()
	close(done)
	<-passed
	return exitStatus(cmd.ProcessState, err)
}

func pass(signals <-chan os.Signal, to *os.Process, done <-chan struct{}) {
	for {
		select {
		case s := <-signals:
			_ = to.Signal(s) // it may have ended
		case <-done:
			return
		}
	}
}

// exitStatus is that of a shell: 128 and the signal for what a signal ended.
func exitStatus(state *os.ProcessState, err error) (int, error) {
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		return 0, fmt.Errorf("waiting for the enclosed program: %w", err)
	}
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		return 128 + int(ws.Signal()), nil
	}
	return state.ExitCode(), nil
}

// enclosure says how the second run is set apart. Its process group of its own
// keeps a terminal from sending it signals that the first run passes on.
func enclosure(uid, gid int) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{
		Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWIPC,
		Pdeathsig:    syscall.SIGKILL,
		Setpgid:      true,
	}
	if uid == 0 {
		return attr
	}
	attr.Cloneflags = unix.CLONE_NEWUSER
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
	attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
	attr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN}
	return attr
}
