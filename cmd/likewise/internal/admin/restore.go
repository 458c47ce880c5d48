package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Restore is the command "restore".
type Restore struct {
	File        string `arg:"" help:"Restore this file of \"pg_dump --format custom\"."`
	DatabaseURL string `env:"LIKEWISE_DATABASE_URL" placeholder:"URL" help:"Connect directly to this PostgreSQL primary, as the owner of the tables."`
	Schema      string `env:"LIKEWISE_SCHEMA" default:"likewise" placeholder:"NAME" help:"Restore the tables of this SQL schema."`
	Yes         bool   `help:"Confirm that the backup replaces existing tables."`
	cli.DataFlag
}

// Help implements kong.HelpProvider.
func (*Restore) Help() string {
	return `Replace Likewise's tables in one transaction, and leave all other objects alone. The tables keep their owner and
their grants, and nodes can keep running. The waiting time of each deleted video starts again. The command needs
pg_restore. It refuses a role that could run programs on the database server, such as a superuser.

Example:
  likewise restore likewise.dump --database-url postgres://owner@localhost/likewise`
}

// Validate checks the URL and the schema's name.
func (c *Restore) Validate() error {
	if c.DatabaseURL == "" && c.Data == "" {
		return errors.New("give --database-url or --data")
	}
	return cli.DatabaseFlags{DatabaseURL: c.DatabaseURL, Schema: c.Schema}.Validate()
}

// Run restores the backup.
func (c *Restore) Run(ctx context.Context, std cli.Streams) error {
	var contents strings.Builder
	if err := c.pgRestore(ctx, "", &contents, "--list"); err != nil {
		return err
	}

	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: c.DatabaseURL, Schema: sqldb.SchemaName(c.Schema), RereadURL: cli.RereadSecret})
	if err != nil {
		return explain(ctx, err)
	}
	defer store.Close()

	plan, err := store.Schema.PlanRestore(ctx, contents.String())
	if foreign, ok := errors.AsType[*schema.ForeignTableError](err); ok {
		return fmt.Errorf("%w: correct --schema, or drop the table if it is a damaged table of Likewise", foreign)
	}
	if err != nil {
		return cli.ExplainDatabase("database-url", err)
	}
	if plan.Replaces && !c.Yes {
		return cli.WithStatus(cli.StatusRefused, errors.New(
			"the database has Likewise's tables: add --yes to replace them, and lose all changes since the backup"))
	}

	unknownIndexes, err := c.apply(ctx, store, plan)
	if err != nil {
		return fmt.Errorf("%w; the restore is one transaction, so it is safe to repeat", explain(ctx, err))
	}

	if unknownIndexes != "" {
		fmt.Fprintln(std.Err, "dropped the indexes that this release does not know; create them again if you need them:", unknownIndexes)
	}
	if plan.IsNewer {
		fmt.Fprintln(std.Err, "a newer release had migrated this database: drop the tables that it added before you upgrade again")
	}
	fmt.Fprintln(std.Out, `restored; now run "likewise migrate", `+
		`each user merge, video merge and clear since the backup, "likewise user erase --repeat FILE" and "likewise verify --all"`)
	return nil
}

// apply pipes the script of pg_restore into the store. If the backup is damaged, the store reads an error and rolls back.
func (c *Restore) apply(ctx context.Context, store *sqlstore.Store, plan schema.RestorePlan) (unknownIndexes string, _ error) {
	var running sync.WaitGroup
	defer running.Wait()

	script, output := io.Pipe()
	defer script.Close() //nolint:errcheck // cannot fail; pg_restore ends at its next write

	running.Go(func() {
		err := c.pgRestore(ctx, plan.Entries, output, "--use-list=/dev/stdin", "--file=-", "--no-owner", "--no-tablespaces")
		_ = output.CloseWithError(err)
	})

	return store.Schema.Restore(ctx, plan, script)
}

func (c *Restore) pgRestore(ctx context.Context, stdin string, stdout io.Writer, flags ...string) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "pg_restore", append(flags, "--", c.File)...)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = stdout
	cmd.Stderr = &stderr

	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("pg_restore is not on the PATH: install PostgreSQL's client programs")
	case err != nil:
		return fmt.Errorf("read the backup: %s (%w)", sqldb.OneLine(stderr.String()), err)
	default:
		return nil
	}
}
