package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/preflight"
	"likewise/storage/sqldb"
)

// Preflight is the command "preflight".
type Preflight struct {
	DatabaseURL string `env:"LIKEWISE_DATABASE_URL" required:"" placeholder:"URL" help:"Connect to this CockroachDB node: postgres://user@host:port/name."`
	Schema      string `env:"LIKEWISE_SCHEMA" default:"public" placeholder:"NAME" help:"Use the tables in this SQL schema."`
	JSON        bool   `name:"json" help:"Print JSON, with the query plans."`
}

// Help implements kong.HelpProvider.
func (*Preflight) Help() string {
	return `Check that lookups stay in one region and scan no table, that counts are follower reads, and that the cluster's settings fit. Run the command after migrate, once in each region. It changes nothing, but locks one slot for a moment. Exit status 1 means that a check failed.

Example:
  likewise preflight --database-url 'postgres://root@db-eu:26257/likewise?sslmode=verify-full'`
}

// Validate checks the URL and the schema's name.
func (c *Preflight) Validate() error {
	return cli.DatabaseFlags{DatabaseURL: c.DatabaseURL, Schema: c.Schema}.Validate()
}

// Run checks the cluster and prints the findings.
func (c *Preflight) Run(ctx context.Context, std cli.Streams) error {
	bar := cli.NewProgress(std, "checking the cluster", -1)
	findings, err := preflight.Check(ctx, c.DatabaseURL, sqldb.SchemaName(c.Schema))
	bar.Clear()
	switch {
	case errors.Is(err, preflight.ErrNotCockroach):
		return cli.WrapFlag("database-url", err)
	case err != nil:
		return explain(ctx, err)
	}
	if err := c.print(std.Out, findings); err != nil {
		return err
	}
	total := len(findings)
	if failed := slices.DeleteFunc(findings, func(f preflight.Finding) bool { return len(f.Problems) == 0 }); len(failed) > 0 {
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf("%d of %d checks failed: --json shows the query plans", len(failed), total))
	}
	return nil
}

// print prints one line for each check that passed, and one line for each problem.
func (c *Preflight) print(w io.Writer, findings []preflight.Finding) error {
	if c.JSON {
		return cli.PrintJSON(w, findings)
	}
	table := newTable(w)
	fmt.Fprintln(table, "\tSTATEMENT\tREGION\tPROBLEM")
	for _, f := range findings {
		if len(f.Problems) == 0 {
			fmt.Fprintf(table, "ok\t%s\t%s\t\n", f.Name, f.Region)
		}
		for _, problem := range f.Problems {
			fmt.Fprintf(table, "WRONG\t%s\t%s\t%s\n", f.Name, f.Region, problem)
		}
	}
	return table.Flush()
}
