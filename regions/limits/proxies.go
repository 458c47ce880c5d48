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

// Client returns the [Network] of a request's client, such as "192.0.2.1/32", or "" if p is nil.
//
// If remoteAddr is a trusted proxy, the client's address is the rightmost entry of X-Forwarded-For that is not a
// trusted proxy. Entries further left are ignored, because the client can forge them.
func (p Proxies) Client(remoteAddr string, header http.Header) string {
	if p == nil {
		return ""
	}

	hops := strings.Split(strings.Join(header.Values("X-Forwarded-For"), ","), ",")
	addr := parseAddr(remoteAddr)
	for _, hop := range slices.Backward(hops) {
		sender := parseAddr(strings.TrimSpace(hop))
		if !sender.IsValid() || !slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(addr) }) {
			break
		}
		addr = sender
	}

	return Network(addr).String()
}

// Network returns the network that every limit treats as one client: an IPv4 address, or the /48 of an IPv6 address.
// A provider gives one customer up to a /48, so a longer prefix would let that customer act as many clients.
func Network(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap()
	if addr.Is4() {
		return netip.PrefixFrom(addr, 32)
	}
	return netip.PrefixFrom(addr, 48).Masked()
}

// parseAddr reads an address with or without a port.
func parseAddr(text string) netip.Addr {
	addr, _ := netip.ParseAddr(text)
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		addr = withPort.Addr()
	}
	return addr.Unmap().WithZone("")
}
