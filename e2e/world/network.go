package world

import (
	"context"
	"fmt"
	"time"

	"likewise/e2e/harness/netsim"
)

const primaryHost = "primary"

func nodeName(region string, i int) string { return fmt.Sprintf("%s-%d", region, i+1) }
func standbyHost(region string) string     { return region + "-standby" }
func clientsHost(region string) string     { return region + "-clients" }
func proxyHost(node string) string         { return node + "-database" }

// hosts are all that there are, with the primary before the proxies that count
// as it.
func (c Config) hosts() []netsim.HostConfig {
	hosts := []netsim.HostConfig{{Name: primaryHost, Region: c.Regions[0]}}
	for i, region := range c.Regions {
		hosts = append(hosts, netsim.HostConfig{Name: clientsHost(region), Region: region, InHarness: true})
		if c.Standbys && i > 0 {
			hosts = append(hosts, netsim.HostConfig{Name: standbyHost(region), Region: region})
		}
		for j := range c.NodesPerRegion {
			node := nodeName(region, j)
			hosts = append(hosts, netsim.HostConfig{Name: node, Region: region})
			if c.ProxiedDatabase {
				hosts = append(hosts, netsim.HostConfig{Name: proxyHost(node), InHarness: true, ProxyFor: primaryHost})
			}
		}
	}
	return hosts
}

// openNetwork opens the network and runs it until Close.
func (w *World) openNetwork(ctx context.Context) error {
	network, err := netsim.Open(ctx, netsim.Config{Hosts: w.config.hosts(), RTT: w.config.RTT, Seed: w.config.Seed})
	if err != nil {
		return fmt.Errorf("opening the network: %w", err)
	}
	w.network = network
	w.onClose(func(context.Context) error { return network.Close() })
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- network.Run(running) }()
	w.onClose(func(context.Context) error {
		cancel()
		return <-ended
	})
	return nil
}

// dialTimeout bounds what a client waits for a connection: where packets are
// dropped, nobody says no.
const dialTimeout = 5 * time.Second
