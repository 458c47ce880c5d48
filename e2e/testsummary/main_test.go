package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSummaryOfGoTestShowsFailuresAndSetsExitStatus(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		body, output string
		status       int
	}{
		"skip":        {`t.Log("hidden"); t.Skip("no disk")`, `\nPASS in \w+: 1 passed, 0 failed, 1 skipped \(1: no disk\)`, 0},
		"failure":     {`t.Fatal("wrong count")`, `wrong count.*TestB.*\nFAIL in \w+: 1 passed, 1 failed, 0 skipped; failed packages: sample`, 1},
		"crash":       {`go panic("broken"); select {}`, `panic: broken.*\nFAIL in .*failed packages: sample`, 1},
		"build error": {`missing()`, `undefined: missing.*\nFAIL in .*failed packages: sample`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			source := `package sample; import "testing"; func TestA(t *testing.T) { t.Log("hidden") }; func TestB(t *testing.T) {` + tt.body + `}`
			require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module sample\n"), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "sample_test.go"), []byte(source), 0o600))
			var out strings.Builder
			status := run(t.Context(), []string{"note", "--", "go", "-C", dir, "test", "-json", "-vet=off", "--", "go", "version"}, &out)
			require.Equal(t, tt.status, status, out.String())
			require.Regexp(t, `(?s)`+tt.output+`; note\n$`, out.String())
			require.Contains(t, out.String(), "go version", "the second command runs")
			require.NotContains(t, out.String(), "hidden")
		})
	}
}

func TestSummaryFailsWithoutTests(t *testing.T) {
	t.Parallel()
	require.Equal(t, 1, run(t.Context(), []string{"note", "--", "go", "version"}, t.Output()))
}
