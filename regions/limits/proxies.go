package limits

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies lists the networks whose X-Forwarded-For is trusted. If it is empty, clients
// connect directly. If it is nil, no client's address is known.
type Proxies []netip.Prefix

// ParseProxies parses networks such as 10.0.0.0/8 and single addresses. The single value "none"
// gives an empty list, and no value gives nil.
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

// Client returns the network of a request's client, with the given prefix lengths, or "" if
// p is nil. It reads X-Forwarded-For from the right, because a client can forge the left part.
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
