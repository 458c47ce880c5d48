package testkit

import (
	"encoding/binary"
)

// GRPCFrame encodes data as one gRPC message: the flags byte, the length in four bytes, and then the data.
func GRPCFrame(flags byte, data string) string {
	return string(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(data)))) + data //nolint:gosec // test messages are small
}
