package world_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"likewise/e2e/harness/netsim"
	"likewise/e2e/program"
)

// binary is the path of likewise.
var binary = func() (string, error) { return "", nil }

func TestMain(m *testing.M) { os.Exit(netsim.RunInNamespace(func() int { return run(m) })) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "likewise-world-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return program.Shipped(context.Background(), dir) })
	code := m.Run()
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}
