package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"likewise/deploy/local/certs"
)

// plan draws addresses and writes certificates: one set of nodes that know
// each other.
func (c *Cluster) plan(ctx context.Context) ([]*Node, error) {
	authority, err := certs.NewAuthority()
	if err != nil {
		return nil, err
	}
	drawn := make(ports)
	var nodes []*Node
	for _, region := range c.config.Regions {
		for i := range c.config.NodesPerRegion {
			n := c.newNode(fmt.Sprintf("%s-%d", region, i+1), region)
			if c.config.HostOf != nil {
				n.settle(c.config.HostOf(n.name))
			} else if err := c.drawAddrs(ctx, n, drawn, len(nodes)); err != nil {
				return nil, err
			}
			nodes = append(nodes, n)
		}
	}
	return nodes, c.introduce(nodes, authority)
}

func (c *Cluster) newNode(name, region string) *Node {
	return &Node{
		name:    name,
		region:  region,
		binary:  cmp.Or(c.config.BinaryOf(name), c.config.Binary),
		logFile: filepath.Join(c.dir, name+".log"),
		startIn: c.config.StartTimeout,
		stopIn:  c.config.StopTimeout,
		health:  newHealthClient(nil),
	}
}

// The ports of a node that has a host of its own: the usual ones.
const (
	hostAPIPort    = 8080
	hostOpsPort    = 8180
	hostPeerPort   = 7947
	hostGossipPort = 7946
)

// settle gives the node a host of its own.
func (n *Node) settle(host Host) {
	n.within = host.Within
	n.health = newHealthClient(host.Dial)
	n.front = netip.AddrPortFrom(host.Addr, hostAPIPort).String()
	n.ops = netip.AddrPortFrom(host.Addr, hostOpsPort).String()
	n.peer = netip.AddrPortFrom(host.Addr, hostPeerPort).String()
	n.gossip = netip.AddrPortFrom(host.Addr, hostGossipPort).String()
}

// drawAddrs gives the i-th node its addresses on this host.
func (c *Cluster) drawAddrs(ctx context.Context, n *Node, drawn ports, i int) (err error) {
	if n.front, err = c.offsetAddr(ctx, drawn, i); err != nil {
		return err
	}
	if n.ops, err = c.offsetAddr(ctx, drawn, i+hostOpsPort-hostAPIPort); err != nil {
		return err
	}
	if n.peer, err = drawn.draw(ctx); err != nil {
		return err
	}
	n.gossip, err = drawn.draw(ctx)
	return err
}

// offsetAddr returns the address i ports above APIPort, or another free address.
func (c *Cluster) offsetAddr(ctx context.Context, drawn ports, i int) (string, error) {
	if c.config.APIPort == 0 {
		return drawn.draw(ctx)
	}
	return drawn.claim(ctx, c.config.APIPort+i)
}

// introduce gives every node its arguments, and its place on the network.
func (c *Cluster) introduce(nodes []*Node, authority *certs.Authority) (err error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	c.gossipKey = base64.StdEncoding.EncodeToString(key)
	for _, n := range nodes {
		if len(nodes) > 1 {
			if n.files, err = authority.Write(filepath.Join(c.dir, "certs"), n.name); err != nil {
				return err
			}
			c.network.Place(n.peer, n.region)
		}
		c.equip(n, nodes)
	}
	return nil
}

// equip gives a node its arguments and its environment. The others are those
// that it joins; it may be among them.
func (c *Cluster) equip(n *Node, others []*Node) {
	n.args = []string{"serve", "--region", n.region, "--name", n.name, "--listen", n.front, "--ops-listen", n.ops}
	n.env = c.environment(c.config.DatabaseURLOf(n.name))
	if url := c.config.ReplicaURLOf(n.region); url != "" {
		n.env = append(n.env, "LIKEWISE_REPLICA_URL="+url)
	}
	if len(others) > 1 {
		n.args = append(n.args, c.peerArgs(n, others)...)
		n.env = append(n.env, "LIKEWISE_GOSSIP_KEY="+c.gossipKey)
	}
	if c.config.JWTSecret == "" {
		n.args = append(n.args, "--dev-secret")
		if c.config.HostOf != nil { // the hosts have addresses other than loopback
			n.env = append(n.env, "LIKEWISE_DEV_SECRET_PUBLIC=true")
		}
	}
	n.args = slices.Concat(n.args, c.config.Args, c.config.ArgsOf(n.name))
	n.env = append(n.env, c.config.EnvOf(n.name)...)
}

func (c *Cluster) peerArgs(n *Node, others []*Node) []string {
	var seeds []string
	for _, other := range others {
		if other.gossip != n.gossip {
			seeds = append(seeds, other.gossip)
		}
	}
	args := []string{
		"--join", strings.Join(seeds, ","),
		"--gossip-listen", n.gossip, "--gossip-advertise", n.gossip,
		"--peer-listen", n.peer, "--peer-advertise", n.peer,
		"--peer-ca", n.files.CA, "--peer-cert", n.files.Cert, "--peer-key", n.files.Key,
	}
	if c.config.HostOf == nil {
		args = append(args, "--peer-proxy", c.proxies[n.region])
	}
	return args
}

// environment is the caller's without LIKEWISE_ variables, which are meant for
// the caller, and with the secrets, which the command line would show.
func (c *Cluster) environment(databaseURL string) []string {
	var env []string
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "LIKEWISE_") {
			env = append(env, v)
		}
	}
	env = append(env, "LIKEWISE_DATABASE_URL="+databaseURL)
	if c.config.JWTSecret != "" {
		env = append(env, "LIKEWISE_JWT_SECRET="+c.config.JWTSecret)
	}
	if !c.config.DefaultLimits {
		for _, limit := range []string{"REACTIONS", "VIDEOS", "KEYS", "CALLS", "CACHE_MISSES", "WAITING_WRITES"} {
			env = append(env, "LIKEWISE_LIMIT_"+limit+"=100000000")
		}
	}
	return append(env, c.config.Env...)
}
