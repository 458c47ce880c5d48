package pgproxy

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
)

const (
	// headerSize is the size of a message's header: one byte for the type and four bytes for the length.
	headerSize = 5
	// maxFrameSize is PostgreSQL's limit for the size of a message.
	maxFrameSize = 1 << 30
)

// Type bytes of client messages.
const (
	msgParse    = 'P'
	msgBind     = 'B'
	msgDescribe = 'D'
	msgExecute  = 'E'
	msgClose    = 'C'
	msgQuery    = 'Q'
)

// Type bytes of server messages.
const (
	msgCommandComplete = 'C'
	msgBackendKeyData  = 'K'
	msgErrorResponse   = 'E'
	msgReadyForQuery   = 'Z'
)

// frame is one encoded protocol message, including its header.
type frame []byte

func (f frame) kind() byte   { return f[0] }
func (f frame) body() []byte { return f[headerSize:] }

// readFrame reads one message into a new buffer.
func readFrame(r *bufio.Reader) (frame, error) {
	header, err := r.Peek(headerSize)
	if err != nil {
		return nil, err
	}

	length := binary.BigEndian.Uint32(header[1:])
	if length < headerSize-1 || length > maxFrameSize {
		return nil, fmt.Errorf("message %q has the invalid length %d", header[0], length)
	}

	f := make(frame, length+1)
	_, err = io.ReadFull(r, f)
	return f, err
}

// readFlush reads one batch of client messages, up to and including the message that ends the batch, such as Sync or
// Query. On an error, readFlush also returns the complete messages that it has read.
func readFlush(r *bufio.Reader) ([]frame, error) {
	var flush []frame
	for {
		f, err := readFrame(r)
		if err != nil {
			return flush, err
		}
		flush = append(flush, f)

		switch f.kind() {
		case msgParse, msgBind, msgDescribe, msgExecute, msgClose:
		default:
			return flush, nil
		}
	}
}
