//go:build faults

package netsim

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
)

// Data that is sent while a fault drops all packets must arrive after the fault heals, because TCP retransmits it.
// This test uses real namespaces and TUN devices.
func TestTCPConnectionSurvivesCut(t *testing.T) {
	n, err := Open(t.Context(), testConfig())
	require.NoError(t, err)
	run(t, n)
	_, err = Open(t.Context(), Config{})
	require.ErrorContains(t, err, "one network at a time")

	address := netip.AddrPortFrom(n.Addr("eu-1"), API.Port()).String()
	var listener net.Listener
	require.NoError(t, n.Within("eu-1")(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	defer listener.Close()
	start := time.Now()
	client, err := n.Dialer("us-client").DialContext(t.Context(), "tcp", address)
	require.NoError(t, err)
	defer client.Close()
	require.GreaterOrEqual(t, time.Since(start), rtt)
	server, err := listener.Accept()
	require.NoError(t, err)

	// Drop the data that the server sends to the client. A Link's Service also matches a packet's source port.
	cut := n.Impair(Impairment{Cut: true}, Link{From: "eu", To: "us", Service: API})
	_, err = io.WriteString(server, "hello")
	require.NoError(t, err)
	require.NoError(t, server.Close())
	wait.Until(t, "the cut drops a packet", func() bool { return cut.Affected() > 0 })

	cut.Heal()
	require.NoError(t, client.SetReadDeadline(time.Now().Add(wait.Timeout)))
	received, err := io.ReadAll(client)
	require.NoError(t, err)
	require.Equal(t, "hello", string(received))
}
