package server

import (
	"context"
	"encoding/base64"
	"net/url"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing"
)

// checkClusterFlags requires the flags that a node in a cluster needs, and refuses them on a single node.
func (c *Serve) checkClusterFlags() error {
	required := []textFlag{{"gossip-key", c.GossipKey}, {"peer-ca", c.PeerCA}, {"peer-cert", c.PeerCert}, {"peer-key", c.PeerKey}}

	if c.single() {
		optional := []textFlag{
			{"gossip-second-key", c.GossipSecondKey},
			{"gossip-advertise", c.Gossip.AdvertiseAddr},
			{"peer-listen", c.Peers.Listen},
			{"peer-advertise", c.PeerAdvertise},
		}
		for _, flag := range append(required, optional...) {
			if flag.value != "" {
				return cli.FlagErrorf(flag.name, "applies only in a cluster: add --join or --gossip-listen, or remove the flag")
			}
		}

		return nil
	}

	for _, flag := range append([]textFlag{{"region", c.Region}}, required...) {
		if flag.value == "" {
			return cli.FlagErrorf(flag.name, "is required with --join or --gossip-listen")
		}
	}

	return c.checkPeerAddresses()
}

func (c *Serve) checkPeerAddresses() error {
	listenHost, _, listenOK := splitHostPort(c.Peers.Listen)
	host, port, ok := splitHostPort(c.PeerAdvertise)

	switch {
	case !listenOK:
		return cli.FlagErrorf("peer-listen", "want host:port, such as 0.0.0.0:7947, have %q", c.Peers.Listen)
	case c.PeerAdvertise == "" && isAllInterfaces(listenHost):
		return cli.FlagErrorf("peer-advertise", "is required, because --peer-listen %s is on all interfaces: "+
			"give the host:port at which other nodes reach this node", c.Peers.Listen)
	case c.PeerAdvertise != "" && (!ok || port == 0 || isAllInterfaces(host)):
		return cli.FlagErrorf("peer-advertise", "want host:port, such as eu-1:7947, have %q", c.PeerAdvertise)
	default:
		return nil
	}
}

// configurePeers does nothing on a single node.
func (c *Serve) configurePeers() (err error) {
	if c.single() {
		return nil
	}

	c.Server.Peers = &c.Peers
	c.Peers.ReadTLS = c.readPeerTLS

	if c.PeerProxy != "" {
		c.Peers.Proxy, err = url.Parse(c.PeerProxy)
		if err != nil {
			return cli.FlagErrorf("peer-proxy", "want http://host:port") // err may contain a password
		}
	}

	return nil
}

// configureGossip completes and validates c.Gossip. The incarnation and the topology are placeholders, which the node
// replaces after it has connected to the database.
func (c *Serve) configureGossip() (err error) {
	cfg := &c.Gossip

	cfg.Key, err = decodeKey("gossip-key", c.GossipKey)
	if err != nil {
		return err
	}

	cfg.SecondKey, err = decodeKey("gossip-second-key", c.GossipSecondKey)
	if err != nil {
		return err
	}

	cfg.Initial, err = routing.NewTopology(1, routing.Contiguous([]routing.Region{c.Server.Region}))
	if err != nil {
		return err
	}

	cfg.Topology = func(context.Context) (routing.Topology, error) { return cfg.Initial, nil }
	cfg.Self = routing.Node{
		Name:        c.Server.Node,
		Region:      c.Server.Region,
		PeerAddr:    c.PeerAdvertise,
		Incarnation: 1,
		Version:     cli.BinaryVersion(),
	}

	return cfg.Validate()
}

func decodeKey(flag, text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, cli.FlagErrorf(flag, `want base64, such as "openssl rand -base64 32" prints`)
	}

	return key, nil
}
