package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Restore is the command "restore".
type Restore struct {
	File        string `arg:"" help:"Restore this file of \"pg_dump --format custom\"."`
	DatabaseURL string `required:"" env:"LIKEWISE_DATABASE_URL" placeholder:"URL" help:"Connect directly to this PostgreSQL primary, as the owner of the tables or a superuser."`
	Schema      string `env:"LIKEWISE_SCHEMA" default:"public" placeholder:"NAME" help:"Restore the tables of this SQL schema."`
	Yes         bool   `help:"Confirm that the backup replaces existing tables."`
}

// Help implements kong.HelpProvider.
func (*Restore) Help() string {
	return `Replace Likewise's tables in one transaction, and leave all other objects alone. The tables keep their owner and their grants, and nodes can keep running. The waiting time of each deleted video starts again. The command runs pg_restore and psql.

Example:
  likewise restore likewise.dump --database-url postgres://owner@localhost/likewise`
}

// Validate checks the URL and the schema's name.
func (c *Restore) Validate() error {
	return cli.DatabaseFlags{DatabaseURL: c.DatabaseURL, Schema: c.Schema}.Validate()
}

// Run restores the backup.
func (c *Restore) Run(ctx context.Context, std cli.Streams) error {
	plan, err := c.plan(ctx)
	if foreign, ok := errors.AsType[*schema.ForeignTableError](err); ok {
		return fmt.Errorf("%w: correct --schema, or drop the table if it is a damaged table of Likewise", foreign)
	}
	if err != nil {
		return cli.ExplainDatabase("database-url", err)
	}
	if plan.Replaces && !c.Yes {
		return cli.WithStatus(cli.StatusRefused, errors.New("the database has Likewise's tables: add --yes to replace them, and lose all changes since the backup"))
	}
	if err := c.apply(ctx, plan, std.Err); err != nil {
		return fmt.Errorf("%w; the restore is one transaction, so it is safe to repeat", explain(ctx, err))
	}
	if plan.IsNewer {
		fmt.Fprintln(std.Err, "a newer release had migrated this database: drop the tables that it added before you upgrade again")
	}
	fmt.Fprintln(std.Out, `restored; now run "likewise migrate --regions NAME,...", "likewise user erase --repeat FILE" and "likewise verify --all"`)
	return nil
}

func (c *Restore) plan(ctx context.Context) (schema.RestorePlan, error) {
	var contents strings.Builder
	if err := c.pgRestore(ctx, "", &contents, "--list"); err != nil {
		return schema.RestorePlan{}, err
	}
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: c.DatabaseURL, Schema: sqldb.SchemaName(c.Schema)})
	if err != nil {
		return schema.RestorePlan{}, err
	}
	defer store.Close()
	return store.PlanRestore(ctx, contents.String())
}

// apply pipes the plan and the backup's script into psql. If the backup is damaged, psql gets no COMMIT.
func (c *Restore) apply(ctx context.Context, plan schema.RestorePlan, stderr io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	script, w := io.Pipe()
	readErr := make(chan error, 1)
	go func() {
		defer w.Close() //nolint:errcheck // closing a pipe cannot fail
		err := c.pgRestore(ctx, plan.Entries, w, "--use-list=/dev/stdin", "--file=-", "--no-owner", "--no-tablespaces")
		if err == nil {
			_, err = io.WriteString(w, plan.After)
		}
		if ctx.Err() != nil { // psql has ended first, and has the error
			err = nil
		}
		readErr <- err
	}()
	psql := c.psql(ctx)
	psql.Stdin, psql.Stderr = io.MultiReader(strings.NewReader(plan.Before), script), stderr
	err := cmp.Or(psql.Run(), ctx.Err()) // psql also succeeds if an interrupt cuts its input short
	if err != nil {
		err = fmt.Errorf("psql: %w", err)
	}
	cancel()
	_ = script.Close()
	return cmp.Or(<-readErr, err)
}

func (c *Restore) pgRestore(ctx context.Context, stdin string, stdout io.Writer, flags ...string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "pg_restore", append(flags, "--", c.File)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), stdout, &stderr
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("pg_restore is not on the PATH: install PostgreSQL's client programs")
	case err != nil:
		return fmt.Errorf("read the backup: %s (%w)", strings.Join(strings.Fields(stderr.String()), " "), err)
	default:
		return nil
	}
}

// psql returns the command that runs a script. The password of a URL moves to the environment, because
// other users of the machine can read a process's arguments.
func (c *Restore) psql(ctx context.Context) *exec.Cmd {
	address, password := sqldb.CutPassword(c.DatabaseURL)
	cmd := exec.CommandContext(ctx, "psql", "--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--set=SHOW_CONTEXT=never", "--dbname", address)
	if password != "" {
		cmd.Env = append(cmd.Environ(), "PGPASSWORD="+password)
	}
	return cmd
}
