package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"likewise/deploy/local/wan"
)

// Config says what to run.
type Config struct {
	// Binary is the path of likewise. Required.
	Binary string
	// Regions are the names of the regions, each once. Required.
	Regions []string
	// NodesPerRegion is 2 by default.
	NodesPerRegion int
	// DatabaseURL is the database of all nodes. Start migrates it. Required.
	DatabaseURL string
	// DatabaseURLOf, if not nil, gives the address at which one node, by name,
	// reaches that database: through a proxy, for example.
	DatabaseURLOf func(node string) string
	// ReplicaURLOf, if not nil, gives the address of a region's own copy of the
	// database, from which its nodes read counts. Empty: it has none.
	ReplicaURLOf func(region string) string

	// BinaryOf, if not nil, gives the absolute path of the likewise that one node
	// runs, where that is another one than Binary. Empty: it is not.
	BinaryOf func(node string) string
	// ArgsOf and EnvOf, if not nil, give one node further arguments of "likewise
	// serve" and environment variables, behind those of Args and Env.
	ArgsOf, EnvOf func(node string) []string

	// HostOf, if not nil, says where one node runs: on a host of its own, at the
	// usual ports. Nothing is put between the regions then; whoever made the hosts
	// does that. Nil: on 127.0.0.1, all of them.
	HostOf func(node string) Host

	// APIPort is where the first node's front door listens on 127.0.0.1; those
	// of the others follow. Where a port is taken another one is drawn. 0: all are
	// drawn. A node's port for operators is 100 higher.
	APIPort int

	// RTT is the round trip between regions. Default: none anywhere.
	RTT wan.RTT

	// JWTSecret signs the users' tokens. Empty: the nodes run with
	// --dev-secret, so that "likewise token" mints them.
	JWTSecret string
	// DefaultLimits keeps the default limits of each client. Otherwise the nodes count
	// against very high limits, because simulated users are much faster than people.
	DefaultLimits bool
	// Args are further arguments of every "likewise serve".
	Args []string
	// Env are further environment variables of every node, as NAME=value. A
	// LIKEWISE_ variable of the caller's own environment reaches no node.
	Env []string

	// Dir keeps logs and certificates. Empty: a temporary folder, removed by
	// Close.
	Dir string

	// StartTimeout bounds the start of the nodes, all together or one alone.
	// Default 30 s.
	StartTimeout time.Duration
	// StopTimeout bounds how long a node may drain before it is killed.
	// Default 15 s, above the node's own limit.
	StopTimeout time.Duration

	// Progress, if not nil, is told in one line what happens.
	Progress func(string)

	// Counting is the counting mode, sync or async. Empty keeps the mode of the database.
	Counting string
}

// Host is where a node runs.
type Host struct {
	// Addr is its address, at which others reach it.
	Addr netip.Addr
	// Within starts the node's process there; see process.Spec.
	Within func(func() error) error
	// Dial connects to the node to ask whether it serves. Nil: an ordinary dialer's.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.NodesPerRegion = cmp.Or(c.NodesPerRegion, 2)
	if c.BinaryOf == nil {
		c.BinaryOf = func(string) string { return "" }
	}
	if c.ArgsOf == nil {
		c.ArgsOf = func(string) []string { return nil }
	}
	if c.EnvOf == nil {
		c.EnvOf = func(string) []string { return nil }
	}
	if c.DatabaseURLOf == nil {
		url := c.DatabaseURL
		c.DatabaseURLOf = func(string) string { return url }
	}
	if c.ReplicaURLOf == nil {
		c.ReplicaURLOf = func(string) string { return "" }
	}
	if c.RTT == nil {
		c.RTT = wan.Uniform(0)
	}
	c.StartTimeout = cmp.Or(c.StartTimeout, 30*time.Second)
	c.StopTimeout = cmp.Or(c.StopTimeout, 15*time.Second)
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	return c
}

// Validate reports everything that is wrong with c.
func (c Config) Validate() error {
	var errs []error
	if c.Binary == "" {
		errs = append(errs, errors.New("Binary is missing"))
	}
	if c.DatabaseURL == "" {
		errs = append(errs, errors.New("DatabaseURL is missing"))
	}
	if len(c.Regions) == 0 {
		errs = append(errs, errors.New("Regions is empty"))
	}
	seen := make(map[string]bool)
	for _, region := range c.Regions {
		if region == "" || seen[region] {
			errs = append(errs, fmt.Errorf("Regions: %q is empty or named twice", region))
		}
		seen[region] = true
	}
	if c.APIPort < 0 || c.APIPort > maxPort {
		errs = append(errs, fmt.Errorf("APIPort: %d is no port", c.APIPort))
	}
	if c.HostOf != nil && (c.APIPort != 0 || c.RTT != nil) {
		errs = append(errs, errors.New("HostOf says where nodes are: leave out APIPort and RTT"))
	}
	if c.NodesPerRegion < 0 || c.StartTimeout < 0 || c.StopTimeout < 0 {
		errs = append(errs, errors.New("NodesPerRegion, StartTimeout and StopTimeout cannot be negative"))
	}
	return errors.Join(errs...)
}
