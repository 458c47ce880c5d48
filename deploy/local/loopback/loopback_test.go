package loopback

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBoundPortIsNotFreeEvenIfItRefusesConnections(t *testing.T) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, syscall.Close(fd)) }()
	require.NoError(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := syscall.Getsockname(fd)
	require.NoError(t, err)
	bound, ok := name.(*syscall.SockaddrInet4)
	require.True(t, ok)
	require.ErrorIs(t, CheckFree(t.Context(), Shared, bound.Port), syscall.EADDRINUSE)
}

func TestFreePortFailsForAddressOfAnotherMachine(t *testing.T) {
	_, err := FreePort(t.Context(), "192.0.2.1")
	require.ErrorContains(t, err, "cannot listen on 192.0.2.1")
}
