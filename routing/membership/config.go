package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/creasty/defaults"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/routing"
)

// GossipConfig configures a [Gossip].
type GossipConfig struct {
	// Self is this node, with its initial state. Name, Region and Incarnation are required.
	Self routing.Node `kong:"-"`

	// BindAddr is the IP:port for gossip over TCP and UDP. An empty IP binds all interfaces.
	// Port 0 picks a free port, which [Gossip.Addr] returns. Required.
	BindAddr string `name:"gossip-listen" placeholder:"ADDR" group:"Cluster:" help:"Gossip at this IP:port, by TCP and UDP. Default with --join: 0.0.0.0:7946."`

	// AdvertiseAddr is the IP or IP:port at which other nodes reach BindAddr.
	// Default: the bound address, or the machine's private address if all interfaces are bound.
	AdvertiseAddr string `name:"gossip-advertise" placeholder:"ADDR" group:"Cluster:" help:"Tell other nodes to send gossip to this IP or IP:port. Default: the bound address."`

	// Seeds are the host:port gossip addresses of other nodes. The node keeps trying to join every seed
	// that is not a live member, and skips its own address. Without seeds, the node waits to be joined.
	Seeds []string `name:"join" placeholder:"ADDR" help:"Form a cluster with the nodes at these gossip addresses."`

	// Key encrypts and authenticates gossip: 16, 24 or 32 secret bytes, the same on every node. Required.
	Key []byte `kong:"-"`

	// SecondKey is an optional extra key that the node uses only to decrypt gossip. It lets nodes with an old and a
	// new Key understand each other while the operator replaces Key in rolling restarts.
	SecondKey []byte `kong:"-"`

	// Topology reads the topology from the database. The node calls it about every 2 s, and when another node
	// reports a higher epoch or another primary. The read must be strongly consistent, because the node uses every
	// result, even a result with a lower epoch than before. Required.
	Topology func(context.Context) (routing.Topology, error) `kong:"-"`

	// Initial is the topology that the node starts with. Required.
	Initial routing.Topology `kong:"-"`

	// RejoinEvery is how often the node retries joining a seed that is not a live member of the cluster. It
	// determines how soon nodes reconnect after a partition.
	RejoinEvery time.Duration `name:"gossip-rejoin" default:"5s" placeholder:"DURATION" group:"Cluster:" help:"Try to join missing nodes at this interval."`

	// Log receives the log entries of this package and of memberlist. Default: no logging.
	Log *zap.Logger `kong:"-"`

	// Registerer registers the likewise_routing_* metrics. Default: no registration.
	Registerer prometheus.Registerer `kong:"-"`
}

func (c GossipConfig) withDefaults() GossipConfig {
	defaults.MustSet(&c)
	c.Log = cmp.Or(c.Log, zap.NewNop())
	return c
}

// Validate returns an error that reports every invalid setting. Each line begins with the setting's flag, or else
// with its field.
func (c GossipConfig) Validate() error {
	var errs []error
	if err := c.Self.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("Self: %w", err))
	}
	const checksum = math.MaxUint32
	longest := entry{
		Region: c.Self.Region, PeerAddr: c.Self.PeerAddr, Version: c.Self.Version,
		TopologyEpoch: math.MaxInt64, TopologyHash: math.MaxUint64,
		Primary: checksum, Earlier: primaries{checksum, checksum, checksum, checksum}, Stale: true,
	}
	if excess := len(longest.encode()) - maxMetadataSize; excess > 0 {
		errs = append(errs, fmt.Errorf("--peer-advertise: the address is %d bytes too long for gossip", excess))
	}
	if _, err := parseBindAddr(c.BindAddr); err != nil {
		errs = append(errs, fmt.Errorf("--gossip-listen: want IP:port, such as 0.0.0.0:7946, have %q", c.BindAddr))
	}
	if _, err := parseAdvertiseAddr(c.AdvertiseAddr); err != nil {
		errs = append(errs, fmt.Errorf("--gossip-advertise: want IP or IP:port, have %q", c.AdvertiseAddr))
	}
	for _, seed := range c.Seeds {
		if _, _, err := parseSeed(seed); err != nil {
			errs = append(errs, fmt.Errorf("--join: %w", err))
		}
	}
	if !isAESKey(c.Key) {
		errs = append(errs, fmt.Errorf("--gossip-key: want 16, 24 or 32 bytes, the same on every node, have %d", len(c.Key)))
	}
	if len(c.SecondKey) > 0 && !isAESKey(c.SecondKey) {
		errs = append(errs, fmt.Errorf("--gossip-second-key: want 16, 24 or 32 bytes, have %d", len(c.SecondKey)))
	}
	return errors.Join(append(errs, validateTopologySource(c.Topology, c.Initial))...)
}

func validateTopologySource(read func(context.Context) (routing.Topology, error), initial routing.Topology) error {
	var errs []error
	if read == nil {
		errs = append(errs, errors.New("Topology: is required"))
	}
	if initial.Epoch < 1 {
		errs = append(errs, errors.New("Initial: is required; migrate the database first, then read its topology"))
	}
	return errors.Join(errs...)
}

// parseBindAddr parses IP:port. An empty IP means all interfaces.
func parseBindAddr(s string) (netip.AddrPort, error) {
	if strings.HasPrefix(s, ":") {
		s = "0.0.0.0" + s
	}
	return netip.ParseAddrPort(s)
}

// parseAdvertiseAddr parses an IP or IP:port. A missing port gives port 0, and an empty string gives the zero address.
func parseAdvertiseAddr(s string) (netip.AddrPort, error) {
	if s == "" {
		return netip.AddrPort{}, nil
	}
	if ip, err := netip.ParseAddr(s); err == nil {
		return netip.AddrPortFrom(ip, 0), nil
	}
	return netip.ParseAddrPort(s)
}

func parseSeed(seed string) (string, uint16, error) {
	host, number, splitErr := net.SplitHostPort(seed)
	port, portErr := strconv.ParseUint(number, 10, 16)
	if splitErr != nil || portErr != nil || port == 0 || host == "" {
		return "", 0, fmt.Errorf("want host:port of each node, such as eu-2:7946, have %q", seed)
	}
	return host, uint16(port), nil
}

func isAESKey(key []byte) bool { return len(key) == 16 || len(key) == 24 || len(key) == 32 }
