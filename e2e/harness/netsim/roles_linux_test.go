package netsim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"likewise/e2e/harness/netsim"
)

// roleVariable makes the test binary another program.
const roleVariable = "LIKEWISE_WAN_TEST_ROLE"

const (
	roleEcho    = "echo"
	roleSignal  = "signal"
	roleForever = "forever"
	roleNobody  = "nobody"
	roleBarred  = "barred"
	roleSleeper = "sleeper"
	roleMemory  = "memory"
)

func roles() map[string]func() int {
	return map[string]func() int{
		roleEcho:    func() int { return netsim.RunInNamespace(told(echoOnce)) },
		roleSignal:  func() int { return netsim.RunInNamespace(told(awaitSignal)) },
		roleForever: func() int { return netsim.RunInNamespace(told(forever)) },
		roleNobody:  told(func() (int, error) { return echoAsNobody(0o666) }),
		roleBarred:  told(func() (int, error) { return echoAsNobody(0o600) }),
		roleSleeper: told(sleep),
		roleMemory:  func() int { return netsim.RunInNamespace(told(showMemory)) },
	}
}

func told(program func() (int, error)) func() int {
	return func() int {
		status, err := program()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return status
	}
}

const (
	statusEchoed   = 7
	statusSignaled = 9
)

// echoOnce opens a network of the same names and addresses as anyone else's,
// and says in it who it is.
func echoOnce() (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	n, err := netsim.Open(ctx, netsim.Config{Hosts: []netsim.HostConfig{
		{Name: "a", Region: "near"},
		{Name: "client", Region: "far", InHarness: true},
	}, RTT: rtt})
	if err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	word := fmt.Sprintf("this is user %d", os.Getuid())
	said, err := sayOnce(ctx, n, word)
	fmt.Fprintln(os.Stdout, said)
	cancel()
	return statusEchoed, errors.Join(err, <-done, n.Close())
}

func sayOnce(ctx context.Context, n *netsim.Network, word string) (string, error) {
	address := net.JoinHostPort(n.Addr("a").String(), strconv.Itoa(int(netsim.API.Port())))
	var ln net.Listener
	if err := n.Within("a")(func() (err error) {
		ln, err = net.Listen("tcp4", address)
		return err
	}); err != nil {
		return "", err
	}
	ended := make(chan error, 1)
	go func() { ended <- echo(ln) }()
	conn, err := n.Dialer("client").DialContext(ctx, "tcp4", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	said := make([]byte, len(word))
	_, err = io.ReadFull(conn, said)
	return string(said), errors.Join(err, ln.Close(), <-ended)
}

// showMemory prints the System V memory that it could share: a line of titles, and
// one for each segment.
func showMemory() (int, error) {
	segments, err := os.ReadFile("/proc/sysvipc/shm")
	fmt.Fprint(os.Stdout, string(segments))
	return 0, err
}

// awaitSignal counts the signals that it gets within a moment of the first.
func awaitSignal() (int, error) {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM)
	fmt.Fprintln(os.Stdout, os.Getpid())
	<-signals
	select {
	case <-signals:
		return 0, errors.New("a second signal came")
	case <-time.After(silence):
		return statusSignaled, nil
	}
}

// forever has a process on a host of its network, prints the ids of both, and
// ends only when it is killed.
func forever() (int, error) {
	ctx := context.Background()
	n, err := netsim.Open(ctx, netsim.Config{Hosts: []netsim.HostConfig{{Name: "a", Region: "near"}}})
	if err != nil {
		return 0, err
	}
	cmd, err := another(ctx, roleSleeper)
	if err != nil {
		return 0, err
	}
	// The kernel ties the signal to the thread that forked.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := n.Within("a")(cmd.Start); err != nil {
		return 0, err
	}
	fmt.Fprintln(os.Stdout, os.Getpid(), cmd.Process.Pid)
	return 0, n.Run(ctx)
}

func sleep() (int, error) {
	<-context.Background().Done()
	return 0, nil
}

// another is this program in another role.
func another(ctx context.Context, role string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	cmd.Stderr = os.Stderr
	return cmd, nil
}

// echoAsNobody runs echoOnce as a user without rights, for whom the TUN device
// has the given mode. It is in a mount namespace of its own.
func echoAsNobody(mode uint32) (int, error) {
	const folder, nobody = "/tmp", 65534
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return 0, err
	}
	if err := unix.Mount("none", folder, "tmpfs", 0, "mode=1777"); err != nil {
		return 0, fmt.Errorf("mounting: %w", err)
	}
	device := filepath.Join(folder, "tun")
	const character, number = unix.S_IFCHR, 10<<8 | 200
	if err := errors.Join(unix.Mknod(device, character|mode, number), unix.Chmod(device, mode)); err != nil {
		return 0, fmt.Errorf("making a device: %w", err)
	}
	if err := unix.Mount(device, "/dev/net/tun", "", unix.MS_BIND, ""); err != nil {
		return 0, fmt.Errorf("mounting the device: %w", err)
	}
	self := filepath.Join(folder, "program")
	if err := os.WriteFile(self, program, 0o755); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), roleVariable+"="+roleEcho)
	cmd.Dir = folder
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	err = cmd.Run()
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		return 0, err
	}
	return cmd.ProcessState.ExitCode(), nil
}
