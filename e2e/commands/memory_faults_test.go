//go:build faults && linux

package commands

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2/hpack"

	"likewise/storage"
)

// Flags of an HTTP/2 HEADERS frame, and two options of http2Attack.
const (
	endStream  = 1
	endHeaders = 4
	complete   = endStream | endHeaders
	thenReset  = 64 // an RST_STREAM frame follows
	noWindow   = 2  // the client's flow-control window admits no reply
)

// http2Attack returns the bytes of a connection that repeats one request. fields holds names and values in turn.
func http2Attack(requests int, flags byte, method, path string, fields ...string) string {
	const headers, reset, settings, windowUpdate, continuation = 1, 3, 4, 8, 9
	wire := []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	frame := func(kind, flags byte, stream int, payload ...byte) {
		wire = append(wire, 0, byte(len(payload)>>8), byte(len(payload)), kind, flags, 0, 0, byte(stream>>8), byte(stream))
		wire = append(wire, payload...)
	}
	frame(settings, 0, 0)
	frame(windowUpdate, 0, 0, 64, 0, 0, 0)
	if flags&noWindow != 0 {
		frame(settings, 0, 0, 0, 4, 0, 0, 0, 0)
	}

	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	fields = append([]string{":method", method, ":scheme", "https", ":authority", "localhost", ":path", path}, fields...)
	for stream := 1; stream < 2*requests; stream += 2 {
		for field := range slices.Chunk(fields, 2) {
			_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		for kind := byte(headers); block.Len() > 0; kind = continuation {
			frame(kind, flags&endStream, stream, block.Next(16<<10)...)
		}
		frame(continuation, flags&endHeaders, stream)
		if flags&thenReset != 0 {
			frame(reset, 0, stream, 0, 0, 0, 8)
		}
	}
	return string(wire)
}

// attacks returns the bytes that one hostile connection sends, for each shape of attack.
func attacks() map[string]string {
	const (
		write = "/v1/videos/cat/reaction"
		watch = "/v1/reaction-counts:watch?videoIds=cat"
		host  = " HTTP/1.1\r\nHost: localhost\r\n"
	)
	var fields, lines []string
	batch := "/v1/reaction-counts:batchGet?"
	for i := range 9000 {
		fields = append(fields, fmt.Sprintf("%x", i), "")
		lines = append(lines, fmt.Sprintf("%x:\r\n", i))
		if i < 100 {
			batch += fmt.Sprint("&videoIds=", i)
		}
	}
	fields = fields[:2*1800]
	filler := strings.Repeat("a", 15_000)
	trailers := "Transfer-Encoding: chunked\r\n\r\n0\r\n" + strings.Join(lines[:700], "") + "\r\n"
	cookies := slices.Repeat([]string{"cookie", filler[:3500]}, 17) // HPACK sends each repetition as one byte

	return map[string]string{
		"HTTP1 unfinished header": "PUT " + write + host + strings.Join(lines, ""),
		"HTTP1 250 fields":        "PUT " + write + host + strings.Join(lines[:250], filler[:240]),
		"HTTP1 slow body":         "PUT " + write + host + "Cookie: " + filler + filler + "\r\nContent-Length: 16000\r\n\r\n" + filler,
		"HTTP1 stream":            "GET " + watch + host + "Cookie: " + filler + "\r\n\r\n",
		"HTTP1 false preface":     strings.Repeat("PRI * HTTP/2.0\r\nHost: localhost\r\nA: "+filler+filler+"\r\n\r\n", 2),
		"HTTP1 trailers":          strings.Repeat("GET /openapi.json"+host+trailers, 100),
		"HTTP2 protocol error":    http2Attack(1, complete, "GET", "/healthz", fields[:2*115]...) + strings.Repeat("\x00", 9),
		"HTTP2 large stream":      http2Attack(1, complete, "GET", watch, "expect", "100-continue,"+strings.Repeat("~", 60_000)),
		"HTTP1 unread replies":    strings.Repeat("GET /openapi.json"+host+"\r\n", 200),
		"HTTP2 many fields":       http2Attack(200, endHeaders|noWindow, "PUT", write, fields...),
		"HTTP2 250 fields":        http2Attack(200, endHeaders|noWindow, "PUT", write, fields[:2*250]...),
		"HTTP2 unfinished header": http2Attack(1, 0, "PUT", write, "cookie", strings.Repeat("~", 60_000)),
		"HTTP2 long list": http2Attack(200, endHeaders, "POST", "/likewise.v1.ReactionService/GetCounts",
			"content-type", "application/proto", "accept-encoding", strings.Repeat("a,", 15_000)),
		"HTTP2 pings":          http2Attack(0, 0, "", "") + strings.Repeat("\x00\x00\x08\x06\x00\x00\x00\x00\x0012345678", 30_000),
		"HTTP2 malformed":      http2Attack(1000, complete|noWindow, "GET", write, append(cookies, "te", "x")...),
		"HTTP2 slow bodies":    http2Attack(1000, endHeaders, "PUT", write),
		"HTTP2 parameters":     http2Attack(100, complete|noWindow, "GET", watch+strings.ReplaceAll(strings.Join(lines[:3800], "&"), ":\r\n", "")),
		"HTTP2 path segments":  http2Attack(200, complete|noWindow, "GET", "/v1"+strings.Repeat("/", 30_000)),
		"HTTP2 streams":        http2Attack(1000, complete, "GET", watch),
		"HTTP2 resets":         http2Attack(5000, complete|thenReset, "GET", batch, cookies[:8]...),
		"HTTP2 unread replies": http2Attack(1000, complete|noWindow, "GET", batch, "accept-encoding", "gzip"),
	}
}

// R59. Each attack runs against a new process with TLS. With -short, only two loads of 20 connections run.
func TestMemoryUnderHostileConnections(t *testing.T) {
	f := newFixtures(t)
	serve := singleNode(migratedURL(t, "eu"), "--tls-cert", f.files.Cert, "--tls-key", f.files.Key)
	direct := []string{"--trusted-proxies", "none"}

	const briefly = 20 * time.Millisecond
	loads := []struct {
		conns, networks, mostMB int
		duration                time.Duration
		flags                   []string
		hold                    time.Duration // after this time, a client reconnects
	}{
		{20, 1, 100, 2 * time.Second, nil, time.Hour},
		{20, 1, 100, 2 * time.Second, direct, time.Hour},
		{20, 1, 100, 4 * time.Second, nil, briefly},
		{2000, 1, 400, 6 * time.Second, nil, time.Hour},
		{2000, 1, 400, 6 * time.Second, direct, time.Hour},
		{2000, 1, 400, 6 * time.Second, direct, briefly},
		{2000, 200, 400, 6 * time.Second, direct, time.Hour},
	}
	if testing.Short() {
		loads = loads[1:3]
	}

	for shape, wire := range attacks() {
		for _, load := range loads {
			name := fmt.Sprintf("%s/%d from %d flag=%t hold=%s", shape, load.conns, load.networks, load.flags != nil, load.hold)
			t.Run(name, func(t *testing.T) {
				n := startNode(t, slices.Concat(serve, load.flags))
				before := memoryOf(t, n).VmRSS

				var attackers sync.WaitGroup
				t.Cleanup(attackers.Wait)
				payload := []byte(wire)
				for i := range load.conns {
					from := net.IPv4(127, 1, byte(i%load.networks), 1)
					attackers.Go(func() {
						for t.Context().Err() == nil {
							attack(t.Context(), from, n.addr, payload, load.hold)
						}
					})
				}
				storage.Sleep(t.Context(), load.duration)

				status, _, stderr := invoke(t, "set", "cat", "like", "--addr", "https://"+n.addr, "--ca", f.files.CA, "--user", "alice")
				assert.Equal(t, statusOK, status, "an ordinary client at another address: %s", stderr)

				grownMB := int(memoryOf(t, n).VmHWM-before) / 1e6
				t.Logf("the peak of resident memory rose by %d MB", grownMB)
				assert.Less(t, grownMB, load.mostMB)
			})
		}
	}
}

// attack sends payload on a new connection, reads nothing, and keeps the connection open for hold, or until ctx ends.
func attack(ctx context.Context, from net.IP, addr string, payload []byte, hold time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	config := &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	if bytes.HasPrefix(payload, []byte("PRI")) {
		config.NextProtos = []string{"h2"}
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
	socket, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { socket.Close() })

	conn := tls.Client(socket, config)
	_ = conn.HandshakeContext(ctx) // the node may close the connection at any time
	defer time.AfterFunc(hold, cancel).Stop()
	_, _ = conn.Write(payload)
	<-ctx.Done()
}

func memoryOf(t *testing.T, n *running) procfs.ProcStatus {
	t.Helper()
	process, err := procfs.NewProc(n.Pid())
	require.NoError(t, err)
	status, err := process.NewStatus()
	require.NoError(t, err)
	return status
}
