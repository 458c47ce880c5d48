package changes

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func sampleCursor(first storage.Slot, slots int, next int64) *cursor {
	at := time.UnixMicro(1_800_000_000_123_456)
	return &cursor{at, at.Add(time.Second), at.Add(time.Hour), first, slices.Repeat([]position{{next, 1<<28 - 1, 0xfeedbeef}}, slots)}
}

func TestCursorDecoding(t *testing.T) {
	t.Parallel()
	for _, c := range []*cursor{sampleCursor(255, 1, math.MaxInt64/2), sampleCursor(0, 256, 1<<42-1)} {
		got, err := decodeCursor(c.encode())
		require.NoError(t, err)
		require.Equal(t, c, got)
	}
	late := sampleCursor(0, 1, 1)
	late.asOf = time.Date(10_000, 1, 1, 0, 0, 0, 0, time.UTC)
	text := sampleCursor(7, 3, 1000).encode()
	invalid := []string{text + "A", text + "\n", late.encode(), sampleCursor(255, 2, 1).encode(), sampleCursor(0, 1, 0).encode(), sampleCursor(0, 1, -1).encode()}
	for i := range text {
		invalid = append(invalid, text[:i], text[:i]+string(text[i]^1)+text[i+1:])
	}
	for _, text := range invalid {
		_, err := decodeCursor(text)
		require.ErrorIs(t, err, storage.ErrInvalidCursor, text)
	}
}

// R27: the test adds a correct checksum to each fuzzed cursor, because a hostile client could compute one too.
func FuzzDecodeCursor(f *testing.F) {
	for _, c := range []*cursor{sampleCursor(255, 1, 1), sampleCursor(3, 4, math.MaxInt64/2)} {
		b, err := base64.RawURLEncoding.DecodeString(c.encode())
		require.NoError(f, err)
		f.Add(b[:len(b)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCursor(base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(slices.Clone(b), crc32.ChecksumIEEE(b))))
		if err != nil {
			require.ErrorIs(t, err, storage.ErrInvalidCursor)
			return
		}
		require.LessOrEqual(t, int(c.first)+len(c.positions), storage.Slots)
		require.WithinRange(t, c.asOf, time.Unix(0, 0), time.UnixMicro(maxMicros))
		for _, p := range c.positions {
			require.Positive(t, p.next)
		}
	})
}
