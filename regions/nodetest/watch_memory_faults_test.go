//go:build faults

package nodetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"runtime"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/gateway"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
)

// watchRequest is a request for a stream. The test encodes it by hand, so that no HTTP client adds to the measured memory.
type watchRequest struct {
	method, target, body string
	fields               [][2]string
}

func eventsRequest(videos []string) watchRequest {
	return watchRequest{method: http.MethodGet, target: "/v1/reaction-counts:watch?videoIds=" + strings.Join(videos, "&videoIds=")}
}

func connectWatchRequest(videos []string) watchRequest {
	return watchRequest{
		method: http.MethodPost, target: likewisev1connect.ReactionServiceWatchCountsProcedure,
		body:   testkit.GRPCFrame(0, `{"videoIds":["`+strings.Join(videos, `","`)+`"]}`),
		fields: [][2]string{{"content-type", "application/connect+json"}},
	}
}

func (r watchRequest) http1() []byte {
	out := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n", r.method, r.target, len(r.body))
	for _, field := range r.fields {
		out = fmt.Appendf(out, "%s: %s\r\n", field[0], field[1])
	}
	return append(out, "\r\n"+r.body...)
}

func (r watchRequest) http2() []byte {
	const data, headers, settings, continuation, endStream, endHeaders = 0, 1, 4, 9, 1, 4
	const maxFrameBytes = 16 << 10
	out := []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	frame := func(kind, flags, stream byte, payload []byte) {
		out = append(out, binary.BigEndian.AppendUint16([]byte{0}, uint16(len(payload)))...)
		out = append(append(out, kind, flags, 0, 0, 0, stream), payload...)
	}
	frame(settings, 0, 0, nil)
	var block []byte
	for _, field := range slices.Concat([][2]string{{":method", r.method}, {":scheme", "http"}, {":authority", "localhost"}, {":path", r.target}}, r.fields) {
		block = appendHPACKString(appendHPACKString(append(block, 0), field[0]), field[1])
	}
	kind, flags := byte(headers), byte(0)
	if r.body == "" {
		flags = endStream
	}
	for ; len(block) > maxFrameBytes; block, kind, flags = block[maxFrameBytes:], continuation, 0 {
		frame(kind, flags, 1, block[:maxFrameBytes])
	}
	frame(kind, flags|endHeaders, 1, block)
	if r.body != "" {
		frame(data, endStream, 1, []byte(r.body))
	}
	return out
}

func appendHPACKString(out []byte, text string) []byte {
	out = append(out, byte(min(len(text), 127)))
	if len(text) >= 127 {
		out = binary.AppendUvarint(out, uint64(len(text)-127))
	}
	return append(out, text...)
}

// acceptsStream sends a request on a new connection, which stays open. It reports whether counts arrive.
func (n *node) acceptsStream(t *testing.T, request []byte) bool {
	t.Helper()
	conn := dial(t, n.PublicAddr())
	_, err := conn.Write(request)
	var reply []byte
	has := func(text string) bool { return bytes.Contains(reply, []byte(text)) }
	for buffer := make([]byte, 4096); err == nil && !has("asOf") && !has("exceed") && !has("Too Large"); {
		var size int
		size, err = conn.Read(buffer)
		reply = append(reply, buffer[:size]...)
	}
	return has("asOf")
}

// unshared marks a video id that no other stream watches. bytesPerStream replaces the mark by the stream's number.
const unshared = "NNNN"

// videoIDs returns distinct ids of the given length, which contain mark.
func videoIDs(count, length int, mark string) []string {
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprintf("v%s%0*d", mark, length-1-len(mark), i)
	}
	return ids
}

// bytesPerStream opens streams with a request, and returns the live heap and stack memory that each stream adds.
func bytesPerStream(t *testing.T, name string, request []byte) (size int) {
	t.Helper()
	const streams = 48
	// Pools and stacks shrink in steps, and the periodic checks of tokens add garbage. So the lowest reading counts.
	used := func() int {
		lowest := math.MaxInt
		for range 4 {
			runtime.GC()
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			lowest = min(lowest, int(stats.HeapAlloc+stats.StackInuse))
		}
		return lowest
	}
	t.Run(name, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) {
			cfg.WatchStreamsPerClient = 10_000
		})
		require.True(t, n.acceptsStream(t, request)) // loads the videos
		sizes, before := make([]int, 6), used()
		for i := range sizes {
			for j := range streams {
				require.True(t, n.acceptsStream(t, bytes.ReplaceAll(request, []byte(unshared), fmt.Appendf(nil, "%04d", i*streams+j))))
			}
			after := used()
			sizes[i], before = (after-before)/streams, after
		}
		sizes = sizes[1:] // the first streams reuse the stacks that the runtime has cached from earlier subtests
		slices.Sort(sizes)
		size = sizes[len(sizes)/2] // the median ignores an allocation that the process makes only once
		t.Logf("%d bytes for each stream, of %d", size, sizes)
	})
	return size
}

// largestAccepted returns the largest request that a node accepts. The function [request] builds a request with a given
// number of extra bytes; largestAccepted tries sizes that are 10 % apart.
func largestAccepted(t *testing.T, request func(padding int) []byte) (largest []byte) {
	t.Helper()
	atStep := func(step int) []byte { return request(int(gateway.MaxHeaderBytes * math.Pow(0.9, float64(step)))) }
	t.Run("search", func(t *testing.T) { // a subtest ends its streams, which would disturb a measurement
		n := startNode(t, "n1")
		largest = atStep(sort.Search(63, func(step int) bool { return n.acceptsStream(t, atStep(step)) }))
	})
	return largest
}

// paddings returns ways to enlarge a request by about the given number of bytes.
func paddings(t *testing.T) map[string]func(*watchRequest, int) {
	t.Helper()
	return map[string]func(*watchRequest, int){
		"many headers": func(r *watchRequest, size int) {
			for i := range size / 4 {
				r.fields = append(r.fields, [2]string{fmt.Sprintf("%x", i), ""})
			}
		},
		"long header": func(r *watchRequest, size int) {
			r.fields = append(r.fields, [2]string{"cookie", strings.Repeat("a", size)})
		},
		"long URL": func(r *watchRequest, size int) {
			if r.body != "" {
				r.target += "?"
			}
			// A query has at most 256 parameters, including the empty ones.
			r.target = strings.ReplaceAll(r.target, "=v", "=%76") + strings.Repeat("&", min(size, 150)) // decoding copies each id
		},
		"long token": func(r *watchRequest, size int) {
			token := mintClaims(t, auth.Claims{Subject: "ann", Scopes: []string{strings.Repeat("a", size)}})
			r.fields = append(r.fields, [2]string{"authorization", "Bearer " + token})
		},
	}
}

// R59. All streams watch the same videos, so that the test measures the memory per stream and not per video. The test
// measures the whole process, so it must not run in parallel.
func TestStreamMemoryOfWorstAcceptedRequestIsAtMostTwiceTheOrdinary(t *testing.T) {
	longIDs := videoIDs(rpc.MaxBatch, 128, "")
	for version, encode := range map[string]func(watchRequest) []byte{"HTTP1": watchRequest.http1, "HTTP2": watchRequest.http2} {
		for protocol, build := range map[string]func([]string) watchRequest{"SSE": eventsRequest, "Connect": connectWatchRequest} {
			ordinary := bytesPerStream(t, version+" "+protocol+" ordinary", encode(build([]string{"cat"})))
			for kind, pad := range paddings(t) {
				name := version + " " + protocol + " " + kind
				worst := largestAccepted(t, func(padding int) []byte {
					r := build(longIDs)
					pad(&r, padding)
					return encode(r)
				})
				assert.LessOrEqual(t, bytesPerStream(t, name, worst), 2*ordinary, name)
			}
		}
	}
}

// R59. No two streams watch the same video, so each stream also pays for its videos in the hub and in the count cache.
// The test uses Connect over HTTP/2 with a long header, because that request holds the most memory.
func TestStreamMemoryWithUnsharedVideosIsAtMostTwiceThatOfPlainRequest(t *testing.T) {
	plain := func(videos int) int {
		return bytesPerStream(t, fmt.Sprint("plain ", videos), connectWatchRequest(videoIDs(videos, 11, unshared)).http2())
	}
	one, page, batch := plain(1), plain(20), plain(rpc.MaxBatch)
	worst := bytesPerStream(t, "worst", largestAccepted(t, func(padding int) []byte {
		r := connectWatchRequest(videoIDs(rpc.MaxBatch, 160, unshared)) // the ids fill the message
		paddings(t)["long header"](&r, padding)
		return r.http2()
	}))
	t.Logf("%d bytes for each video; the worst stream holds %.1f times a stream of 1 video, and %.1f times a stream of 20",
		(batch-one)/(rpc.MaxBatch-1), float64(worst)/float64(one), float64(worst)/float64(page))
	assert.LessOrEqual(t, worst, 2*batch)
}

// R59. An HTTP/2 connection keeps a buffer as large as its largest frame, for as long as a later stream stays open.
func TestHTTP2FramesOfLargeRepliesAreSmall(t *testing.T) {
	const dataFrame, endStream = 0, 1
	n := startNode(t, "n1")
	batch := "/v1/reaction-counts:batchGet?videoIds=" + strings.Join(videoIDs(rpc.MaxBatch, 128, ""), "&videoIds=")
	for _, target := range []string{"/likewise.mjs", batch} {
		conn := dial(t, n.PublicAddr())
		_, err := conn.Write(watchRequest{method: http.MethodGet, target: target}.http2())
		require.NoError(t, err)
		var largest int64
		for ended := false; !ended; {
			var header [9]byte
			_, err = io.ReadFull(conn, header[:])
			require.NoError(t, err)
			size, err := io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(header[:])>>8))
			require.NoError(t, err)
			largest, ended = max(largest, size), header[3] == dataFrame && header[4]&endStream != 0
		}
		assert.EqualValues(t, 4<<10, largest, "%.30s", target)
	}
}
