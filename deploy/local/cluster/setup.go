package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"likewise/deploy/local/certs"
	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
)

// The default ports of a node.
const (
	defaultAPIPort    = 8080
	defaultOpsPort    = 8180
	defaultPeerPort   = 7947
	defaultGossipPort = 7946
)

// createNodes gives each node its addresses, certificate, arguments and environment. It starts no node.
func (c *Cluster) createNodes(ctx context.Context) error {
	for _, region := range c.config.Regions {
		for i := range c.config.NodesPerRegion {
			n, err := c.newNode(ctx, fmt.Sprintf("%s-%d", region, i+1), region)
			if err != nil {
				return err
			}
			c.nodes = append(c.nodes, n)
		}
	}

	authority, err := certs.NewAuthority()
	if err != nil {
		return err
	}
	gossipKey := make([]byte, 32)
	_, _ = rand.Read(gossipKey) // never fails

	for _, n := range c.nodes {
		if len(c.nodes) > 1 {
			files, err := authority.Write(filepath.Join(c.dir, "certs"), n.name)
			if err != nil {
				return err
			}
			c.network.Place(n.peerAddr, n.region)
			n.spec.Args = append(n.spec.Args, c.peerArgs(n, files)...)
			n.spec.Env = append(n.spec.Env, "LIKEWISE_GOSSIP_KEY="+base64.StdEncoding.EncodeToString(gossipKey))
		}

		// Config.Args and Config.EnvOf come last, so that they override the arguments and variables that were set
		// above.
		n.spec.Args = append(n.spec.Args, c.config.Args...)
		n.spec.Env = append(n.spec.Env, callOptional(c.config.EnvOf, n.name)...)
	}
	return nil
}

// newNode returns a node that is configured to run alone. [Cluster.createNodes] later adds the command-line arguments
// that connect the node to the other nodes.
func (c *Cluster) newNode(ctx context.Context, name, region string) (*Node, error) {
	host := callOptional(c.config.HostOf, name)
	n := &Node{
		name:         name,
		region:       region,
		logFile:      filepath.Join(c.dir, name+".log"),
		startTimeout: c.config.StartTimeout,
		stopTimeout:  c.config.StopTimeout,
		healthClient: &http.Client{Timeout: time.Second, Transport: &http.Transport{DialContext: host.Dial, DisableKeepAlives: true}},
	}
	if err := c.assignAddrs(ctx, n, host); err != nil {
		return nil, err
	}

	n.spec = process.Spec{
		Path:   cmp.Or(callOptional(c.config.BinaryOf, name), c.config.Binary),
		Args:   []string{"serve", "--region", region, "--name", name, "--listen", n.apiAddr, "--ops-listen", n.opsAddr},
		Env:    c.environment(cmp.Or(callOptional(c.config.DatabaseURLOf, name), c.config.DatabaseURL)),
		Within: host.Within,
	}
	if url := callOptional(c.config.FollowerURLOf, region); url != "" {
		n.spec.Env = append(n.spec.Env, "LIKEWISE_FOLLOWER_URL="+url)
	}
	if c.config.JWTSecret == "" {
		n.spec.Args = append(n.spec.Args, "--dev-secret")
		if c.config.HostOf != nil { // without this variable, --dev-secret requires a loopback address
			n.spec.Env = append(n.spec.Env, "LIKEWISE_DEV_SECRET_PUBLIC=true")
		}
	}

	return n, nil
}

// assignAddrs chooses the four listen addresses of the cluster's next node.
func (c *Cluster) assignAddrs(ctx context.Context, n *Node, host Host) error {
	if c.config.HostOf != nil {
		addr := func(port int) string { return net.JoinHostPort(host.Addr.String(), strconv.Itoa(port)) }
		n.apiAddr = addr(defaultAPIPort)
		n.opsAddr = addr(defaultOpsPort)
		n.peerAddr = addr(defaultPeerPort)
		n.gossipAddr = addr(defaultGossipPort)
		return nil
	}

	var errs [4]error
	n.apiAddr, errs[0] = c.clientAddr(ctx, len(c.nodes))
	n.opsAddr, errs[1] = c.clientAddr(ctx, len(c.nodes)+defaultOpsPort-defaultAPIPort)
	n.peerAddr, errs[2] = loopback.FreeAddr(ctx, loopback.Host())
	n.gossipAddr, errs[3] = loopback.FreeAddr(ctx, loopback.Host())
	return errors.Join(errs[:]...)
}

// clientAddr returns a free address for a node's public API or admin API. It uses the port Config.APIPort+offset if
// Config.APIPort is set and that port is free.
func (c *Cluster) clientAddr(ctx context.Context, offset int) (string, error) {
	if c.config.APIPort == 0 {
		return loopback.FreeAddr(ctx, loopback.Host())
	}
	if port := c.config.APIPort + offset; loopback.CheckFree(ctx, loopback.Shared, port) == nil {
		return net.JoinHostPort(loopback.Shared, strconv.Itoa(port)), nil
	}
	return loopback.FreeAddr(ctx, loopback.Shared)
}

// peerArgs returns the arguments that connect n to the other nodes.
func (c *Cluster) peerArgs(n *Node, files certs.Files) []string {
	var seeds []string
	for _, other := range c.nodes {
		if other != n {
			seeds = append(seeds, other.gossipAddr)
		}
	}

	args := []string{
		"--join", strings.Join(seeds, ","),
		"--gossip-listen", n.gossipAddr, "--gossip-advertise", n.gossipAddr,
		"--peer-listen", n.peerAddr, "--peer-advertise", n.peerAddr,
		"--peer-ca", files.CA, "--peer-cert", files.Cert, "--peer-key", files.Key,
	}
	if proxy, ok := c.proxyURLs[n.region]; ok {
		args = append(args, "--peer-proxy", proxy)
	}
	return args
}

// environment returns the environment of a node or of the migration.
// Secrets go here and not into arguments, because other users can read a command line.
func (c *Cluster) environment(databaseURL string) []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LIKEWISE_") })
	env = append(env, "LIKEWISE_DATABASE_URL="+databaseURL)
	if c.config.JWTSecret != "" {
		env = append(env, "LIKEWISE_JWT_SECRET="+c.config.JWTSecret)
	}

	if !c.config.DefaultLimits {
		for _, limit := range []string{"REACTIONS", "CALLS", "CACHE_MISSES", "WAITING_WRITES"} {
			env = append(env, "LIKEWISE_LIMIT_"+limit+"=100000000")
		}
		env = append(env, "LIKEWISE_LIMIT_BYTES=1000000000000", "LIKEWISE_LIMIT_NETWORK_BYTES=1000000000000")
	}
	return append(env, c.config.Env...)
}
