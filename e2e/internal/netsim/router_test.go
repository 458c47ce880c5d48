//go:build faults

package netsim

import (
	"context"
	"encoding/binary"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const rtt = 40 * time.Millisecond

func testConfig() Config {
	return Config{RTT: rtt, Seed: 1, Hosts: []HostConfig{
		{Name: "eu-1", Region: "eu"},
		{Name: "eu-2", Region: "eu"},
		{Name: "us-1", Region: "us"},
		{Name: "us-client", Region: "us", InHarness: true},
		{Name: "us-proxy", ProxyFor: "us-1", InHarness: true},
	}}
}

// fakeDevice replaces a TUN device with channels, so that the router can run in fake time.
type fakeDevice struct {
	outgoing chan []byte
	arrivals chan time.Time
}

func (d fakeDevice) Read(buf []byte) (int, error) {
	if packet, ok := <-d.outgoing; ok {
		return copy(buf, packet), nil
	}
	return 0, os.ErrDeadlineExceeded
}

func (d fakeDevice) Write(packet []byte) (int, error) {
	d.arrivals <- time.Now()
	return len(packet), nil
}

func (d fakeDevice) SetReadDeadline(time.Time) error {
	close(d.outgoing)
	return nil
}

func (fakeDevice) Close() error { return nil }

// fakeNetwork is a running network on fake devices.
type fakeNetwork struct {
	*Network
	devices map[string]fakeDevice
}

// withFakeNetwork starts a network on fake devices, and passes it to the given function. Both run under
// testing/synctest, so they use a fake clock.
func withFakeNetwork(t *testing.T, test func(*testing.T, fakeNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		hosts, err := assignAddresses(testConfig().Hosts)
		require.NoError(t, err)
		n := fakeNetwork{newNetwork(testConfig(), hosts), map[string]fakeDevice{}}
		for _, h := range hosts {
			n.devices[h.Name] = fakeDevice{outgoing: make(chan []byte), arrivals: make(chan time.Time, 2000)}
			n.router.connect(n.devices[h.Name], h)
		}
		run(t, n.Network)
		test(t, n)
	})
}

// run routes packets until the test ends.
func run(t *testing.T, n *Network) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
		require.NoError(t, n.Close())
	})
}

// send sends count UDP packets from eu-1 to the peer port of a host. It returns the travel time
// of each packet that arrives.
func (n fakeNetwork) send(to string, count int) []time.Duration {
	const from = "eu-1"
	packet := make([]byte, virtioHeaderSize+minIPHeaderSize+8)
	ip := packet[virtioHeaderSize:]
	ip[0], ip[9] = 0x45, protocolUDP
	copy(ip[12:], n.Addr(from).AsSlice())
	copy(ip[16:], n.Addr(to).AsSlice())
	binary.BigEndian.PutUint16(ip[minIPHeaderSize+2:], Peer.Port())

	start := time.Now()
	for range count {
		n.devices[from].outgoing <- packet
	}
	var times []time.Duration
	for {
		select {
		case arrival := <-n.devices[to].arrivals:
			times = append(times, arrival.Sub(start))
		case <-time.After(time.Hour):
			return times
		}
	}
}

func TestLatencyAppliesOnlyBetweenRegions(t *testing.T) {
	withFakeNetwork(t, func(t *testing.T, n fakeNetwork) {
		for to, want := range map[string]time.Duration{"eu-2": 0, Harness: 0, "us-1": rtt / 2, "us-proxy": rtt / 2} {
			require.Equal(t, []time.Duration{want}, n.send(to, 1), to)
		}
	})
}

func TestCutLinkDropsOnlyMatchingPackets(t *testing.T) {
	for name, test := range map[string]struct {
		link    Link
		dropped []string // destinations that eu-1 cannot reach
	}{
		"all regions":          {Link{}, []string{"eu-2", "us-1", "us-client", "us-proxy"}},
		"a host and its proxy": {Link{To: "us-1"}, []string{"us-1", "us-proxy"}},
		"a region":             {Link{From: "eu", To: "us"}, []string{"us-1", "us-client", "us-proxy"}},
		"all other regions":    {Link{To: Except("us")}, []string{"eu-2"}},
		"the harness":          {Link{To: Harness}, []string{Harness}},
		"the packet's service": {Link{To: "eu", Service: Peer}, []string{"eu-2"}},
		"another service":      {Link{Service: Gossip}, nil},
		"the other direction":  {Link{From: "us", To: "eu"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withFakeNetwork(t, func(t *testing.T, n fakeNetwork) {
				cut := n.Impair(Impairment{Cut: true}, test.link)
				var dropped []string
				for _, to := range []string{Harness, "eu-2", "us-1", "us-client", "us-proxy"} {
					if len(n.send(to, 1)) == 0 {
						dropped = append(dropped, to)
					}
				}
				require.Equal(t, test.dropped, dropped)
				require.EqualValues(t, len(dropped), cut.Affected())
			})
		})
	}
}

func TestPacketLossDropsConfiguredFraction(t *testing.T) {
	withFakeNetwork(t, func(t *testing.T, n fakeNetwork) {
		loss := n.Impair(Impairment{Loss: 0.2}, Link{})
		arrived := n.send("eu-2", 1000)
		require.InDelta(t, 200, loss.Affected(), 50)
		require.Len(t, arrived, 1000-int(loss.Affected()))
	})
}

func TestDuplicationDeliversConfiguredFractionOfPacketsTwice(t *testing.T) {
	withFakeNetwork(t, func(t *testing.T, n fakeNetwork) {
		duplicate := n.Impair(Impairment{Duplicate: 0.2}, Link{})
		arrived := n.send("eu-2", 1000)
		require.InDelta(t, 200, duplicate.Affected(), 50)
		require.Len(t, arrived, 1000+int(duplicate.Affected()))
	})
}

func TestOverlappingFaultsApplyOnlyTheLongestDelay(t *testing.T) {
	withFakeNetwork(t, func(t *testing.T, n fakeNetwork) {
		long := n.Impair(Impairment{Delay: time.Minute}, Link{From: "eu"})
		n.Impair(Impairment{Delay: time.Second}, Link{To: "us"})
		require.Equal(t, []time.Duration{rtt/2 + time.Minute}, n.send("us-1", 1))
		long.Heal()
		require.Equal(t, []time.Duration{rtt/2 + time.Second}, n.send("us-1", 1))
		require.EqualValues(t, 1, long.Affected())
	})
}

func TestJitterVariesPerPacketAndRepeatsWithSameSeed(t *testing.T) {
	var runs [2][]time.Duration
	for i := range runs {
		withFakeNetwork(t, func(_ *testing.T, n fakeNetwork) {
			n.Impair(Impairment{Jitter: time.Second}, Link{})
			runs[i] = n.send("eu-2", 100)
		})
	}
	require.Equal(t, runs[0], runs[1], "the same seed gives the same delays")
	require.Len(t, slices.Compact(runs[0]), 100, "each packet has its own delay")
	require.Less(t, slices.Max(runs[0]), time.Second)
}
