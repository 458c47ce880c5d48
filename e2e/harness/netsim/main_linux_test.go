package netsim_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"likewise/e2e/harness/netsim"
)

const rtt = 40 * time.Millisecond

// network is shared by the tests: a program has one at a time. Each test has
// hosts of its own.
var network *netsim.Network

func TestMain(m *testing.M) {
	if role := roles()[os.Getenv(roleVariable)]; role != nil {
		os.Exit(role())
	}
	os.Exit(netsim.RunInNamespace(func() int { return runTests(m) }))
}

func runTests(m *testing.M) int {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var err error
	if network, err = netsim.Open(ctx, netsim.Config{Hosts: hosts(), RTT: rtt, Seed: 1}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	done := make(chan error, 1)
	go func() { done <- network.Run(ctx) }()
	status := m.Run()
	cancel()
	for _, err := range []error{<-done, network.Close(), goleak.Find()} {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			status = 1
		}
	}
	return status
}

// scenes are the tests that have hosts: for the scene "cut" these are cut-a and
// cut-b in the region "cut-near", cut-c in "cut-far", and the client
// cut-client in "cut-near".
func scenes() []string {
	return []string{"distance", "cut", "loss", "duplicate", "jitter", "overlap", "alias", "traffic", "within", "bulk", "bench", "isolated"}
}

func hosts() []netsim.HostConfig {
	var out []netsim.HostConfig
	for _, s := range scenes() {
		out = append(
			out,
			netsim.HostConfig{Name: s + "-a", Region: s + "-near"},
			netsim.HostConfig{Name: s + "-b", Region: s + "-near"},
			netsim.HostConfig{Name: s + "-c", Region: s + "-far"},
			netsim.HostConfig{Name: s + "-client", Region: s + "-near", InHarness: true},
			netsim.HostConfig{Name: s + "-proxy", InHarness: true, ProxyFor: s + "-c"},
		)
	}
	return out
}
