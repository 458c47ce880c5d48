package netsim_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/netsim"
)

// quick is far less than a round trip between regions.
const quick = rtt / 2

// silence is how long tests listen for what must not come.
const silence = 300 * time.Millisecond

func TestDistance(t *testing.T) {
	t.Parallel()
	// On a busy machine some calls take long.
	fastest := func(t *testing.T, from, to string) time.Duration {
		t.Helper()
		listenTCP(t, to, netsim.API)
		conn := dial(t, from, to, netsim.API)
		best := patience
		for range 20 {
			start := time.Now()
			require.NoError(t, talk(conn, patience))
			best = min(best, time.Since(start))
		}
		return best
	}

	t.Run("a round trip between regions", func(t *testing.T) {
		t.Parallel()
		require.GreaterOrEqual(t, fastest(t, "distance-a", "distance-c"), rtt)
	})
	t.Run("none within a region", func(t *testing.T) {
		t.Parallel()
		require.Less(t, fastest(t, "distance-a", "distance-b"), quick)
	})
	t.Run("none to the harness", func(t *testing.T) {
		t.Parallel()
		require.Less(t, fastest(t, netsim.Harness, "distance-a"), quick)
	})
	t.Run("a host that stands for another lies where that does", func(t *testing.T) {
		t.Parallel()
		require.GreaterOrEqual(t, fastest(t, "distance-b", "distance-proxy"), rtt)
	})
}

func TestClientsDialFromTheirAddress(t *testing.T) {
	t.Parallel()
	listenTCP(t, "distance-a", netsim.Peer)
	conn, err := network.Dialer("distance-client").DialContext(t.Context(), "tcp4", at("distance-a", netsim.Peer).String())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, talk(conn, patience))
	local, err := netip.ParseAddrPort(conn.LocalAddr().String())
	require.NoError(t, err)
	require.Equal(t, network.Addr("distance-client"), local.Addr())

	_, err = network.Dialer("distance-b").DialContext(t.Context(), "tcp4", at("distance-a", netsim.Peer).String())
	require.ErrorContains(t, err, "dial within it")
	_, err = network.Dialer("nobody").DialContext(t.Context(), "tcp4", at("distance-a", netsim.Peer).String())
	require.ErrorContains(t, err, `no host "nobody"`)
}

func TestCut(t *testing.T) {
	t.Parallel()
	for _, s := range []netsim.Service{netsim.Peer, netsim.Database} {
		listenTCP(t, "cut-b", s)
	}
	peer := dial(t, "cut-a", "cut-b", netsim.Peer)
	database := dial(t, "cut-a", "cut-b", netsim.Database)
	require.NoError(t, talk(peer, patience))

	here, there := socket(t, "cut-a", netsim.Peer), socket(t, "cut-b", netsim.Peer)
	cut := network.Impair(netsim.Impairment{Cut: true}, netsim.Link{From: "cut-b", To: "cut-a", Service: netsim.Peer})

	defer cut.Heal()

	send(t, here, there, 1)
	receive(t, there).await(t, exactly(1)) // the other direction is open
	require.Zero(t, cut.Affected())

	send(t, there, here, 1)
	require.Eventually(t, func() bool { return cut.Affected() == 1 }, patience, time.Millisecond)
	require.NoError(t, here.SetReadDeadline(time.Now().Add(silence)))
	_, err := here.Read(make([]byte, 4))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.ErrorIs(t, talk(peer, silence), os.ErrDeadlineExceeded, "answers are of the same service")
	require.NoError(t, talk(database, patience), "other services are not cut")
	ctx, cancel := context.WithTimeout(t.Context(), silence)
	defer cancel()
	_, err = tryDial(ctx, "cut-a", "cut-b", netsim.Peer)
	netErr, ok := errors.AsType[net.Error](err)
	require.True(t, ok && netErr.Timeout(), "nobody is told that the network is cut: it hangs")

	cut.Heal()
	cut.Heal()
	require.NoError(t, talk(peer, patience), "the connection outlives the cut")
	dial(t, "cut-a", "cut-b", netsim.Peer)
}

func TestIsolatedRegion(t *testing.T) {
	t.Parallel()
	listenTCP(t, "isolated-b", netsim.API)
	listenTCP(t, "isolated-c", netsim.API)
	isolated := network.Impair(netsim.Impairment{Cut: true}, netsim.Bidirectional(netsim.Link{From: "isolated-near", To: netsim.Except("isolated-near")})...)
	defer isolated.Heal()

	within := dial(t, "isolated-a", "isolated-b", netsim.API)
	require.NoError(t, talk(within, patience))
	fromHarness := dial(t, netsim.Harness, "isolated-b", netsim.API)
	require.NoError(t, talk(fromHarness, patience), "the harness lies nowhere")
	require.Zero(t, isolated.Affected())

	ctx, cancel := context.WithTimeout(t.Context(), silence)
	defer cancel()
	_, err := tryDial(ctx, "isolated-a", "isolated-c", netsim.API)
	require.Error(t, err)
	awaitHeld(t, isolated)
}

// awaitHeld waits until the router has applied the fault to a packet.
func awaitHeld(t *testing.T, fault *netsim.ActiveFault) {
	t.Helper()
	require.Eventually(t, func() bool { return fault.Affected() > 0 }, patience, time.Millisecond)
}

func TestLoss(t *testing.T) {
	t.Parallel()
	from, to := socket(t, "loss-a", netsim.Gossip), socket(t, "loss-b", netsim.Gossip)
	got := receive(t, to)
	lossy := network.Impair(netsim.Impairment{Loss: 0.2}, netsim.Link{From: "loss-a", Service: netsim.Gossip})
	const n = 10 * burst
	sendAll(t, from, to, got, n, func(sent int64) int64 { return sent - lossy.Affected() })
	require.InDelta(t, 0.2*n, lossy.Affected(), 0.1*n)

	lossy.Heal()
	held := lossy.Affected()
	sendAll(t, from, to, got, n, func(sent int64) int64 { return n - held + sent })
	require.Equal(t, held, lossy.Affected())
}

func TestDuplicate(t *testing.T) {
	t.Parallel()
	from, to := socket(t, "duplicate-a", netsim.Gossip), socket(t, "duplicate-b", netsim.Gossip)
	got := receive(t, to)
	twice := network.Impair(netsim.Impairment{Duplicate: 0.2}, netsim.Link{To: "duplicate-b"})
	defer twice.Heal()
	const n = 10 * burst
	sendAll(t, from, to, got, n, func(sent int64) int64 { return sent + twice.Affected() })
	require.InDelta(t, 0.2*n, twice.Affected(), 0.1*n)
	require.Len(t, slices.Compact(got.all()), n, "a copy comes right after its packet")
}

func TestJitter(t *testing.T) {
	t.Parallel()
	from, to := socket(t, "jitter-a", netsim.Gossip), socket(t, "jitter-b", netsim.Gossip)
	got := receive(t, to)
	jittery := network.Impair(netsim.Impairment{Jitter: 50 * time.Millisecond}, netsim.Link{From: "jitter-near"})
	defer jittery.Heal()
	sendAll(t, from, to, got, burst, func(sent int64) int64 { return sent })
	numbers := got.all()
	require.False(t, slices.IsSorted(numbers), "packets overtake each other")
	slices.Sort(numbers)
	require.Len(t, slices.Compact(numbers), burst)
	require.EqualValues(t, burst, jittery.Affected())
}

func TestOverlap(t *testing.T) {
	t.Parallel()
	listenTCP(t, "overlap-b", netsim.Peer)
	conn := dial(t, "overlap-a", "overlap-b", netsim.Peer)
	const less, more = 50 * time.Millisecond, 100 * time.Millisecond
	spoken := func() time.Duration {
		start := time.Now()
		require.NoError(t, talk(conn, patience))
		return time.Since(start)
	}
	way := netsim.Link{From: "overlap-a", To: "overlap-b"}
	cut := network.Impair(netsim.Impairment{Cut: true}, way) // first, or the delays could count the handshake's last ACK
	slow := network.Impair(netsim.Impairment{Delay: less}, way)
	slower := network.Impair(netsim.Impairment{Delay: more}, netsim.Link{From: "overlap-near", Service: netsim.Peer})
	for _, b := range []*netsim.ActiveFault{slow, slower, cut} {
		defer b.Heal()
	}
	require.ErrorIs(t, talk(conn, silence), os.ErrDeadlineExceeded)
	awaitHeld(t, cut)
	require.Zero(t, slow.Affected()+slower.Affected(), "there was nothing to delay")

	cut.Heal()
	// What was said during the cut arrives as well, and its echo first.
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err := conn.Read(make([]byte, 5))
	require.NoError(t, err)
	require.GreaterOrEqual(t, spoken(), 2*more, "one way each, for the way back is also from the region")
	require.Positive(t, slow.Affected())
	require.Positive(t, slower.Affected())

	slower.Heal()
	require.GreaterOrEqual(t, spoken(), less)
	held := slower.Affected()
	slow.Heal()
	require.NoError(t, talk(conn, patience))
	require.Equal(t, held, slower.Affected(), "a healed fault holds nothing")
}

func TestStandIn(t *testing.T) {
	t.Parallel()
	listenTCP(t, "alias-proxy", netsim.Database)
	cut := network.Impair(netsim.Impairment{Cut: true}, netsim.Link{From: "alias-a", To: "alias-c", Service: netsim.Database})
	defer cut.Heal()
	ctx, cancel := context.WithTimeout(t.Context(), silence)
	defer cancel()
	_, err := tryDial(ctx, "alias-a", "alias-proxy", netsim.Database)
	require.Error(t, err, "what is cut from a host is cut from who stands for it")
	awaitHeld(t, cut)
	require.NoError(t, talk(dial(t, "alias-b", "alias-proxy", netsim.Database), patience))
	cut.Heal()
	require.NoError(t, talk(dial(t, "alias-a", "alias-proxy", netsim.Database), patience))
}

func TestTraffic(t *testing.T) {
	t.Parallel()
	from, to := socket(t, "traffic-a", netsim.Other), socket(t, "traffic-b", netsim.Gossip)
	send(t, from, to, 1)
	receive(t, to).await(t, exactly(1))
	cut := network.Impair(netsim.Impairment{Cut: true}, netsim.Link{From: "traffic-a"})
	defer cut.Heal()
	send(t, from, to, 2)
	const headers = 28
	want := netsim.Stats{Packets: 2, Bytes: 2 * (headers + 4), Taken: 1}
	require.Eventually(t, func() bool {
		return network.Stats()[netsim.Link{From: "traffic-a", To: "traffic-b", Service: netsim.Gossip}] == want
	}, patience, time.Millisecond)
	require.EqualValues(t, 1, cut.Affected())
}

func TestWithin(t *testing.T) {
	t.Parallel()
	here := func() string {
		name, err := os.Readlink("/proc/thread-self/ns/net")
		require.NoError(t, err)
		return name
	}

	t.Run("comes back", func(t *testing.T) {
		t.Parallel()
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		home := here()
		errInside := errors.New("inside")
		require.ErrorIs(t, network.Within("within-a")(func() error {
			require.NotEqual(t, home, here())
			return errInside
		}), errInside)
		require.Equal(t, home, here())
	})
	t.Run("comes back from one that does not return", func(t *testing.T) {
		t.Parallel()
		before := make(chan string, 1)
		after := make(chan string, 1)
		go func() {
			runtime.LockOSThread()
			before <- here()
			defer func() { after <- here() }()
			_ = network.Within("within-a")(func() error {
				runtime.Goexit()
				return nil
			})
		}()
		require.Equal(t, <-before, <-after)
	})
	t.Run("starts processes there", func(t *testing.T) {
		t.Parallel()
		cmd := exec.CommandContext(t.Context(), "readlink", "/proc/self/ns/net")
		var out strings.Builder
		cmd.Stdout = &out
		var there string
		require.NoError(t, network.Within("within-b")(func() error {
			there = here()
			return cmd.Run()
		}))
		require.Equal(t, there, strings.TrimSpace(out.String()))
	})
	t.Run("stays for hosts in the harness", func(t *testing.T) {
		t.Parallel()
		home, there := here(), ""
		require.NoError(t, network.Within("within-client")(func() error {
			there = here()
			return nil
		}))
		require.Equal(t, home, there)
	})
	t.Run("refuses names that are no host's", func(t *testing.T) {
		t.Parallel()
		require.Error(t, network.Within("nobody")(func() error { return nil }))
		require.False(t, network.Addr("nobody").IsValid())
	})
}

func TestOneNetworkAtATime(t *testing.T) {
	t.Parallel()
	_, err := netsim.Open(t.Context(), netsim.Config{})
	require.ErrorContains(t, err, "inside of RunInNamespace")
}

func TestBulk(t *testing.T) {
	t.Parallel()
	listenTCP(t, "bulk-c", netsim.Database)
	conn := dial(t, "bulk-a", "bulk-c", netsim.Database)
	const size = 4 << 20
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	written := make(chan error, 1)
	go func() {
		_, err := conn.Write(make([]byte, size))
		written <- err
	}()
	n := 0
	buf := make([]byte, 1<<16)
	for n < size {
		m, err := conn.Read(buf)
		require.NoError(t, err)
		n += m
	}
	require.NoError(t, <-written)
	f := network.Stats()[netsim.Link{From: "bulk-a", To: "bulk-c", Service: netsim.Database}]
	require.Less(t, f.Packets, int64(size/1500), "many segments go as one packet")
}
