package server

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/url"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
	"likewise/routing"
	"likewise/routing/membership"
)

// checkClusterFlags requires the flags that a node in a cluster needs, and refuses them on a single node.
func (c *Serve) checkClusterFlags() error {
	required := []textFlag{{"gossip-key", c.GossipKey}, {"peer-ca", c.PeerCA}, {"peer-cert", c.PeerCert}, {"peer-key", c.PeerKey}}
	if c.single() {
		optional := []textFlag{{"gossip-second-key", c.GossipSecondKey}, {"gossip-advertise", c.GossipAdvertise}, {"peer-listen", c.PeerListen}, {"peer-advertise", c.PeerAdvertise}}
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
	listenHost, _, listenOK := splitHostPort(c.PeerListen)
	host, port, ok := splitHostPort(c.PeerAdvertise)
	switch {
	case !listenOK:
		return cli.FlagErrorf("peer-listen", "want host:port, such as 0.0.0.0:7947, have %q", c.PeerListen)
	case c.PeerAdvertise == "" && isAllInterfaces(listenHost):
		return cli.FlagErrorf("peer-advertise", "is required, because --peer-listen %s is on all interfaces: give the host:port at which other nodes reach this node", c.PeerListen)
	case c.PeerAdvertise != "" && (!ok || port == 0 || isAllInterfaces(host)):
		return cli.FlagErrorf("peer-advertise", "want host:port, such as eu-1:7947, have %q", c.PeerAdvertise)
	default:
		return nil
	}
}

// peersConfig returns nil for a single node.
func (c *Serve) peersConfig() (*regions.PeersConfig, error) {
	if c.single() {
		return nil, nil
	}
	cfg := &regions.PeersConfig{Listen: c.PeerListen, ReadTLS: c.readPeerTLS, HopTimeout: c.PeerTimeout}
	if c.PeerProxy != "" {
		var err error
		if cfg.Proxy, err = url.Parse(c.PeerProxy); err != nil {
			return nil, cli.FlagErrorf("peer-proxy", "want http://host:port") // err may contain a password
		}
	}
	return cfg, nil
}

// gossipConfig returns a validated configuration. Its incarnation and topology are placeholders, which the node
// replaces after it has connected to the database.
func (c *Serve) gossipConfig() (membership.GossipConfig, error) {
	key, keyErr := decodeKey("gossip-key", c.GossipKey)
	secondKey, secondErr := decodeKey("gossip-second-key", c.GossipSecondKey)
	region := routing.Region(c.Region)
	placeholder, err := routing.NewTopology(1, routing.Contiguous([]routing.Region{region}))
	cfg := membership.GossipConfig{
		Self:          routing.Node{Name: c.Name, Region: region, PeerAddr: c.PeerAdvertise, Incarnation: 1, Version: cli.BinaryVersion()},
		BindAddr:      c.GossipListen,
		AdvertiseAddr: c.GossipAdvertise,
		Seeds:         c.Join,
		Key:           key,
		SecondKey:     secondKey,
		RejoinEvery:   c.GossipRejoin,
		Initial:       placeholder,
		Topology:      func(context.Context) (routing.Topology, error) { return placeholder, nil },
	}
	return cfg, cmp.Or(keyErr, secondErr, err, cfg.Validate())
}

func decodeKey(flag, text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, cli.FlagErrorf(flag, `want base64, such as "openssl rand -base64 32" prints`)
	}
	return key, nil
}
