//go:build environments

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRunFailsWithoutRunningCommandIfCockroachBinaryIsMissing(t *testing.T) {
	t.Setenv("COCKROACH_BINARY", "")
	t.Setenv("PATH", t.TempDir())
	ran := filepath.Join(t.TempDir(), "ran")
	var out, progress bytes.Buffer
	require.Equal(t, statusNotRun, run(t.Context(), []string{"/bin/sh", "-c", ": >" + ran}, &out, &progress))
	require.NoFileExists(t, ran)
	require.Empty(t, out.String())
	require.Contains(t, progress.String(), "NOT RUN on CockroachDB: /bin/sh")
	require.Contains(t, progress.String(), "COCKROACH_BINARY")
}

func TestExecuteReturnsExitStatusOfChildProcess(t *testing.T) {
	t.Parallel()
	var out, progress bytes.Buffer
	status, err := execute(t.Context(), []string{"/bin/sh", "-c", `echo $A; exit 5`}, &out, &progress, "A=value")
	require.NoError(t, err)
	require.Equal(t, 5, status)
	require.Equal(t, "value\n", out.String())

	status, err = execute(t.Context(), []string{"/bin/sh", "-c", `kill -9 $$`}, &out, &progress)
	require.NoError(t, err)
	require.Equal(t, 1, status)
}

func TestReportListsSkippedTests(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "not-run")
	var out bytes.Buffer
	require.NoError(t, os.WriteFile(path, []byte("TestA: plans\nTestB: locks\n"), 0o600))
	report(&out, "CockroachDB v1", path)
	require.Contains(t, out.String(), "(2):\n  TestA: plans\n  TestB: locks\n")
}
