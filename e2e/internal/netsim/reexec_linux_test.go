//go:build faults

package netsim

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/e2e/harness/wait"
)

const (
	// helperVariable makes the test binary run helperMain instead of the tests.
	helperVariable = "LIKEWISE_NETSIM_TEST_HELPER"
	// statusTerminated is the exit status that helperMain returns after it receives SIGTERM.
	statusTerminated = 9
)

func TestMain(m *testing.M) {
	if os.Getenv(helperVariable) != "" {
		os.Exit(RunInNamespace(helperMain))
	}
	os.Exit(RunInNamespace(func() int {
		goleak.VerifyTestMain(m)
		return 0
	}))
}

// helperMain prints the IDs of the process's Linux namespaces on one line, and then waits for SIGTERM.
func helperMain() int {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	fmt.Fprintln(os.Stdout, currentNamespaces())
	<-signals
	return statusTerminated
}

func currentNamespaces() []string {
	var ids []string
	for _, kind := range []string{"net", "mnt", "ipc"} {
		id, _ := os.Readlink("/proc/thread-self/ns/" + kind) // an empty ID fails the test
		ids = append(ids, id)
	}
	return ids
}

func TestProcessInNamespaceExitsWithParent(t *testing.T) {
	for sig, wantStatus := range map[syscall.Signal]int{syscall.SIGTERM: statusTerminated, syscall.SIGKILL: 128 + 9} {
		t.Run(sig.String(), func(t *testing.T) {
			stdout, stdoutWriter, err := os.Pipe()
			require.NoError(t, err)
			defer stdout.Close()
			require.NoError(t, stdout.SetReadDeadline(time.Now().Add(wait.Timeout)))
			parent := exec.CommandContext(t.Context(), "/proc/self/exe")
			parent.Env = append(os.Environ(), helperVariable+"=1")
			parent.Stdout, parent.Stderr = stdoutWriter, os.Stderr
			require.NoError(t, parent.Start())
			require.NoError(t, stdoutWriter.Close())

			childNamespaces, err := bufio.NewReader(stdout).ReadString('\n')
			require.NoError(t, err)
			for _, id := range currentNamespaces() {
				require.NotContains(t, childNamespaces, id)
			}

			require.NoError(t, parent.Process.Signal(sig))
			_, err = io.ReadAll(stdout)
			require.NoError(t, err, "the pipe closes when both the parent and the child have exited")
			require.Error(t, parent.Wait())
			require.Equal(t, wantStatus, exitStatus(parent.ProcessState))
		})
	}
}
