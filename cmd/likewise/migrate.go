package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/ddl"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

type migrateCmd struct {
	DatabaseURL string   `placeholder:"URL" help:"The writer's database: postgres://user:password@host:port/name. With --print it gives the name only; there the default is likewise."`
	Schema      string   `placeholder:"NAME" help:"The SQL schema for the tables. It is created if it is missing. Default public."`
	Regions     []string `required:"" placeholder:"R" help:"The regions, by name. On a new database each becomes the home of an equal, contiguous range of the 256 slots, and on CockroachDB the first one leads; where there is a topology already, it stays."`
	Survive     string   `placeholder:"GOAL" help:"On CockroachDB, whose loss the database is to outlive: a zone, or a region, which takes three and makes each commit wait for a second one. Default: region with three regions or more, or where the database has that goal already; else zone."`
	Counting    string   `placeholder:"MODE" help:"For a new database: sync changes counts in each write's transaction, async lets counts follow the change log. Default sync."`
	Roles       bool     `help:"Also make the roles likewise_write, likewise_read, likewise_counts_reader and likewise_sweep, with the least rights that a node's --database-url, --read-url, --replica-url and --sweep-url need."`
	Print       bool     `help:"Print the statements, and send them to no server."`
	Dialect     string   `placeholder:"NAME" help:"postgres or cockroach: what to print for. Without --print it is an error if the server is another."`
	JSON        bool     `name:"json" help:"Print the topology as JSON: epoch and regions. With --roles also roles_made. With --print, a list of statements with their purposes."`
}

func (*migrateCmd) Help() string {
	return `Creates what is missing and leaves what is there: running it again, or from several machines at once, does no harm. What is there already is changed by "likewise topology".

Examples:
  likewise migrate --database-url 'postgres://likewise@db/likewise?sslmode=verify-full' --regions eu,us,ap
  likewise migrate --print --dialect cockroach --regions us-east1,europe-west1,asia-northeast1 --survive region`
}

// check implements checker.
func (c *migrateCmd) check() error {
	_, err := checkRegions(c.Regions)
	return gather(c.checkTarget(), checkCounting(c.Counting), checkDatabase("database-url", c.DatabaseURL), checkSchema(c.Schema), err, checkSurvive(c.Survive, c.Dialect, len(c.Regions)))
}

func (c *migrateCmd) checkTarget() error {
	if c.DatabaseURL == "" && !c.Print {
		return errors.New("--database-url (or LIKEWISE_DATABASE_URL) is missing: The writer's database")
	}
	switch {
	case c.Print && c.Counting != "":
		return wrongf("counting", "cannot be printed: run \"likewise topology counting\" after the printed statements")
	case c.Dialect == "" && c.Print:
		return errors.New("--dialect (or LIKEWISE_DIALECT) is missing: postgres or cockroach, what to print for")
	case c.Dialect == "":
		return nil
	default:
		return checkDialect(c.Dialect)
	}
}

func checkSchema(name string) error {
	if err := ddl.SchemaName(name).Validate(); err != nil {
		return wrongf("schema", "%w", err)
	}
	return nil
}

func checkDialect(name string) error {
	if _, err := sqldb.ParseDialect(name); err != nil {
		return wrongf("dialect", "want %s or %s, have %q", sqldb.PostgreSQL, sqldb.CockroachDB, name)
	}
	return nil
}

// checkSurvive wants a goal that a database in so many regions can have. The
// dialect may be empty: the server says it later.
func checkSurvive(goal, dialect string, regions int) error {
	switch {
	case goal != "" && dialect == string(sqldb.PostgreSQL):
		return wrongf("survive", "%w", schema.ErrSinglePrimary)
	case goal == string(schema.SurviveRegion) && regions < 3:
		return wrongf("survive", "the loss of a region is outlived by three or more: name more by --regions, or leave this out")
	default:
		return checkGoal(goal)
	}
}

// checkGoal wants a goal that there is.
func checkGoal(goal string) error {
	switch schema.Survival(goal) {
	case "", schema.SurviveZone, schema.SurviveRegion:
		return nil
	default:
		return wrongf("survive", "want %s or %s, have %q", schema.SurviveZone, schema.SurviveRegion, goal)
	}
}

func (c *migrateCmd) Run(ctx context.Context, std streams) error {
	if c.Print {
		return c.print(std.out)
	}
	done, err := c.migrate(ctx)
	if err != nil {
		return c.explain(err)
	}
	if c.JSON {
		fields := map[string]any{"epoch": done.topology.Epoch, "regions": done.topology.Regions()}
		if c.Roles {
			fields["roles_made"] = list(done.roles)
		}
		return printJSON(std.out, fields)
	}
	fmt.Fprintf(std.out, "schema is up to date; topology epoch %d: %s\n", done.topology.Epoch, names(done.topology))
	switch {
	case len(done.roles) > 0:
		fmt.Fprintf(std.out, "roles made: %s. They have no password yet: give each one by ALTER ROLE %s PASSWORD '…', or a certificate\n", strings.Join(done.roles, ", "), done.roles[0])
	case c.Roles:
		fmt.Fprintln(std.out, "no role was made: all are there already, and have the rights that they need")
	}
	return nil
}

// migrated is what a migration left.
type migrated struct {
	topology routing.Topology
	roles    []string // that it made
}

// print writes the schema for a new database, without a server.
func (c *migrateCmd) print(w io.Writer) error {
	spec, err := c.schema()
	if err != nil {
		return usage(err)
	}
	dialect, database := sqldb.Dialect(c.Dialect), databaseName(c.DatabaseURL)
	if c.JSON {
		steps, err := spec.Statements(dialect, database)
		if err != nil {
			return usage(err)
		}
		return printJSON(w, map[string]any{"dialect": dialect, "statements": steps})
	}
	script, err := spec.Script(dialect, database)
	if err != nil {
		return usage(err)
	}
	_, err = io.WriteString(w, script)
	return err
}

// databaseName is the name of the database to print for, without asking it.
func databaseName(address string) string {
	if address == "" {
		return "likewise"
	}
	at, _ := sqldb.ParseAddress(address) // checked before; else it is as good as unnamed
	return cmp.Or(at.Database, "likewise")
}

func (c *migrateCmd) schema() (schema.Spec, error) {
	homes, err := contiguous(c.Regions)
	return schema.Spec{Name: ddl.SchemaName(c.Schema), Homes: homes, Survive: schema.Survival(c.Survive), Roles: c.Roles}, err
}

// explain says why a database could not be migrated.
func (c *migrateCmd) explain(err error) error {
	if missing, ok := errors.AsType[*schema.RegionsError](err); ok {
		return wrongf("regions", "%w", missing)
	}
	if other, ok := errors.AsType[*schema.SurvivalError](err); ok {
		return usage(wrongf("survive", "%w: \"likewise topology apply --survive %s\" changes it", other, c.Survive))
	}
	if errors.Is(err, schema.ErrSinglePrimary) {
		return usage(wrongf("survive", "%w", schema.ErrSinglePrimary))
	}
	return explainDatabase("database-url", err)
}

func (c *migrateCmd) migrate(ctx context.Context) (migrated, error) {
	spec, err := c.schema()
	if err != nil {
		return migrated{}, usage(err)
	}
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: c.DatabaseURL, Schema: ddl.SchemaName(c.Schema)})
	if err != nil {
		return migrated{}, err
	}
	defer store.Close()
	if c.Dialect != "" && c.Dialect != string(store.Dialect()) {
		return migrated{}, usage(wrongf("dialect", "the server is %s: leave this out, or name another database", store.Dialect()))
	}
	before := store.CheckVersion(ctx)
	topology, made, err := c.migrateTo(ctx, store, spec)
	if err == nil && !sameRegions(topology, c.Regions) {
		err = usage(disagreef([]string{"regions", "database-url"}, "this database serves the regions %s, which stay as they are: name those, or another database, or change them by \"likewise topology\"", names(topology)))
	}
	if err == nil && c.Counting != "" {
		err = c.initCounting(ctx, store, before)
	}
	return migrated{topology, made}, err
}

// migrateTo also says which roles were not there before.
func (c *migrateCmd) migrateTo(ctx context.Context, store *sqlstore.Store, spec schema.Spec) (topology routing.Topology, made []string, err error) {
	if !c.Roles {
		topology, err = migrateTo(ctx, store, spec)
		return topology, nil, err
	}
	before, err := store.Roles(ctx)
	if err != nil {
		return topology, nil, err
	}
	if topology, err = migrateTo(ctx, store, spec); err != nil {
		return topology, nil, err
	}
	after, err := store.Roles(ctx)
	made = slices.DeleteFunc(after, func(role string) bool { return slices.Contains(before, role) })
	return topology, made, err
}

func migrateTo(ctx context.Context, store *sqlstore.Store, spec schema.Spec) (routing.Topology, error) {
	if err := store.Migrate(ctx, spec); err != nil {
		return routing.Topology{}, err
	}
	return readTopology(ctx, store)
}

// migrateIfNeeded migrates a schema that is missing or too old, so a complete schema needs
// no right to create tables. It returns the stored topology, which may name other regions.
func migrateIfNeeded(ctx context.Context, store *sqlstore.Store, regions []string) (routing.Topology, error) {
	outdated := store.CheckVersion(ctx)
	switch {
	case outdated == nil:
		return readTopology(ctx, store)
	case !errors.Is(outdated, sqldb.ErrNoSchema) && !errors.Is(outdated, ddl.ErrSchemaTooOld):
		return routing.Topology{}, outdated
	}
	homes, err := contiguous(regions)
	if err != nil {
		return routing.Topology{}, err
	}
	topology, err := migrateTo(ctx, store, schema.Spec{Homes: homes})
	if refused, ok := errors.AsType[*sqldb.ConnectError](err); ok && refused.Reason == sqldb.ReasonNoRights && errors.Is(outdated, ddl.ErrSchemaTooOld) {
		err = outdated
	}
	return topology, err
}

// sameRegions reports whether a topology has these regions, in any order.
func sameRegions(topology routing.Topology, want []string) bool {
	have := topology.Regions()
	return len(have) == len(want) && !slices.ContainsFunc(want, func(name string) bool {
		return !slices.Contains(have, routing.Region(strings.TrimSpace(name)))
	})
}

// names lists a topology's regions.
func names(topology routing.Topology) string {
	var text []string
	for _, region := range topology.Regions() {
		text = append(text, string(region))
	}
	return strings.Join(text, ", ")
}

// contiguous gives each region a range of slots.
func contiguous(regions []string) (storage.SlotRegions, error) {
	named, err := checkRegions(regions)
	if err != nil {
		return storage.SlotRegions{}, err
	}
	return slotNames(routing.Contiguous(named)), nil
}

// checkRegions wants at least one name, and none twice.
func checkRegions(regions []string) (named []routing.Region, err error) {
	const flag = "regions"
	var errs []error
	for _, name := range regions {
		region := routing.Region(strings.TrimSpace(name))
		if err := region.Validate(); err != nil {
			errs = append(errs, wrongf(flag, "%w", err))
		} else if slices.Contains(named, region) {
			errs = append(errs, wrongf(flag, "%q is named twice: leave one out", region))
		}
		named = append(named, region)
	}
	if n := len(regions); n < 1 || n > storage.Slots {
		errs = append(errs, wrongf(flag, "want 1 to %d names, have %d", storage.Slots, n))
	}
	return named, gather(errs...)
}

func slotNames(homes [routing.Slots]routing.Region) storage.SlotRegions {
	var names storage.SlotRegions
	for slot, region := range homes {
		names[slot] = string(region)
	}
	return names
}

// readTopology reads the database's topology in the terms of routing.
func readTopology(ctx context.Context, store *sqlstore.Store) (routing.Topology, error) {
	stored, err := store.Topology(ctx)
	if err != nil {
		return routing.Topology{}, err
	}
	var homes [routing.Slots]routing.Region
	for slot, region := range stored.Regions {
		homes[slot] = routing.Region(region)
	}
	topology, err := routing.NewTopology(stored.Epoch, homes)
	if err != nil {
		return routing.Topology{}, err
	}
	return topology.From(stored.Origin), nil
}
