package netsim

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// parentPIDVariable names an environment variable that holds the parent's process ID. RunInNamespace reads the variable
// to tell whether it is running in the child process that it started.
const parentPIDVariable = "LIKEWISE_NETSIM_PARENT_PID"

// RunInNamespace re-executes this program in new network, mount and IPC namespaces, and returns the
// child's exit status. In the child, RunInNamespace calls fn and returns fn's result. Call it at
// the start of TestMain, because earlier code runs in both processes.
//
// The parent forwards signals to the child, and the kernel kills the child if the parent dies. The
// child's mounts and System V shared memory disappear with the namespaces.
//
// For a user other than root, RunInNamespace also creates a user namespace. If the system forbids
// namespaces or TUN devices, RunInNamespace prints a remedy to standard error and returns 1.
func RunInNamespace(fn func() int) int {
	var status int
	var err error
	if os.Getenv(parentPIDVariable) != strconv.Itoa(os.Getppid()) {
		status, err = runChild()
	} else if err = prepareChild(); err == nil {
		status = fn()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "running in a network namespace: %v\n", err)
		return 1
	}
	return status
}

// prepareChild checks that the child may create TUN devices, and enables the loopback device.
func prepareChild() error {
	tun, err := openTUN()
	if err != nil {
		return err
	}
	return errors.Join(tun.Close(), enableLoopback(), os.Unsetenv(parentPIDVariable))
}

// runChild starts the child, forwards signals to it and returns its exit status.
func runChild() (int, error) {
	program, err := os.Executable()
	if err != nil {
		return 0, fmt.Errorf("finding the executable: %w", err)
	}

	cmd := &exec.Cmd{
		Path:        program,
		Args:        os.Args,
		Env:         append(os.Environ(), parentPIDVariable+"="+strconv.Itoa(os.Getpid())),
		Stdin:       os.Stdin,
		Stdout:      os.Stdout,
		Stderr:      os.Stderr,
		SysProcAttr: childAttributes(os.Geteuid(), os.Getegid()),
	}

	// Keep this OS thread alive while the child process runs. Because of Pdeathsig, the kernel kills the child as soon
	// as the thread that started the child exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	// The channel buffers signals that arrive before the child has started.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2)
	var forwarder sync.WaitGroup
	defer func() {
		signal.Stop(signals)
		close(signals)
		forwarder.Wait()
	}()

	if err := cmd.Start(); err != nil {
		return 0, withNamespaceAdvice(err)
	}
	forwarder.Go(func() {
		for s := range signals {
			_ = cmd.Process.Signal(s) // the child may have exited
		}
	})

	if err := cmd.Wait(); cmd.ProcessState == nil {
		return 0, fmt.Errorf("waiting for the child process: %w", err)
	}
	return exitStatus(cmd.ProcessState), nil
}

// exitStatus returns a process's exit code. Like a shell, it returns 128+N if signal N killed the process.
func exitStatus(state *os.ProcessState) int {
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		return 128 + int(ws.Signal())
	}
	return state.ExitCode()
}

func childAttributes(uid, gid int) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{
		Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWIPC,
		Pdeathsig:    syscall.SIGKILL,
		// The child gets its own process group. Otherwise it would receive the signal from Ctrl-C twice: once from
		// the terminal, and once forwarded by the parent.
		Setpgid: true,
	}

	if uid != 0 {
		attr.Cloneflags = unix.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		attr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN}
	}
	return attr
}
