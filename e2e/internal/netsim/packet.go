package netsim

import (
	"encoding/binary"
	"net/netip"
)

const (
	// virtioHeaderSize is the size of the offload header that a TUN device puts before each IP packet.
	// The router forwards this header unchanged.
	virtioHeaderSize = 10
	minIPHeaderSize  = 20
	maxPacketSize    = virtioHeaderSize + 1<<16

	protocolTCP = 6
	protocolUDP = 17
)

// header holds the fields of a packet that the router needs.
type header struct {
	from, to netip.Addr
	service  Service
}

// parseHeader reads the addresses and ports of an IPv4 packet. For other packets it returns the zero header.
func parseHeader(packet []byte) header {
	if len(packet) < virtioHeaderSize+minIPHeaderSize || packet[virtioHeaderSize]>>4 != 4 {
		return header{}
	}

	ip := packet[virtioHeaderSize:]
	h := header{from: netip.AddrFrom4([4]byte(ip[12:])), to: netip.AddrFrom4([4]byte(ip[16:]))}
	payload := ip[min(int(ip[0]&0xf)*4, len(ip)):]

	// If an IP packet is fragmented, only its first fragment contains the TCP or UDP ports.
	firstFragment := binary.BigEndian.Uint16(ip[6:])&0x1fff == 0
	if (ip[9] == protocolTCP || ip[9] == protocolUDP) && firstFragment && len(payload) >= 4 {
		sourcePort := binary.BigEndian.Uint16(payload)
		destinationPort := binary.BigEndian.Uint16(payload[2:])
		h.service = serviceOf(destinationPort, sourcePort)
	}
	return h
}
