package changes

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"

	"likewise/storage"
)

const (
	cursorFormat = 1
	// maxCursorLength limits an encoded cursor, in bytes. A cursor fits even if every slot's log offset is near
	// 2^42, and nearly 2^28 changes of every slot were committed during an export.
	maxCursorLength = 5000
	// maxMicros is the end of the year 9999, in microseconds. The API cannot return a later time.
	maxMicros = 253402300800e6 - 1
)

// cursor is a consumer's place in the logs of consecutive slots.
type cursor struct {
	origin    time.Time // identifies the database; a restart, failover or restore keeps the origin
	asOf      time.Time // the AsOf of the Page that returned this cursor
	snapshot  time.Time // the time of the snapshot that the page was read from
	first     storage.Slot
	positions []position // for the slots first, first+1 and so on
}

// position is a consumer's place in one slot's log.
type position struct {
	next     int64  // the offset of the first unread change
	exported int64  // the number of unread changes whose effects the consumer may have from an export
	attempt  uint32 // the first 4 bytes of the attempt_id at lastSeen, to detect a restore; 0 if unknown
}

// lastSeen returns the offset of the newest change that the consumer's data may include.
func (p *position) lastSeen() int64 { return p.next - 1 + p.exported }

// advance moves past one change, whose attempt_id starts with attempt.
func (p *position) advance(attempt uint32) {
	p.next++
	if p.exported > 0 {
		p.exported--
	} else {
		p.attempt = attempt
	}
}

// encode returns the cursor in URL-safe base64. A checksum at the end reveals accidental damage.
//
//nolint:gosec // slots are below 256, and times and offsets are not negative
func (c *cursor) encode() string {
	b := []byte{cursorFormat, byte(c.first), byte(len(c.positions) - 1)}
	for _, t := range []time.Time{c.origin, c.asOf, c.snapshot} {
		b = binary.AppendUvarint(b, uint64(t.UnixMicro()))
	}
	for _, p := range c.positions {
		b = binary.AppendUvarint(b, uint64(p.next))
		b = binary.AppendUvarint(b, uint64(p.exported))
		b = binary.BigEndian.AppendUint32(b, p.attempt)
	}

	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// decodeCursor reverses encode. The text comes from a client, which can also forge the checksum.
func decodeCursor(text string) (*cursor, error) {
	if len(text) > maxCursorLength {
		return nil, storage.ErrInvalidCursor
	}

	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 3 || int(b[1])+int(b[2]) >= storage.Slots {
		return nil, storage.ErrInvalidCursor
	}

	c := &cursor{first: storage.Slot(b[1]), positions: make([]position, int(b[2])+1)}
	b = b[3:]

	number := func(limit uint64) int64 {
		n, size := binary.Uvarint(b)
		b = b[max(size, 0):]
		return int64(min(n, limit)) //nolint:gosec // no limit exceeds MaxInt64
	}

	for _, t := range []*time.Time{&c.origin, &c.asOf, &c.snapshot} {
		*t = time.UnixMicro(number(maxMicros))
	}
	for i := range c.positions {
		next := number(math.MaxInt64 / 2) // the sum of both numbers must not overflow
		exported := number(math.MaxInt64 / 2)
		if next < 1 || len(b) < 4 {
			return nil, storage.ErrInvalidCursor
		}
		c.positions[i] = position{next, exported, binary.BigEndian.Uint32(b)}
		b = b[4:]
	}

	if c.encode() != text { // a wrong format or checksum, a number above its limit, or extra bytes
		return nil, storage.ErrInvalidCursor
	}
	return c, nil
}
