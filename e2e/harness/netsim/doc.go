// Package netsim is a network of hosts in regions, on one machine, of which every
// link can be broken by name.
//
// Each host has a network namespace of its own, with one TUN device. All that
// a host sends, TCP, UDP and the rest, goes through the one router in the
// program that opened the network, which holds packets for the distance
// between the regions and for whatever a fault adds to it, or drops them. The
// addresses of a packet say between which hosts it goes; the server's port
// says for which Service. Nothing is configured outside of the program's own
// namespace, and nothing stays when the program ends, however it ends.
//
// The program itself is on the network with a device of several addresses, so
// that its clients can be in regions too: the hosts of kind InHarness. One
// more of its addresses, that of the host named Harness, lies in no region: it
// is no distance from anything, and no fault hits it that does not name it.
//
// A program calls RunInNamespace in its main, and inside of it:
//
//	network, err := wan.Open(ctx, wan.Config{Hosts: …, RTT: wan.Uniform(40 * time.Millisecond)})
//	go network.Run(ctx)
//	…
//	cut := network.Impair(wan.Impairment{Cut: true}, wan.Link{From: "eu", To: "us", Service: wan.Peer})
//	defer cut.Heal()
//
// It needs Linux, and there the right to make network namespaces and TUN
// devices. RunInNamespace says what to change where that is missing.
package netsim
