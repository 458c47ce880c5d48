package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Config says what to build. Regions and Binary are required.
type Config struct {
	// Regions are the names of the regions, each once. The first has the primary.
	// Default: eu, us and ap.
	Regions []string
	// NodesPerRegion is 2 by default.
	NodesPerRegion int
	// Standbys gives each region but the first a hot standby, from which its nodes
	// read counts.
	Standbys bool
	// RTT is the round trip between regions. Default 40 ms; negative: none.
	RTT time.Duration
	// Seed decides what the network does by chance.
	Seed uint64

	// Binary is the path of likewise. Required.
	Binary string
	// NodeBinary, if not nil, gives the absolute path of another build for one node,
	// and nothing for those that run Binary. It may build it then, in a folder that
	// Close removes: nothing has started, and the limit of a start does not count.
	NodeBinary func(ctx context.Context, dir, node string) (string, error)
	// NodeArgs and NodeEnv, if not nil, give one node further arguments of
	// "likewise serve" and environment variables.
	NodeArgs, NodeEnv func(node string) []string
	// Env are further environment variables of every node.
	Env []string

	// Synchronous has a commit wait until one of the standbys has it, so that
	// nothing acknowledged is lost when the most advanced is promoted.
	Synchronous bool
	// SmallDisk puts the primary's data on a disk that can be filled.
	SmallDisk bool
	// ProxiedDatabase puts a proxy between each node and the primary; see Proxy.
	ProxiedDatabase bool

	// Dir keeps logs. Empty: a temporary folder, removed by Close.
	Dir string
	// Progress, if not nil, is told in one line what takes long.
	Progress func(string)

	// Counting is the counting mode, sync or async. Empty keeps the mode of the database.
	Counting string
}

const (
	usualNodes = 2
	usualRTT   = 40 * time.Millisecond
)

func (c Config) withDefaults() Config {
	if len(c.Regions) == 0 {
		c.Regions = []string{"eu", "us", "ap"}
	}
	c.NodesPerRegion = cmp.Or(c.NodesPerRegion, usualNodes)
	c.RTT = cmp.Or(c.RTT, usualRTT)
	c.RTT = max(c.RTT, 0)
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	return c
}

// Validate names every field that cannot work.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if c.Binary == "" {
		errs = append(errs, errors.New("Binary is missing"))
	}
	if c.NodesPerRegion < 0 {
		errs = append(errs, fmt.Errorf("NodesPerRegion: want 1 or more, have %d", c.NodesPerRegion))
	}
	if c.Standbys && len(c.Regions) == 1 {
		errs = append(errs, errors.New("Standbys: they stand in further regions, and there is one region"))
	}
	if c.Synchronous && !c.Standbys {
		errs = append(errs, errors.New("Synchronous: a commit waits for standbys, so set Standbys"))
	}
	if slices.Contains(c.Regions, primaryHost) {
		errs = append(errs, fmt.Errorf("Regions: %q is the name of a host", primaryHost))
	}
	return errors.Join(errs...)
}
