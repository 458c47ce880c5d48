package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing"
	"likewise/storage/projection"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Migrate is the command "likewise migrate".
//
// --schema has no default value, here and in serve. Without the flag, a migration fails if another schema already has the tables.
type Migrate struct {
	cli.ConfigFlag
	cli.DataFlag
	DatabaseURL string   `placeholder:"URL" help:"Connect to this primary: postgres://user:password@host:port/name. --print takes only the database's name from it."`
	Schema      string   `placeholder:"NAME" help:"Create the tables in this SQL schema, instead of likewise."`
	Regions     []string `placeholder:"NAME" help:"Name the regions, the primary's region first. On PostgreSQL, that region serves all 256 slots of a new database. On CockroachDB, the regions share the slots. Default: the database's regions, or \"local\"."`
	Spread      bool     `help:"Divide a new database's slots among all regions on PostgreSQL too. Writes far from the primary are then slower."`
	Survive     string   `enum:",zone,region" default:"" placeholder:"GOAL" help:"On CockroachDB, survive the loss of a zone or a region. With region, each commit waits for a second region. Default: region with three regions or more."`
	Counting    string   `enum:",sync,async" default:"" placeholder:"MODE" help:"Update a new database's counts in each write (sync, the default) or in the background (async)."`
	Roles       bool     `help:"Also create roles with the least rights for a node, and a role that may read only the view video_counts. Their names derive from the database and the schema."`
	Print       bool     `help:"Print the statements instead of running them. Needs --db."`
	DB          string   `name:"db" enum:",postgres,cockroach" default:"" placeholder:"KIND" help:"Print for postgres or cockroach. Without --print, refuse the other kind of database."`
	JSON        bool     `name:"json" help:"Print JSON."`
}

// Help implements kong.HelpProvider.
func (*Migrate) Help() string {
	return `Create the missing tables and columns. It is safe to run migrate again, or from several machines at once. To
change the regions of an existing database, use "likewise topology".

Example:
  likewise migrate --database-url postgres://localhost/likewise`
}

func (c *Migrate) checkFlags() error {
	switch {
	case !c.Print && c.DatabaseURL == "":
		return errors.New("--database-url (or LIKEWISE_DATABASE_URL) is missing")
	case c.Print && c.DB == "":
		return cli.FlagErrorf("db", "is required with --print: want postgres or cockroach")
	case c.Print && c.Counting != "":
		return cli.FlagErrorf("counting", `cannot be printed: run "likewise topology counting" after the printed statements`)
	default:
		return cli.DatabaseFlags{DatabaseURL: c.DatabaseURL, Schema: c.Schema}.Validate()
	}
}

// Run migrates the database, or prints the statements.
func (c *Migrate) Run(ctx context.Context, std cli.Streams) error {
	if err := c.checkFlags(); err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}

	if c.Print {
		return c.printStatements(std.Out)
	}
	return c.explain(c.migrate(ctx, std))
}

// spec returns the schema that the flags describe, for a kind of database. It also sets the default of --regions.
func (c *Migrate) spec(dialect sqldb.Dialect, defaultRegions ...string) (schema.Spec, error) {
	if len(c.Regions) == 0 {
		c.Regions = defaultRegions
	}

	homes, err := cli.ContiguousRegions(c.Regions)
	if err := cmp.Or(err, cli.CheckSurvive(c.Survive, string(dialect), len(c.Regions))); err != nil {
		return schema.Spec{}, cli.WithStatus(cli.StatusUsage, err)
	}
	if !c.Spread {
		homes = cli.DefaultHomes(homes, dialect)
	}

	return schema.Spec{Name: sqldb.SchemaName(c.Schema), Homes: homes, Survive: schema.Survival(c.Survive), Roles: c.Roles}, nil
}

func (c *Migrate) printStatements(w io.Writer) error {
	dialect := sqldb.Dialect(c.DB)
	database := cli.DatabaseName(c.DatabaseURL)
	spec, err := c.spec(dialect, defaultRegion)
	if err != nil {
		return err
	}

	if c.JSON {
		statements, err := spec.Statements(dialect, database)
		if err != nil {
			return cli.WithStatus(cli.StatusUsage, err)
		}
		return cli.PrintJSON(w, map[string]any{"db": dialect, "statements": statements})
	}

	script, err := spec.Script(dialect, database)
	if err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}

	_, err = io.WriteString(w, script)
	return err
}

func (c *Migrate) migrate(ctx context.Context, std cli.Streams) error {
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: c.DatabaseURL, Schema: sqldb.SchemaName(c.Schema), RereadURL: cli.RereadSecret})
	if err != nil {
		return err
	}
	defer store.Close()

	dialect := store.DB.Dialect()
	if c.DB != "" && c.DB != string(dialect) {
		return usageErrorf("db", "the database is %s: correct --db or --database-url", dialect)
	}

	spec, err := c.spec(dialect, storedRegions(ctx, store)...)
	if err != nil {
		return err
	}

	isNew := errors.Is(store.Schema.CheckVersion(ctx), sqldb.ErrNoSchema)
	bar := cli.NewProgress(std, "migrating", -1)
	newRoles, err := migrateAndListNewRoles(ctx, store, spec)
	bar.Clear()
	if err != nil {
		return err
	}

	topology, err := cli.ReadTopology(ctx, store)
	if err != nil {
		return err
	}

	serving := topology.Regions()
	named, _ := cli.ParseRegions(c.Regions) // spec has checked the names
	isUnnamed := func(region routing.Region) bool { return !slices.Contains(named, region) }
	if slices.ContainsFunc(serving, isUnnamed) || dialect == sqldb.CockroachDB && len(serving) < len(c.Regions) {
		return usageErrorf("regions", `this database serves the regions %s: name those, or change them with "likewise topology"`,
			regionList(topology))
	}

	switch mode := projection.Mode(c.Counting); {
	case mode == "":
	case isNew:
		err = projection.SetMode(ctx, store.DB, mode, func(int) {})
	default: // an existing database keeps its mode, because its nodes may be too old to know the other mode
		err = projection.CheckMode(ctx, store.DB, mode)
	}
	if err != nil {
		return err
	}

	return c.printResult(std.Out, topology, newRoles)
}

func migrateAndListNewRoles(ctx context.Context, store *sqlstore.Store, spec schema.Spec) ([]string, error) {
	if !spec.Roles {
		return nil, store.Schema.Migrate(ctx, spec)
	}

	before, err := store.Schema.Roles(ctx)
	if err != nil {
		return nil, err
	}

	if err := store.Schema.Migrate(ctx, spec); err != nil {
		return nil, err
	}

	after, err := store.Schema.Roles(ctx)
	return slices.DeleteFunc(after, func(role string) bool { return slices.Contains(before, role) }), err
}

func (c *Migrate) printResult(w io.Writer, topology routing.Topology, newRoles []string) error {
	if c.JSON {
		return cli.PrintJSON(w, map[string]any{"epoch": topology.Epoch, "regions": topology.Regions(), "roles_created": notNull(newRoles)})
	}

	fmt.Fprintln(w, "schema is up to date")
	if len(topology.Regions()) > 1 {
		fmt.Fprintf(w, "topology epoch %d: %s\n", topology.Epoch, regionList(topology))
	} else if len(c.Regions) > 1 {
		fmt.Fprintf(w, "%s serves all slots, so run the primary there; the other regions forward their writes\n", regionList(topology))
	}

	switch {
	case len(newRoles) > 0:
		fmt.Fprintf(w, "roles created: %s. Give each a certificate or a password: ALTER ROLE %s PASSWORD '…'\n",
			strings.Join(newRoles, ", "), newRoles[0])
	case c.Roles:
		fmt.Fprintln(w, "all roles exist already, and have their rights")
	}

	return nil
}

// explain adds to an error the flag to change. It returns nil if err is nil.
func (c *Migrate) explain(err error) error {
	if missing, ok := errors.AsType[*schema.RegionsError](err); ok {
		return cli.WrapFlag("regions", missing)
	}

	switch otherGoal, hasOtherGoal := errors.AsType[*schema.SurvivalError](err); {
	case hasOtherGoal:
		return usageErrorf("survive", `%w: "likewise topology apply --survive %s" changes it`, otherGoal, c.Survive)
	case errors.Is(err, projection.ErrOtherMode):
		return usageErrorf("counting", `%w; remove the flag, or run "likewise topology counting %s"`, err, c.Counting)
	default:
		return cli.ExplainDatabase("database-url", err)
	}
}

// usageErrorf returns the error of a flag, with the exit status for wrong usage.
func usageErrorf(flag, format string, args ...any) error {
	return cli.WithStatus(cli.StatusUsage, cli.FlagErrorf(flag, format, args...))
}

// regionList returns a topology's regions in alphabetical order, separated by commas.
func regionList(topology routing.Topology) string {
	var names []string
	for _, region := range topology.Regions() {
		names = append(names, string(region))
	}

	slices.Sort(names)
	return strings.Join(names, ", ")
}

// notNull makes JSON print a nil slice as [].
func notNull[T any](values []T) []T { return append([]T{}, values...) }
