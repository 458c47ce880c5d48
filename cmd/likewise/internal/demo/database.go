package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/cockroach"
	"likewise/deploy/local/postgres"
	"likewise/storage/sqlstore"
)

// databaseName is the demo's database on a server that the demo has started.
const databaseName = "likewise"

// databaseServer is a [postgres.Server] or a [cockroach.Server].
type databaseServer interface {
	Describe() string
	URL(database string) string
	CreateDatabase(ctx context.Context, name string) error
}

// startDatabase starts the database server, or connects to --postgres-url, and creates the demo's database.
func (e *environment) startDatabase(ctx context.Context) error {
	start := e.startPostgres
	if e.flags.onCockroach() {
		start = e.startCockroach
	}

	flag := e.flags.databaseFlag()
	err := cli.ExplainDatabase(cmp.Or(flag, "db"), start(ctx))
	if _, explained := errors.AsType[*cli.FlagError](err); explained || flag == "" {
		return err
	}
	return cli.WrapFlag(flag, err)
}

// databaseFlag returns the flag that selected the database server, or "" if the demo uses its defaults.
func (c *Command) databaseFlag() string {
	switch {
	case c.PostgresURL != "":
		return "postgres-url"
	case c.PostgresBin != "":
		return "postgres-bin"
	case c.Data != "":
		return "data"
	case c.CockroachBin != "":
		return "cockroach-bin"
	default:
		return ""
	}
}

func (c *Command) cockroachOptions() cockroach.Options {
	options := cockroach.Options{Binary: cmp.Or(c.CockroachBin, cockroach.FromEnvironment().Binary), Global: c.CockroachGlobal}
	if !c.CockroachGlobal {
		options.Regions = c.regions()
		options.NodesPerRegion = c.CockroachNodes
	}
	return options
}

func (e *environment) startCockroach(ctx context.Context) error {
	options := e.flags.cockroachOptions()
	options.Progress = e.logLine

	server, err := cockroach.Start(ctx, options)
	if err != nil && e.flags.CockroachBin == "" && options.Binary != "" {
		return fmt.Errorf("COCKROACH_BINARY: %w", err)
	}
	if err != nil {
		return err
	}
	e.onStop(server.Close)

	e.useServer(server, databaseName)
	for _, region := range e.regions {
		e.regionURLs[region] = server.URLOf(region, databaseName)
	}

	return server.CreateDatabase(ctx, databaseName)
}

func (e *environment) startPostgres(ctx context.Context) error {
	options := postgres.Options{URL: e.flags.PostgresURL, DataDir: e.flags.Data, Progress: e.logLine}
	if options.URL == "" { // so LIKEWISE_POSTGRES_BIN does not conflict with --postgres-url
		options.BinDir = cmp.Or(e.flags.PostgresBin, postgres.FromEnvironment().BinDir)
	} else if err := checkConnection(ctx, options.URL); err != nil {
		return err
	}

	server, err := postgres.Start(ctx, options)
	if err != nil {
		return err
	}
	e.onStop(server.Close) // also closes the standbys

	if options.URL != "" { // the server is the user's, so the demo changes only a temporary database
		name := "likewise_demo_" + newRunID()
		e.useServer(server, name)
		e.onStop(func(ctx context.Context) error { return server.DropDatabase(ctx, name) })
		return server.CreateDatabase(ctx, name)
	}

	e.useServer(server, databaseName)
	// Start the standbys first, because a base backup would have to flush the new database to disk.
	if err := e.startStandbys(ctx, server); err != nil {
		return err
	}
	return server.CreateDatabase(ctx, databaseName)
}

// checkConnection connects as a node does, because the store's errors name the cause of a failed connection.
func checkConnection(ctx context.Context, url string) error {
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: url})
	if err == nil {
		store.Close()
	}
	return err
}

// newRunID returns a short name that differs from the names of earlier runs.
func newRunID() string { return strconv.FormatInt(time.Now().UnixMilli(), 36) }

// useServer makes all regions use one database of the server.
func (e *environment) useServer(server databaseServer, database string) {
	e.logLine(server.Describe())
	e.server = server
	e.databaseURL = server.URL(database)
	e.regionURLs = make(map[string]string)
	for _, region := range e.regions {
		e.regionURLs[region] = e.databaseURL
	}
}

// startStandbys starts a standby in each region except the first region, which has the primary.
func (e *environment) startStandbys(ctx context.Context, primary *postgres.Server) error {
	regions := e.regions[1:]
	if len(regions) == 0 {
		return nil
	}

	e.logf("starting a standby in %s", strings.Join(regions, ", "))
	e.standbys = make(map[string]*postgres.Standby)

	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	for _, region := range regions {
		g.Go(func() error {
			standby, err := primary.Standby(ctx, postgres.StandbyOptions{Name: region})
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			e.standbys[region] = standby
			return nil
		})
	}

	return g.Wait()
}

// standbyURL returns the URL of a region's standby, or "" if the region has no standby.
func (e *environment) standbyURL(region string) string {
	if standby := e.standbys[region]; standby != nil {
		return standby.URL(databaseName)
	}
	return ""
}

func (e *environment) describeDatabase() string {
	if len(e.standbys) == 0 {
		return e.server.Describe()
	}
	return fmt.Sprintf("%s, standbys in the other regions: %d", e.server.Describe(), len(e.standbys))
}
