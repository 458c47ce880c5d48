// Package netsim simulates a multi-region network on one machine. A test can drop, delay or
// duplicate the packets between any hosts or regions.
//
// Each host has its own network namespace with one TUN device. A router in the test process reads
// every IP packet from these devices. The router delays packets between regions, applies the
// active faults, and writes each packet to the device of its destination.
//
// The test process is on the network too. It has one address for the host [Harness], and one for
// each host with [HostConfig.InHarness]. A test can therefore place its clients in regions.
//
// Call [RunInNamespace] in TestMain. A test can then open a network:
//
//	network, err := netsim.Open(ctx, netsim.Config{Hosts: hosts, RTT: 40 * time.Millisecond})
//	go network.Run(ctx)
//	cut := network.Impair(netsim.Impairment{Cut: true}, netsim.Link{From: "eu", To: "us"})
//	defer cut.Heal()
//
// The package needs Linux and permission to create network namespaces and TUN devices. It never
// changes the machine's own network, and the kernel removes all devices when the process exits.
package netsim
