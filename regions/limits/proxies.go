package limits

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies lists the networks of the reverse proxies whose X-Forwarded-For header is trusted. An empty, non-nil list
// means that clients connect directly, so the connection's address is the client's address. A nil list means that the
// operator has configured nothing, so the node treats every client's address as unknown.
type Proxies []netip.Prefix

// ParseProxies parses networks such as 10.0.0.0/8 and single addresses. The single value "none" gives an empty, non-nil
// list: clients connect directly. An empty input gives nil: the addresses of clients are unknown.
func ParseProxies(values []string) (proxies Proxies, err error) {
	if slices.Equal(values, []string{"none"}) {
		return Proxies{}, nil
	}
	for _, value := range values {
		network, err := netip.ParsePrefix(value)
		if addr, notAddr := netip.ParseAddr(value); notAddr == nil {
			network, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("want networks such as 10.0.0.0/8, or none; have %q", value)
		}
		proxies = append(proxies, network)
	}
	return proxies, nil
}

// OrDirect returns p, or the empty list if p is nil. So Client returns the connection's address instead of "".
func (p Proxies) OrDirect() Proxies {
	if p == nil {
		return Proxies{}
	}
	return p
}

// Client returns the client's IP address masked to a network, such as "192.0.2.0/24", or "" if p is nil. bits4 and
// bits6 are the network's prefix lengths for IPv4 and IPv6.
//
// If remoteAddr is a trusted proxy, the client's address is the rightmost entry of X-Forwarded-For that is not a
// trusted proxy. Entries further left are ignored, because the client can forge them.
func (p Proxies) Client(remoteAddr string, header http.Header, bits4, bits6 int) string {
	if p == nil {
		return ""
	}
	addr := parseAddr(remoteAddr)
	for _, hop := range slices.Backward(strings.Split(strings.Join(header.Values("X-Forwarded-For"), ","), ",")) {
		sender := parseAddr(strings.TrimSpace(hop))
		if !sender.IsValid() || !slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(addr) }) {
			break
		}
		addr = sender
	}
	if addr.Is4() {
		return netip.PrefixFrom(addr, bits4).Masked().String()
	}
	return netip.PrefixFrom(addr, bits6).Masked().String()
}

// parseAddr reads an address with or without a port.
func parseAddr(text string) netip.Addr {
	addr, _ := netip.ParseAddr(text)
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		addr = withPort.Addr()
	}
	return addr.Unmap().WithZone("")
}
