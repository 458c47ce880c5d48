package netsim

import "encoding/binary"

// offloads is the length of what stands before each packet: what the sender's
// kernel leaves to the device, for the receiver's kernel to see. It passes
// unread.
const offloads = 10

// maxPacket is the greatest packet there is, with what stands before it.
const maxPacket = offloads + 1<<16

const (
	protocolTCP = 6
	protocolUDP = 17
)

// header is what the router reads of a packet.
type header struct {
	// from and to are the last two bytes of the addresses.
	from, to uint16
	service  Service
}

// parse reads the header of a packet, and says whether it is one between
// addresses of the network. Of a fragment only the first has ports; the
// others are taken for Other, and are no use to the receiver without it.
func parse(packet []byte) (header, bool) {
	const least = 20
	if len(packet) < offloads+least {
		return header{}, false
	}
	ip := packet[offloads:]
	if ip[0]>>4 != 4 || !inside(ip[12:]) || !inside(ip[16:]) {
		return header{}, false
	}
	h := header{from: binary.BigEndian.Uint16(ip[14:]), to: binary.BigEndian.Uint16(ip[18:]), service: Other}
	size := int(ip[0]&0xf) * 4
	fragment := binary.BigEndian.Uint16(ip[6:])&0x1fff != 0
	if ported := ip[9] == protocolTCP || ip[9] == protocolUDP; ported && !fragment && len(ip) >= size+4 {
		h.service = serviceBetween(binary.BigEndian.Uint16(ip[size:]), binary.BigEndian.Uint16(ip[size+2:]))
	}
	return h, true
}

func inside(addr []byte) bool { return addr[0] == 10 && addr[1] == 77 }

// serviceBetween goes by the port of whichever side is the server.
func serviceBetween(from, to uint16) Service {
	if s := serviceAt(to); s != Other {
		return s
	}
	return serviceAt(from)
}
