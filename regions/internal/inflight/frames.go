package inflight

import (
	"encoding/binary"
	"strings"

	"golang.org/x/net/http2/hpack"
)

// The wire format of HTTP/2 (RFC 9113).
const (
	preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

	dataFrame         = 0
	headersFrame      = 1
	goAway            = 7
	continuationFrame = 9

	paddedFlag   = 0x08 // the payload begins with the length of the padding at its end
	priorityFlag = 0x20 // five bytes precede the header fields

	headerTableBytes = 4096
)

// frameScanner follows the HTTP/2 frames of one direction, and counts the header fields of each request.
// net/http has no limit on the number of fields, and spends hundreds of bytes on a field of one compressed byte.
type frameScanner struct {
	onFrame func(kind byte, size int) // runs before the payload of each frame
	decoder *hpack.Decoder            // nil if the scanner counts no fields
	fields  int                       // of the current request

	lastStream uint32 // the highest stream id so far

	// These fields describe the current frame.
	header   [9]byte
	filled   int // bytes of header that have arrived
	size     int // of the payload
	offset   int // bytes of the payload that have arrived
	from, to int // the range of the payload that holds header fields
}

// countFields makes the scanner decode headers. Call it before the first scan.
func (s *frameScanner) countFields() {
	s.decoder = hpack.NewDecoder(headerTableBytes, func(field hpack.HeaderField) {
		s.fields++
		if field.Name == "trailer" { // net/http stores each announced trailer like a field
			s.fields += strings.Count(field.Value, ",")
		}
	})
}

// scan takes the next bytes after the preface. It returns false for an undecodable header, or for more than maxFields.
func (s *frameScanner) scan(input []byte) bool {
	for len(input) > 0 {
		if s.offset == s.size {
			copied := copy(s.header[s.filled:], input)
			input = input[copied:]
			s.filled += copied
			if s.filled == len(s.header) {
				s.startFrame()
			}
			continue
		}

		if s.offset == 0 && s.header[3] == headersFrame && s.header[4]&paddedFlag != 0 {
			s.from++
			s.to -= int(input[0])
			if s.from > s.to {
				return false // net/http would skip this header's continuations, and the two HPACK tables would differ
			}
		}

		n := min(len(input), s.size-s.offset)
		from := max(s.from-s.offset, 0)
		to := min(s.to-s.offset, n)
		if from < to {
			_, err := s.decoder.Write(input[from:to])
			if err != nil || s.fields > maxFields {
				return false
			}
		}

		s.offset += n
		input = input[n:]
	}
	return true
}

func (s *frameScanner) startFrame() {
	kind := s.header[3]
	s.size = int(binary.BigEndian.Uint32(s.header[:]) >> 8)
	s.lastStream = max(s.lastStream, binary.BigEndian.Uint32(s.header[5:]))
	s.filled = 0
	s.offset = 0
	s.from = 0
	s.to = 0

	switch {
	case s.decoder == nil:
	case kind == headersFrame:
		_ = s.decoder.Close() // ends the previous header; net/http closes the connection if that header was truncated
		s.fields = 0
		s.to = s.size
		if s.header[4]&priorityFlag != 0 {
			s.from = 5
		}
	case kind == continuationFrame:
		s.to = s.size
	}

	s.onFrame(kind, s.size)
}

// goAwayFrame announces the end of a connection, without an error. The server has started no stream after lastStream.
func goAwayFrame(lastStream uint32) []byte {
	header := []byte{0, 0, 8, goAway, 0, 0, 0, 0, 0}
	return append(binary.BigEndian.AppendUint32(header, lastStream), 0, 0, 0, 0)
}
