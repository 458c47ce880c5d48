package cluster

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"

	"likewise/deploy/local/wan"
)

// Config describes a cluster. Binary, Regions and DatabaseURL are required.
type Config struct {
	// Binary is the path of the likewise binary.
	Binary string
	// Regions are the names of the regions.
	Regions []string
	// NodesPerRegion is 2 by default.
	NodesPerRegion int
	// DatabaseURL is the database of all nodes. Start migrates the database.
	DatabaseURL string
	// Counting is the counting mode that Start sets in the database, "sync" or "async". If Counting is empty, Start
	// does not change the database's counting mode.
	Counting string

	// DatabaseURLOf, if set, returns the database URL that a node uses instead of DatabaseURL, such as the URL of a
	// proxy.
	DatabaseURLOf func(node string) string
	// FollowerURLOf returns the --follower-url of a region's nodes, or "" for no follower.
	FollowerURLOf func(region string) string
	// BinaryOf returns the absolute path of a node's binary, or "" to use Binary.
	BinaryOf func(node string) string
	// EnvOf returns a node's extra environment variables. They override Env.
	EnvOf func(node string) []string
	// HostOf, if set, gives each node its own [Host], such as a network namespace that the caller has created. Each
	// node then listens on Likewise's default ports. APIPort and RTT have no effect with HostOf.
	HostOf func(node string) Host

	// APIPort, if set, is the first node's API port on 127.0.0.1. The next nodes use APIPort+1, APIPort+2 and so on.
	// Each node serves metrics and the admin API on its API port plus 100. If a port is in use, the node gets a free
	// port instead. By default, all nodes use free ports on the address that [loopback.Host] returns.
	APIPort int
	// RTT returns the round-trip time between two regions. By default there is no delay.
	RTT wan.RTT

	// JWTSecret is the key that signs the users' tokens. By default the nodes run with --dev-secret.
	JWTSecret string
	// DefaultLimits keeps the nodes' default rate limits. Otherwise Start sets very high limits,
	// because simulated users are much faster than real users.
	DefaultLimits bool
	// Args are extra arguments of "likewise serve" for every node.
	Args []string
	// Env are extra environment variables for every node, as NAME=value.
	// The nodes do not inherit the caller's LIKEWISE_ variables.
	Env []string

	// Dir is the folder for logs and certificates. The default is a temporary folder, which Close removes.
	Dir string
	// StartTimeout limits the migration, and the start of each node. The default is a minute.
	StartTimeout time.Duration
	// StopTimeout is how long the cluster waits for a node to shut down gracefully before killing it. The default of 15
	// s is longer than the node's own drain timeout.
	StopTimeout time.Duration
	// Progress, if set, receives one line before each step of Start.
	Progress func(string)
}

// Host is the network location of one node.
type Host struct {
	// Addr is the IP address that the node listens on.
	Addr netip.Addr
	// Within makes the node's process run in this host's Linux network namespace; see [process.Spec].
	Within func(func() error) error
	// Dial connects to the node for health checks. The default is an ordinary dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.NodesPerRegion = cmp.Or(c.NodesPerRegion, 2)
	c.StartTimeout = cmp.Or(c.StartTimeout, time.Minute)
	c.StopTimeout = cmp.Or(c.StopTimeout, 15*time.Second)
	if c.RTT == nil {
		c.RTT = wan.Uniform(0)
	}
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	return c
}

// callOptional returns f(name), or the zero value if f is nil.
func callOptional[T any](f func(string) T, name string) (result T) {
	if f != nil {
		result = f(name)
	}
	return result
}
