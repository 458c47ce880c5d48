// Package server holds the commands that run a node and prepare its database: serve, migrate, topology,
// status and healthcheck.
package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing/membership"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	defaultRegion       = "local"
	defaultOpsListen    = "127.0.0.1:8180"
	defaultGossipListen = "0.0.0.0:7946"
	defaultPeerListen   = "0.0.0.0:7947"
)

// Help implements kong.HelpProvider.
func (*Serve) Help() string {
	return `A single node needs only --data, or a database and a secret. Pass secrets in environment variables.

Example:
  likewise serve --data /var/lib/likewise`
}

// Run serves until ctx ends.
func (c *Serve) Run(ctx context.Context, std cli.Streams, parsed *kong.Context) error {
	if err := checkRanges(parsed.Flags()); err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}

	if c.Data != "" {
		lock, err := c.Data.Lock()
		if err != nil {
			return cli.WrapFlag("data", err)
		}
		defer lock.Close()
	}

	if err := c.configure(); err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}

	buffer := &startupBuffer{out: std.Err, flushed: c.LogLevel == "debug"}
	log := newLogger(buffer, c.LogFormat, c.LogLevel)
	log.Info("starting", zap.String("version", cli.BinaryVersion()))
	if unknown := cli.UnknownVariables(parsed.Model); len(unknown) > 0 {
		log.Warn("ignoring unknown environment variables", zap.Strings("variables", unknown))
	}

	onServing := func(listener net.Addr) {
		buffer.flush()
		if c.single() {
			c.printWelcome(std.Out, listener)
		}
	}

	err := c.withDatabase(ctx, log, func() error { return runNode(ctx, c, log, onServing) })
	if err != nil {
		return c.explain(err)
	}

	buffer.flush() // a signal may have stopped the node before it served
	return nil
}

// single reports whether the node runs without a cluster.
func (c *Serve) single() bool { return len(c.Gossip.Seeds) == 0 && c.Gossip.BindAddr == "" }

// checkRanges checks each number and duration against its tags "zero" and "max". The packages would replace 0 by their
// default, so they cannot refuse it.
func checkRanges(flags []*kong.Flag) error {
	for _, flag := range flags {
		value := flag.Target
		if !flag.Set || !value.CanInt() { // a flag is not set if its default depends on the database
			continue
		}

		limit, err := strconv.ParseInt(flag.Tag.Get("max"), 10, 64) // fails without the tag
		switch n := value.Int(); {
		case n <= 0 && !flag.Tag.Has("zero"):
			return cli.FlagErrorf(flag.Name, "want more than 0, have %v", value)
		case n < 0:
			return cli.FlagErrorf(flag.Name, "want 0 or more, have %v", value)
		case err == nil && n > limit:
			return cli.FlagErrorf(flag.Name, "want at most %d, have %d", limit, n)
		}
	}

	return nil
}

func (c *Serve) checkRetention() error {
	switch minimum := c.Server.MaxDeadline + 10*time.Second; {
	case c.Retention.Rate == 0:
		return nil
	case c.Retention.Changes < minimum:
		return cli.FlagErrorf("changes-retention", "want at least %s (--max-deadline plus 10s), "+
			"because a node looks up a write with an unknown outcome in the change log", minimum)
	case c.Retention.Tombstones < storage.MinTombstoneLifetime:
		return cli.FlagErrorf("tombstone-lifetime", "want at least %s, have %s", storage.MinTombstoneLifetime, c.Retention.Tombstones)
	default:
		return nil
	}
}

// explain adds to a node's error the flag to change.
func (c *Serve) explain(err error) error {
	if taken, ok := errors.AsType[*membership.NameTakenError](err); ok {
		return cli.FlagErrorf("name", "%w: stop the other node, or choose another name", taken)
	}
	if refused, ok := errors.AsType[*membership.SeedsRefusedError](err); ok {
		return cli.FlagErrorf("gossip-key", "%s refused this node: give every node the same --gossip-key, "+
			"and list gossip addresses in --join", strings.Join(refused.Seeds, ", "))
	}
	if conflict, ok := errors.AsType[*membership.TopologyConflictError](err); ok {
		return cli.FlagErrorf("database-url", "%w: give both nodes the same database, or correct --join", conflict)
	}
	if missing, ok := errors.AsType[*schema.RegionsError](err); ok {
		return cli.WrapFlag("region", missing)
	}

	return cli.ExplainDatabase(c.databaseFlag(err), err)
}

// databaseFlag returns the flag whose URL caused a connection error.
func (c *Serve) databaseFlag(err error) string {
	failure, ok := errors.AsType[*sqldb.ConnectError](err)
	if ok && matchesURL(failure, c.Store.FollowerURL) && !matchesURL(failure, c.Store.URL) {
		return "follower-url"
	}
	return "database-url"
}

func matchesURL(failure *sqldb.ConnectError, url string) bool {
	address, err := sqldb.ParseAddress(url)
	return url != "" && err == nil && slices.Contains(strings.Split(failure.Address, ","), address.HostPort) &&
		address.User == failure.User && address.Database == failure.Database
}

// storedRegion returns the region of a single node without --region: the database's region, or defaultRegion for a
// new database. It uses a store of its own, because the node's store logs the region.
func storedRegion(ctx context.Context, cfg sqlstore.Config) (string, error) {
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: cfg.URL, Schema: cfg.Schema})
	if err != nil {
		return "", err
	}
	defer store.Close()

	return storedRegions(ctx, store)[0], nil
}

// storedRegions returns the regions that serve slots, or defaultRegion for a new database.
func storedRegions(ctx context.Context, store *sqlstore.Store) []string {
	topology, err := store.Schema.Topology(ctx)
	if err != nil { // the caller reads the topology again, and reports an error then
		return []string{defaultRegion}
	}

	return topology.Regions.Regions()
}
