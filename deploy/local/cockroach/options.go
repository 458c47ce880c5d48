package cockroach

import (
	"cmp"
	"os"
)

// Options configure a cluster. One of URL, Regions and Global is required.
type Options struct {
	// URL, if set, makes Start connect to a running cluster instead of starting one.
	// It must be a postgres:// URL of a user with the right to create databases.
	URL string
	// Binary is the path of the cockroach binary. The default is "cockroach" on the PATH.
	Binary string
	// Regions are the names of the regions.
	Regions []string
	// NodesPerRegion is 3 by default, so that a region's rows survive the loss of a node.
	NodesPerRegion int
	// Global makes Start run "cockroach demo --global --nodes 9", which simulates the latency between three fixed
	// regions; see [GlobalRegions].
	Global bool
	// Progress, if set, receives one line before each slow step.
	Progress func(string)
}

// FromEnvironment returns options whose Binary is the value of the environment variable COCKROACH_BINARY.
func FromEnvironment() Options { return Options{Binary: os.Getenv("COCKROACH_BINARY")} }

// GlobalRegions returns the regions of "cockroach demo --global".
func GlobalRegions() []string { return []string{"us-east1", "us-west1", "europe-west1"} }

func (o Options) withDefaults() Options {
	o.NodesPerRegion = cmp.Or(o.NodesPerRegion, 3)
	if o.Global {
		o.Regions = GlobalRegions()
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	return o
}
