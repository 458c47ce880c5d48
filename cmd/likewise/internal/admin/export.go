package admin

import (
	"context"
	"fmt"
	"io"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/sqlstore"
	"likewise/storage/transfer"
)

// Export is the command "export".
type Export struct {
	Format string `default:"csv" enum:"csv,jsonl" help:"Write csv or jsonl (JSON lines)."`
	cli.DatabaseFlags
}

// Help implements kong.HelpProvider.
func (*Export) Help() string {
	return `Write every like and dislike to standard output, in the form that "likewise import" reads. Nodes keep serving, so the export is not a snapshot. The rights of likewise_read are enough.

Example:
  likewise export > reactions.csv`
}

// Run exports all reactions.
func (c *Export) Run(ctx context.Context, std cli.Streams) error {
	return c.export(ctx, std, func(store *sqlstore.Store, after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		return store.ListAll(ctx, after)
	})
}

// listPage returns the page of reactions that follows a given reaction.
type listPage func(store *sqlstore.Store, after sqlstore.ListEntry) ([]sqlstore.ListEntry, error)

// export writes the reactions to standard output, and their number to standard error.
func (c *Export) export(ctx context.Context, std cli.Streams, list listPage) error {
	store, err := c.Open(ctx, sqlstore.Config{ReadOnly: true})
	if err != nil {
		return err
	}
	defer store.Close()
	barStreams := std
	if cli.IsTerminal(std.Out) { // the bar would mix with the exported lines
		barStreams.Err = io.Discard
	}
	bar, exported := cli.NewProgress(barStreams, "exporting", -1), 0
	err = transfer.Export(std.Out, c.Format, func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		bar.Set(int64(exported))
		return list(store, after)
	}, func() { exported++ })
	bar.Clear()
	if err == nil || ctx.Err() != nil {
		fmt.Fprintln(std.Err, cli.Plural(exported, "reaction"), "exported")
	}
	return explain(ctx, err)
}
