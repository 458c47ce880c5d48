package admin

import (
	"context"
	"fmt"
	"io"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/changes"
	"likewise/storage/sqlstore"
	"likewise/storage/transfer"
)

// Export is the command "export".
type Export struct {
	Counts bool   `help:"Write video_id, likes and dislikes for each video that is not deleted, instead of the reactions."`
	Format string `default:"csv" enum:"csv,jsonl" help:"Write csv or jsonl (JSON lines)."`
	cli.DatabaseFlags
}

// Help implements kong.HelpProvider.
func (*Export) Help() string {
	return `Write every like and dislike, and then each disabled or deleted video, to standard output, in the form that
"likewise import" reads. Nodes keep serving, so the export is not a snapshot. To make a copy exact, give the cursor on
standard error to "likewise changes --from". The rights of the read role are enough.

Example:
  likewise export > reactions.csv`
}

// Run exports all reactions or all counts.
func (c *Export) Run(ctx context.Context, std cli.Streams) error {
	if c.Counts {
		return c.export(ctx, std, "video", func(store *sqlstore.Store, progress func()) error {
			return transfer.ExportCounts(ctx, store.DB, std.Out, c.Format, progress)
		})
	}

	var page changes.Page
	err := c.export(ctx, std, "reaction", func(store *sqlstore.Store, progress func()) (err error) {
		page, err = changes.AroundExport(ctx, store.DB, func() error { return transfer.ExportAll(ctx, store, std.Out, c.Format, progress) })
		return err
	})
	if err == nil {
		fmt.Fprintln(std.Err, "cursor:", page.Cursor)
	}

	return err
}

// linesPerUpdate is how many exported lines move the progress bar once. Moving the bar costs more than writing a line.
const linesPerUpdate = 1000

// export opens the database and runs write, which calls progress for each line. It prints the number of lines
// to standard error. noun says what a line holds.
func (c *Export) export(
	ctx context.Context, std cli.Streams, noun string, write func(store *sqlstore.Store, progress func()) error,
) error {
	store, err := c.Open(ctx, sqlstore.Config{ReadOnly: true})
	if err != nil {
		return err
	}
	defer store.Close()

	barStreams := std
	if cli.IsTerminal(std.Out) { // the bar would mix with the exported lines
		barStreams.Err = io.Discard
	}

	bar := cli.NewProgress(barStreams, "exporting", -1)
	exported := 0
	err = write(store, func() {
		exported++
		if exported%linesPerUpdate == 0 {
			bar.Set(int64(exported))
		}
	})
	bar.Clear()

	if err == nil || ctx.Err() != nil {
		fmt.Fprintln(std.Err, cli.Plural(exported, noun), "exported")
	}

	return explain(ctx, err)
}
