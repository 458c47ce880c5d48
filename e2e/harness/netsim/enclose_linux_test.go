package netsim_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// program is the test binary in another role, in a mount namespace of its own
// where that is asked for.
func program(t *testing.T, role string, unshare uintptr) (cmd *exec.Cmd, stdout, stderr *bytes.Buffer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	cmd, err := another(ctx, role)
	require.NoError(t, err)
	stdout, stderr = new(bytes.Buffer), new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unshare}
	return cmd, stdout, stderr
}

func TestEnclosedProgramsDoNotMeet(t *testing.T) {
	t.Parallel()
	var both errgroup.Group
	for range 2 {
		cmd, stdout, stderr := program(t, roleEcho, 0)
		both.Go(func() error {
			_ = cmd.Run()
			if status := cmd.ProcessState.ExitCode(); status != statusEchoed || stderr.Len() > 0 {
				return fmt.Errorf("status %d: %s", status, stderr)
			}
			if said := strings.TrimSpace(stdout.String()); said != fmt.Sprintf("this is user %d", os.Getuid()) {
				return errors.New(said)
			}
			return nil
		})
	}
	require.NoError(t, both.Wait())
}

func TestEnclosedProgramsShareNoMemory(t *testing.T) {
	t.Parallel()
	segment, err := unix.SysvShmGet(unix.IPC_PRIVATE, 1, unix.IPC_CREAT|0o600)
	require.NoError(t, err)
	t.Cleanup(func() {
		_, err := unix.SysvShmCtl(segment, unix.IPC_RMID, nil)
		require.NoError(t, err)
	})
	cmd, stdout, stderr := program(t, roleMemory, 0)
	require.NoError(t, cmd.Run(), stderr)
	require.Equal(t, 1, strings.Count(stdout.String(), "\n"), "titles alone: %s", stdout)
}

func TestEncloseWithoutRights(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Log("every other test here shows it: this is a user without rights")
		return
	}

	t.Run("works where a user may open the device, and keeps his id", func(t *testing.T) {
		t.Parallel()
		cmd, stdout, stderr := program(t, roleNobody, unix.CLONE_NEWNS)
		_ = cmd.Run()
		require.Equal(t, statusEchoed, cmd.ProcessState.ExitCode(), stderr)
		require.Equal(t, "this is user 65534\n", stdout.String())
	})
	t.Run("says what to change where not", func(t *testing.T) {
		t.Parallel()
		cmd, _, stderr := program(t, roleBarred, unix.CLONE_NEWNS)
		_ = cmd.Run()
		require.Equal(t, 1, cmd.ProcessState.ExitCode())
		require.Contains(t, stderr.String(), "chmod 666 /dev/net/tun")
	})
}

func TestEnclosePassesSignalsOnce(t *testing.T) {
	t.Parallel()
	cmd, _, _ := program(t, roleSignal, 0)
	cmd.SysProcAttr.Setpgid = true
	started(t, cmd)
	require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM), "to the group, as from a terminal")
	_ = cmd.Wait()
	require.Equal(t, statusSignaled, cmd.ProcessState.ExitCode())
}

func TestNothingOutlivesAKilledParent(t *testing.T) {
	t.Parallel()
	cmd, _, _ := program(t, roleForever, 0)
	line := started(t, cmd)
	var inner, onHost int
	_, err := fmt.Sscan(line, &inner, &onHost)
	require.NoError(t, err, line)
	require.False(t, gone(inner) || gone(onHost))

	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	for _, pid := range []int{inner, onHost} {
		require.Eventually(t, func() bool { return gone(pid) }, patience, 10*time.Millisecond)
	}
}

// started starts a program and returns the first line that it prints.
func started(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	cmd.Stdout = nil
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, cmd.Stderr)
	return line
}

// gone says whether a process has ended: what is left of it then, until its
// parent asks, is a zombie.
func gone(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return true
	}
	_, state, _ := strings.Cut(string(stat), ") ")
	return strings.HasPrefix(state, "Z")
}
