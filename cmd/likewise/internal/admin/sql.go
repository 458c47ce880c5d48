package admin

import (
	"errors"
	"fmt"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/statements"
)

// SQL is the command "sql".
type SQL struct {
	Regions     []string `required:"" placeholder:"REGION" help:"Assign the slots to these regions, as migrate does."`
	DB          string   `name:"db" default:"cockroach" enum:"cockroach,postgres" help:"Print the statements for cockroach or postgres."`
	Survive     string   `placeholder:"GOAL" help:"Make CockroachDB survive the loss of a zone or a region. Default: region if there are three regions or more."`
	DatabaseURL string   `env:"LIKEWISE_DATABASE_URL" placeholder:"URL" help:"Take the database's name from this URL, instead of likewise. The command does not connect."`
	Schema      string   `env:"LIKEWISE_SCHEMA" default:"likewise" placeholder:"NAME" help:"Put the tables into this SQL schema."`
	JSON        bool     `name:"json" help:"Print JSON, with the parameters of each statement."`
}

// Help implements kong.HelpProvider.
func (*SQL) Help() string {
	return `Print one statement a line, with its purpose and the regions that it touches.

Example:
  likewise sql --regions eu,us,ap`
}

// Validate checks the URL, the schema's name and the survival goal.
func (c *SQL) Validate() error {
	return errors.Join(
		cli.DatabaseFlags{DatabaseURL: c.DatabaseURL, Schema: c.Schema}.Validate(),
		cli.CheckSurvive(c.Survive, c.DB, len(c.Regions)),
	)
}

// Run prints the statements.
func (c *SQL) Run(std cli.Streams) error {
	homes, err := cli.ContiguousRegions(c.Regions)
	if err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}

	homes = cli.DefaultHomes(homes, sqldb.Dialect(c.DB))
	spec := schema.Spec{Name: sqldb.SchemaName(c.Schema), Homes: homes, Survive: schema.Survival(c.Survive)}
	if err := spec.Validate(); err != nil { // only the goal is still unchecked
		return cli.Usagef("--survive: %w", err)
	}

	list, err := statements.List(sqldb.Dialect(c.DB), spec, cli.DatabaseName(c.DatabaseURL))
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(std.Out, list)
	}
	for _, statement := range list {
		if _, err := fmt.Fprintln(std.Out, statement); err != nil {
			return err
		}
	}
	return nil
}
