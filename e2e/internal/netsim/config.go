package netsim

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"
)

// Harness is the name of the host that represents the test process. Every network has this host.
// It is in no region, so its packets have no latency, and a fault affects them only if its [Link] names this host.
const Harness = "harness"

// Config describes a network.
type Config struct {
	// Hosts lists all hosts except [Harness].
	Hosts []HostConfig
	// RTT is the round-trip time between any two regions. Packets within a region have no latency.
	RTT time.Duration
	// Seed seeds the random choices of packet loss, duplication and jitter.
	Seed uint64
}

// HostConfig describes one host.
type HostConfig struct {
	// Name must differ from the names of all other hosts and of all regions.
	Name   string
	Region string
	// InHarness lets the test process itself send packets as this host. The host then has no network namespace of its
	// own. Latency and faults do not affect packets between two hosts that both set InHarness.
	InHarness bool
	// ProxyFor names the host that this host is a proxy for, if any. The proxy gets the region of the named host, and
	// faults on the named host also affect the proxy. List the named host before the proxy in [Config.Hosts].
	ProxyFor string
}

type host struct {
	HostConfig
	addr netip.Addr
	port *port
}

// prefixBits is the prefix length of the network, 10.77.0.0/16.
const prefixBits = 16

// assignAddresses returns the host [Harness] and the configured hosts. A host's address is
// 10.77.R.N, where R numbers the regions and N numbers the hosts in a region.
func assignAddresses(configs []HostConfig) ([]*host, error) {
	var (
		hosts   []*host
		regions []string
		byName  = map[string]*host{}
		count   = map[string]int{} // hosts per region
	)

	for _, c := range slices.Concat([]HostConfig{{Name: Harness, InHarness: true}}, configs) {
		if c.ProxyFor != "" {
			target := byName[c.ProxyFor]
			if target == nil {
				return nil, fmt.Errorf("host %q is a proxy for %q, which must be listed before it", c.Name, c.ProxyFor)
			}
			c.Region = target.Region
		}

		if !slices.Contains(regions, c.Region) {
			regions = append(regions, c.Region)
		}
		count[c.Region]++
		region := slices.Index(regions, c.Region)
		number := count[c.Region]

		switch {
		case byName[c.Name] != nil || count[c.Name] > 0 || byName[c.Region] != nil:
			return nil, fmt.Errorf("host %q in region %q: names of hosts and regions must be unique", c.Name, c.Region)
		case max(region, number) >= math.MaxUint8:
			return nil, fmt.Errorf("no address is left for host %q", c.Name)
		}

		addr := netip.AddrFrom4([4]byte{10, 77, byte(region), byte(number)}) //nolint:gosec // both numbers fit into a byte
		h := &host{HostConfig: c, addr: addr}
		hosts = append(hosts, h)
		byName[c.Name] = h
	}
	return hosts, nil
}
