package netsim

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// wire is a device without a kernel behind it.
type wire struct {
	packets  chan []byte
	broken   error // of Write; nil is none
	deadline chan struct{}

	mu      sync.Mutex
	arrived []arrival // guarded by mu
}

type arrival struct {
	at     time.Time
	packet string
}

func newWire() *wire {
	return &wire{packets: make(chan []byte, 1), deadline: make(chan struct{})}
}

func (w *wire) Read(buf []byte) (int, error) {
	select {
	case p, ok := <-w.packets:
		if !ok {
			return 0, errGone
		}
		return copy(buf, p), nil
	case <-w.deadline:
		return 0, os.ErrDeadlineExceeded
	}
}

func (w *wire) Write(packet []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.arrived = append(w.arrived, arrival{at: time.Now(), packet: string(packet)})
	return len(packet), w.broken
}

func (w *wire) all() []arrival {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.arrived
}

func (w *wire) SetReadDeadline(time.Time) error {
	close(w.deadline)
	return nil
}

func (*wire) Close() error { return nil }

var errGone = errors.New("the device is gone")

const testRTT = 40 * time.Millisecond

// fixture is a network of eu-1, eu-2 and us-1 on wires.
type fixture struct {
	*Network
	wires map[string]*wire
	err   chan error
	stop  context.CancelFunc
}

// start runs the network, in a bubble.
func start(t *testing.T, seed uint64) fixture {
	t.Helper()
	cfg := Config{Hosts: []HostConfig{
		{Name: "eu-1", Region: "eu"}, {Name: "eu-2", Region: "eu"}, {Name: "us-1", Region: "us"},
	}, RTT: testRTT, Seed: seed}
	hosts, err := plan(cfg.Hosts)
	require.NoError(t, err)
	f := fixture{Network: newNetwork(cfg, hosts), wires: make(map[string]*wire), err: make(chan error, 1)}
	for _, h := range hosts {
		f.wires[h.Name] = newWire()
		f.router.connect(h.Name, f.wires[h.Name], seed, h)
	}
	ctx, cancel := context.WithCancel(t.Context())
	f.stop = cancel
	go func() { f.err <- f.Run(ctx) }()
	return f
}

// say sends a packet to a host's peer port.
func (f fixture) say(from, to string) {
	packet := datagram(netip.AddrPortFrom(f.Addr(from), 40000), netip.AddrPortFrom(f.Addr(to), peerPort), protocolUDP, 0)
	f.wires[from].packets <- packet
	synctest.Wait()
}

func (f fixture) end(t *testing.T) {
	t.Helper()
	f.stop()
	require.NoError(t, <-f.err)
}

func TestPacketsTakeTheirTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		begin := time.Now()
		f.say("eu-1", "us-1")
		f.say("eu-1", "eu-2")
		require.Len(t, f.wires["eu-2"].all(), 1, "within a region they arrive at once")
		require.Empty(t, f.wires["us-1"].all())

		extra := f.Impair(Impairment{Delay: time.Second}, Link{To: "us"})
		f.say("eu-1", "us-1")
		extra.Heal()
		time.Sleep(testRTT / 4) //nolint:forbidigo // in a bubble: moves its clock
		f.say("eu-1", "us-1")

		time.Sleep(time.Hour) //nolint:forbidigo // in a bubble: moves its clock
		var took []time.Duration
		for _, a := range f.wires["us-1"].all() {
			took = append(took, a.at.Sub(begin))
		}
		require.Equal(t, []time.Duration{testRTT / 2, testRTT/4 + testRTT/2, time.Second + testRTT/2}, took)
		f.end(t)
	})
}

func TestSeedDecides(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, seed uint64) (out []time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			f := start(t, seed)
			begin := time.Now()
			f.Impair(Impairment{Loss: 0.3, Duplicate: 0.3, Jitter: time.Second}, Link{})
			for range 100 {
				f.say("eu-1", "us-1")
			}
			time.Sleep(time.Minute) //nolint:forbidigo // in a bubble: moves its clock
			for _, a := range f.wires["us-1"].all() {
				out = append(out, a.at.Sub(begin))
			}
			f.end(t)
		})
		return out
	}
	first, again, other := run(t, 7), run(t, 7), run(t, 8)
	require.Equal(t, first, again)
	require.NotEqual(t, first, other)
}

func TestWorstOfEachHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		all := f.Impair(Impairment{Loss: 1}, Link{From: "eu-1"})
		half := f.Impair(Impairment{Loss: 0.5, Delay: time.Second}, Link{From: "eu"})
		none := f.Impair(Impairment{}, Link{})
		const n = 1000
		for range n {
			f.say("eu-1", "eu-2")
		}
		require.Empty(t, f.wires["eu-2"].all())
		require.EqualValues(t, n, all.Affected())
		require.InDelta(t, n/2, half.Affected(), n/10, "it would have dropped half of them")
		require.Zero(t, none.Affected())

		all.Heal()
		held := half.Affected()
		f.say("eu-1", "eu-2")
		require.Equal(t, held+1, half.Affected(), "dropped or delayed, it is held once")
		f.end(t)
	})
}

func TestCutOfOneService(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		cut := f.Impair(Impairment{Cut: true}, Bidirectional(Link{From: "eu-1", Service: Gossip})...)
		f.say("eu-1", "eu-2")
		require.Zero(t, cut.Affected())
		cut = f.Impair(Impairment{Cut: true}, Bidirectional(Link{From: "eu-1", Service: Peer})...)
		f.say("eu-1", "eu-2")
		f.say("eu-2", "eu-1")
		f.say("us-1", "eu-2")
		require.EqualValues(t, 2, cut.Affected())
		require.Equal(t, map[Link]Stats{
			{From: "eu-1", To: "eu-2", Service: Peer}: {Packets: 2, Bytes: 62, Taken: 1},
			{From: "eu-2", To: "eu-1", Service: Peer}: {Packets: 1, Bytes: 31, Taken: 1},
			{From: "us-1", To: "eu-2", Service: Peer}: {Packets: 1, Bytes: 31},
		}, f.Stats())
		f.end(t)
	})
}

// A host cannot speak as another, and who is not there is not answered for.
func TestForeignPacketsAreIgnored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, 1)
		f.wires["eu-1"].packets <- datagram(netip.AddrPortFrom(f.Addr("us-1"), 1), netip.AddrPortFrom(f.Addr("eu-2"), 1), protocolUDP, 0)
		f.wires["eu-1"].packets <- datagram(netip.AddrPortFrom(f.Addr("eu-1"), 1), netip.AddrPortFrom(address(9, 9), 1), protocolUDP, 0)
		f.wires["eu-1"].packets <- []byte("noise")
		synctest.Wait()
		require.Empty(t, f.Stats())
		f.end(t)
	})
}

func TestRunReportsAFailedDevice(t *testing.T) {
	t.Parallel()

	t.Run("that gives nothing more", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := start(t, 1)
			close(f.wires["eu-1"].packets)
			require.ErrorIs(t, <-f.err, errGone)
			f.stop()
		})
	})
	t.Run("that takes nothing more", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := start(t, 1)
			f.wires["eu-2"].broken = errGone
			f.say("eu-1", "eu-2")
			require.ErrorIs(t, <-f.err, errGone)
			f.stop()
		})
	})
	t.Run("that takes nothing more later", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := start(t, 1)
			f.wires["us-1"].broken = errGone
			f.say("eu-1", "us-1")
			require.ErrorIs(t, <-f.err, errGone)
			f.stop()
		})
	})
}
