package main

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"likewise/cmd/likewise/internal/demo"
	"likewise/deploy/local/cockroach"
	"likewise/deploy/local/postgres"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// onCockroach reports whether the demo runs on CockroachDB.
func (c *demoCmd) onCockroach() bool { return c.DB == string(sqldb.CockroachDB) }

// postgresOptions reads LIKEWISE_POSTGRES_BIN only as a default, so the variable conflicts with no flag.
func (c *demoCmd) postgresOptions() postgres.Options {
	o := postgres.Options{URL: c.PostgresURL, BinDir: c.PostgresBin, DataDir: c.Data}
	if o.URL == "" && o.BinDir == "" {
		o.BinDir = postgres.FromEnvironment().BinDir
	}
	return o
}

// checkDatabase reports flags of the database that do not go together.
func (c *demoCmd) checkDatabase() error {
	errs := []error{demoRange("cockroach-nodes", c.CockroachNodes, 1, 100), checkDatabase("postgres-url", c.PostgresURL)}
	if c.PostgresURL != "" && (c.Data != "" || c.PostgresBin != "") {
		errs = append(errs, disagreef([]string{"postgres-url", "data", "postgres-bin"}, "a server is given or started: leave this out, or --data and --postgres-bin"))
	}
	if c.CockroachGlobal && c.CockroachNodes != 1 {
		errs = append(errs, disagreef([]string{"cockroach-global", "cockroach-nodes"}, "it has nine nodes: leave out --cockroach-nodes"))
	}
	if c.CockroachGlobal && len(c.Regions) > 0 {
		errs = append(errs, disagreef([]string{"cockroach-global", "regions"}, "it has regions of its own, %s: leave out --regions", strings.Join(cockroach.GlobalRegions(), ", ")))
	}
	return gather(append(errs, c.checkKind()...)...)
}

// checkKind refuses flags of the database that this demo does not run on.
func (c *demoCmd) checkKind() []error {
	kind, foreign := "postgres", []setFlag{
		{"cockroach-bin", c.CockroachBin != ""}, {"cockroach-nodes", c.CockroachNodes != 1}, {"cockroach-global", c.CockroachGlobal},
	}
	if c.onCockroach() {
		kind, foreign = "cockroach", []setFlag{
			{"postgres-url", c.PostgresURL != ""}, {"postgres-bin", c.PostgresBin != ""}, {"data", c.Data != ""},
		}
	}
	var errs []error
	for _, f := range foreign {
		if f.set {
			errs = append(errs, disagreef([]string{f.name, "db"}, "means nothing with --db %s: leave one of them out", kind))
		}
	}
	return errs
}

// setFlag is a flag, and whether it has a value of its own.
type setFlag struct {
	name string
	set  bool
}

// regions are those of the demo: CockroachDB's own simulation brings its own.
func (c *demoCmd) regions() []string {
	switch {
	case c.CockroachGlobal:
		return cockroach.GlobalRegions()
	case len(c.Regions) == 0:
		return []string{"eu", "us", "ap"}
	default:
		return c.Regions
	}
}

func (c *demoCmd) cockroach() *cockroach.Options {
	if !c.onCockroach() {
		return nil
	}
	o := cockroach.FromEnvironment()
	o.Binary = cmp.Or(c.CockroachBin, o.Binary)
	if o.Global = c.CockroachGlobal; !o.Global {
		o.Regions, o.NodesPerRegion = c.regions(), c.CockroachNodes
	}
	return &o
}

// tryServer looks whether a server that was given can be used, before anything
// is started.
func (c *demoCmd) tryServer(ctx context.Context) error {
	if c.PostgresURL == "" {
		return nil
	}
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: c.PostgresURL})
	if err != nil {
		return explainDatabase("postgres-url", err)
	}
	store.Close()
	return nil
}

// explain names the flags that a database which did not come up is about.
func (c *demoCmd) explain(err error) error {
	database, ok := errors.AsType[*demo.DatabaseError](err)
	if !ok {
		return explainDatabase("postgres-url", err)
	}
	if _, ok := errors.AsType[*cockroach.MissingError](err); ok && c.CockroachBin == "" && cockroach.FromEnvironment().Binary != "" {
		return wrongf("cockroach-bin", "%w; correct COCKROACH_BINARY, which names it, or give this flag", database)
	}
	var about []string
	for _, g := range []given{{"postgres-url", c.PostgresURL}, {"data", c.Data}, {"postgres-bin", c.PostgresBin}, {"cockroach-bin", c.CockroachBin}} {
		if g.value != "" {
			about = append(about, g.flag)
		}
	}
	if c.onCockroach() {
		about = append(about, "db")
	}
	if len(about) == 0 {
		return database
	}
	return disagreef(about, "%w", database)
}
