package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"likewise/storage/ddl"
	"likewise/storage/preflight"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
)

type sqlCmd struct {
	Dialect string   `placeholder:"NAME" help:"Which database's statements: cockroach or postgres. Default cockroach."`
	Regions []string `placeholder:"R" help:"The regions, by name; the first one leads. Each is the home of an equal, contiguous range of the 256 slots."`
	Survive string   `placeholder:"GOAL" help:"On CockroachDB, whose loss the database outlives: a zone, or a region. Default: region with three regions or more, else zone."`

	Explain     bool   `help:"Ask a cluster of CockroachDB for its plans and settings instead, and judge them. It changes nothing, but holds one slot for a moment."`
	DatabaseURL string `placeholder:"URL" help:"With --explain: a gateway of the cluster, postgres://user@host:port/name, once for each region. Else it gives the name only; there the default is likewise."`
	Schema      string `default:"public" placeholder:"NAME" help:"The SQL schema that holds the tables, as given to migrate. Default ${default}."`
	JSON        bool   `name:"json" help:"Print JSON: each statement with its purpose, regions and parameters; with --explain, each answer with its problems."`
}

func (*sqlCmd) Help() string {
	return `Lists every statement that Likewise can send: the schema, examples of plans, session settings, transactions, reads and checks. One a line, each with its purpose and the regions that it touches. What --explain sends are these again, behind EXPLAIN or EXPLAIN ANALYZE and with values for parameters.

With --explain it is the checklist for the first day on a cluster: look-ups stay in one region and scan nothing, counts are read from local replicas, tables lie where they should. Run it through a gateway in each region. Exit status 1 if something is not as it should be.

Examples:
  likewise sql --regions eu,us,ap
  likewise sql --explain --database-url 'postgres://root@db-eu:26257/likewise?sslmode=verify-full'`
}

// check implements checker.
func (c *sqlCmd) check() error {
	if c.Explain {
		return c.checkExplain()
	}
	err := gather(checkDatabase("database-url", c.DatabaseURL), checkSchema(c.Schema))
	if len(c.Regions) == 0 {
		return gather(err, wrongf("regions", "name the regions whose statements are wanted, such as eu,us,ap; or ask a cluster by --explain"))
	}
	_, wrong := checkRegions(c.Regions)
	return gather(err, wrong, checkDialect(c.dialect()), checkSurvive(c.Survive, c.Dialect, len(c.Regions)))
}

// checkExplain refuses flags of what is not asked of a cluster: it says itself
// what it is and which regions it has.
func (c *sqlCmd) checkExplain() error {
	errs := []error{checkDatabase("database-url", c.DatabaseURL), checkSchema(c.Schema)}
	if c.DatabaseURL == "" {
		errs = append(errs, disagreef([]string{"explain", "database-url"}, "it asks a cluster: name one of its gateways by --database-url"))
	}
	for _, f := range []setFlag{{"dialect", c.Dialect != ""}, {"regions", len(c.Regions) > 0}, {"survive", c.Survive != ""}} {
		if f.set {
			errs = append(errs, disagreef([]string{f.name, "explain"}, "does not apply to --explain, which asks the cluster: leave it out"))
		}
	}
	return gather(errs...)
}

func (c *sqlCmd) dialect() string { return cmp.Or(c.Dialect, string(sqldb.CockroachDB)) }

func (c *sqlCmd) schema() (schema.Spec, error) {
	homes, err := contiguous(c.Regions)
	return schema.Spec{Name: ddl.SchemaName(c.Schema), Homes: homes, Survive: schema.Survival(c.Survive)}, err
}

func (c *sqlCmd) Run(ctx context.Context, std streams) error {
	if c.Explain {
		return c.explain(ctx, std.out)
	}
	spec, err := c.schema()
	if err != nil {
		return err
	}
	texts, err := preflight.ListStatements(sqldb.Dialect(c.dialect()), spec, databaseName(c.DatabaseURL))
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(std.out, texts)
	}
	for _, text := range texts {
		if _, err := fmt.Fprintln(std.out, text); err != nil {
			return fmt.Errorf("writing statements: %w", err)
		}
	}
	return nil
}

// explain runs the checklist.
func (c *sqlCmd) explain(ctx context.Context, out io.Writer) error {
	findings, err := preflight.Check(ctx, c.DatabaseURL, ddl.SchemaName(c.Schema))
	if errors.Is(err, preflight.ErrNotCockroach) {
		return wrongf("database-url", "%w", err)
	}
	if err != nil {
		return explainDatabase("database-url", err)
	}
	if c.JSON {
		err = printJSON(out, findings)
	} else {
		err = printFindings(out, findings)
	}
	if err != nil {
		return err
	}
	bad := 0
	for _, f := range findings {
		if len(f.Problems) > 0 {
			bad++
		}
	}
	if bad > 0 {
		return &statusError{statusNo, fmt.Errorf("%d of %d answers are not as they should be: --json shows the plans", bad, len(findings))}
	}
	return nil
}

// printFindings writes a line for each answer, and one for each further problem.
func printFindings(out io.Writer, findings []preflight.Finding) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\tSTATEMENT\tREGION\tPROBLEM")
	for _, f := range findings {
		if len(f.Problems) == 0 {
			fmt.Fprintf(table, "ok\t%s\t%s\t\n", f.Name, f.Region)
		}
		for _, problem := range f.Problems {
			fmt.Fprintf(table, "WRONG\t%s\t%s\t%s\n", f.Name, f.Region, problem)
		}
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("writing findings: %w", err)
	}
	return nil
}
