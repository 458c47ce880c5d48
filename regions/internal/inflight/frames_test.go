package inflight

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFrameScannerCountsOnlyHeaderFields(t *testing.T) {
	t.Parallel()
	fields := func(n int) []byte { return bytes.Repeat([]byte{0x82}, n) } // HPACK for ":method: GET"
	frame := func(kind, flags byte, payload ...byte) []byte {
		return append([]byte{0, 0, byte(len(payload)), kind, flags, 0, 0, 0, 1}, payload...)
	}

	largest := slices.Concat(
		frame(0, 0, fields(200)...),
		frame(headersFrame, paddedFlag|priorityFlag, fields(1+5+100+0x82)...),
		frame(continuationFrame, 0, fields(maxFields-100)...),
	)

	for _, readSize := range []int{1, 7, 4096} {
		scanner := frameScanner{onFrame: func(byte, int) {}}
		scanner.countFields()
		for input := range slices.Chunk(slices.Repeat(largest, 2), readSize) {
			require.True(t, scanner.scan(input))
		}
		require.False(t, scanner.scan(frame(continuationFrame, 0, fields(1)...)))
	}
}

func TestFrameScannerRefusesPaddingBeyondItsFrame(t *testing.T) {
	t.Parallel()
	scanner := frameScanner{onFrame: func(byte, int) {}}
	scanner.countFields()
	require.False(t, scanner.scan([]byte{0, 0, 1, headersFrame, paddedFlag, 0, 0, 0, 1, 1}))
}

func TestPaddedBodyFramesStayCharged(t *testing.T) {
	t.Parallel()
	c := &conn{Conn: remoteConn{}, budget: New(nil, nil)}
	require.True(t, c.budget.admit(c))
	c.frames = &frameScanner{onFrame: c.chargeFrame}

	c.frames.scan(bytes.Repeat([]byte{0, 0, 1, dataFrame, paddedFlag, 0, 0, 0, 1, 0}, 1000))
	require.Positive(t, c.held)
}
