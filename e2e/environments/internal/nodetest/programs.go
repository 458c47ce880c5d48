//go:build environments

package nodetest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// Program returns the path of a program, which must be installed.
func Program(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name)
	}
	require.NoError(t, err, "install %s, or run make test-environments", name)
	return path
}

//nolint:gochecknoglobals,gosec // parallel tests share the ports, and a port is no secret
var (
	firstPort  = 10000 + rand.Int32N(5000) // below the ports of nodes and of outgoing connections
	portsTaken atomic.Int32
)

// FreeAddress returns an unused loopback address, a different one on each call.
func FreeAddress(t *testing.T) (address string) {
	t.Helper()
	Until(t, "a port is free", func() bool {
		address = fmt.Sprint("127.0.0.1:", firstPort+portsTaken.Add(1))
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		return err == nil && listener.Close() == nil
	})
	return address
}
