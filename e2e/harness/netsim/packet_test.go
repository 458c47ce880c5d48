package netsim

import (
	"encoding/binary"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// datagram is a packet as a device gives it.
func datagram(from, to netip.AddrPort, protocol byte, fragment uint16) []byte {
	ip := make([]byte, offloads+24, offloads+64)
	b := ip[offloads:]
	b[0] = 4<<4 | 5
	binary.BigEndian.PutUint16(b[6:], fragment)
	b[9] = protocol
	copy(b[12:], from.Addr().AsSlice())
	copy(b[16:], to.Addr().AsSlice())
	binary.BigEndian.PutUint16(b[20:], from.Port())
	binary.BigEndian.PutUint16(b[22:], to.Port())
	return append(ip, "payload"...)
}

func TestParse(t *testing.T) {
	t.Parallel()
	const free = 40000
	here, there := address(1, 2), address(3, 4)
	from := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(here, port) }
	to := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(there, port) }
	abroad := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 78, 0, 1}), 80)

	tests := map[string]struct {
		packet []byte
		want   Service
		fails  bool
	}{
		"asked of a server":               {packet: datagram(from(free), to(frontPort), protocolTCP, 0), want: API},
		"answered by a server":            {packet: datagram(from(databasePort), to(free), protocolTCP, 0), want: Database},
		"UDP":                             {packet: datagram(from(gossipPort), to(gossipPort), protocolUDP, 0), want: Gossip},
		"a node's call of another":        {packet: datagram(from(free), to(peerPort), protocolTCP, 0), want: Peer},
		"a port of nobody":                {packet: datagram(from(free), to(free), protocolTCP, 0), want: Other},
		"neither TCP nor UDP":             {packet: datagram(from(frontPort), to(frontPort), 1, 0), want: Other},
		"the rest of a fragmented packet": {packet: datagram(from(frontPort), to(frontPort), protocolUDP, 7), want: Other},
		"the first fragment":              {packet: datagram(from(free), to(gossipPort), protocolUDP, 1<<13), want: Gossip},
		"cut off before the ports":        {packet: datagram(from(free), to(frontPort), protocolTCP, 0)[:offloads+22], want: Other},
		"cut off in the header":           {packet: datagram(from(free), to(frontPort), protocolTCP, 0)[:offloads+19], fails: true},
		"empty":                           {fails: true},
		"to outside":                      {packet: datagram(from(free), abroad, protocolTCP, 0), fails: true},
		"from outside":                    {packet: datagram(abroad, to(free), protocolTCP, 0), fails: true},
		"IPv6":                            {packet: append(make([]byte, offloads), append([]byte{6 << 4}, make([]byte, 60)...)...), fails: true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, ok := parse(test.packet)
			require.Equal(t, test.fails, !ok)
			if ok {
				require.Equal(t, header{from: 1<<8 | 2, to: 3<<8 | 4, service: test.want}, h)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add(datagram(netip.AddrPortFrom(address(1, 1), 1), netip.AddrPortFrom(address(2, 1), frontPort), protocolTCP, 0))
	f.Fuzz(func(_ *testing.T, packet []byte) { parse(packet) })
}
