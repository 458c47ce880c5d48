package netsim_test

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"likewise/e2e/harness/netsim"
)

// BenchmarkDatagrams sends small datagrams from one host to another. An
// operation is a packet; its processor time is that of sender, router and both
// kernels.
func BenchmarkDatagrams(b *testing.B) {
	for name, to := range map[string]string{"near": "bench-b", "far": "bench-c"} {
		b.Run(name, func(b *testing.B) {
			from := socket(b, "bench-a", netsim.Other)
			target := net.UDPAddrFromAddrPort(at(to, netsim.Gossip))
			way := netsim.Link{From: "bench-a", To: to, Service: netsim.Gossip}
			routed := func() int64 { return network.Stats()[way].Packets }
			before, word, sent := routed(), make([]byte, 64), int64(0)
			used := processorTime(b)
			for b.Loop() {
				_, err := from.WriteTo(word, target)
				require.NoError(b, err)
				if sent++; sent%1000 == 0 {
					awaitRouted(b, func() bool { return sent-(routed()-before) < 5000 })
				}
			}
			awaitRouted(b, func() bool { return routed()-before == sent })
			reportUse(b, used, sent)
		})
	}
}

// BenchmarkCalls asks for 100 bytes and gets 100, on as many connections as
// nodes have open. An operation is a call, of two packets or more.
func BenchmarkCalls(b *testing.B) {
	for name, to := range map[string]string{"near": "bench-b", "far": "bench-c"} {
		b.Run(name, func(b *testing.B) {
			listenTCP(b, to, netsim.Peer)
			const callers = 64
			conns := make(chan net.Conn, callers)
			for range callers {
				conns <- dial(b, "bench-a", to, netsim.Peer)
			}
			ways := netsim.Bidirectional(netsim.Link{From: "bench-a", To: to, Service: netsim.Peer})
			routed := func() int64 {
				traffic := network.Stats()
				return traffic[ways[0]].Packets + traffic[ways[1]].Packets
			}
			before, used := routed(), processorTime(b)
			var open sync.WaitGroup
			for b.Loop() {
				conn := <-conns
				open.Go(func() {
					if err := talk(conn, patience); err != nil {
						b.Error(err)
					}
					conns <- conn
				})
			}
			open.Wait()
			reportUse(b, used, routed()-before)
		})
	}
}

// BenchmarkBulk writes as much as goes through one connection between regions.
func BenchmarkBulk(b *testing.B) {
	for name, to := range map[string]string{"near": "bench-b", "far": "bench-c"} {
		b.Run(name, func(b *testing.B) {
			listenTCP(b, to, netsim.Database)
			conn := dial(b, "bench-a", to, netsim.Database)
			block := make([]byte, 1<<20)
			b.SetBytes(int64(len(block)))
			var open sync.WaitGroup
			open.Go(func() {
				in := make([]byte, 1<<16)
				for {
					if _, err := conn.Read(in); err != nil {
						return
					}
				}
			})
			for b.Loop() {
				_, err := conn.Write(block)
				require.NoError(b, err)
			}
			require.NoError(b, conn.Close())
			open.Wait()
		})
	}
}

func awaitRouted(b *testing.B, done func() bool) {
	b.Helper()
	ticker := time.NewTicker(100 * time.Microsecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(patience); !done(); <-ticker.C {
		require.True(b, time.Now().Before(deadline), "packets got lost")
	}
}

func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var use unix.Rusage
	require.NoError(b, unix.Getrusage(unix.RUSAGE_SELF, &use))
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}

// reportUse says how many packets one core would carry, had it nothing else to
// do than these.
func reportUse(b *testing.B, before time.Duration, packets int64) {
	b.Helper()
	used := processorTime(b) - before
	b.ReportMetric(float64(packets)/b.Elapsed().Seconds(), "packets/s")
	b.ReportMetric(float64(packets)/used.Seconds(), "packets/s/core")
}
