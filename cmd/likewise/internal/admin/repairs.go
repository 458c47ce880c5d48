package admin

import (
	"context"
	"fmt"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/sqlstore"
)

// Repairs is the command "repairs".
type Repairs struct {
	Video storage.VideoID `arg:"" optional:"" help:"List only the repairs of this video."`

	Limit int `default:"50" placeholder:"N" help:"List at most this many repairs."`
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print JSON."`
}

// Help implements kong.HelpProvider.
func (*Repairs) Help() string {
	return `Print one line for each counter shard that a node or "likewise reconcile" has repaired, newest first. A video's
count is the sum of its counter shards.

Example:
  likewise repairs cat`
}

// Validate checks --limit.
func (c *Repairs) Validate() error { return cli.CheckRange("limit", c.Limit, 1, 100_000) }

// Run prints the newest repairs.
func (c *Repairs) Run(ctx context.Context, std cli.Streams) error {
	store, err := c.Open(ctx, sqlstore.Config{ReadOnly: true})
	if err != nil {
		return err
	}
	defer store.Close()

	repairs, err := reconcile.Reconciler{Store: store.DB}.Repairs(ctx, c.Video, reconcile.Repair{}, c.Limit)
	switch {
	case err != nil:
		return explain(ctx, err)
	case c.JSON:
		return cli.PrintJSON(std.Out, map[string]any{"repairs": append([]reconcile.Repair{}, repairs...)}) // [] instead of null
	case len(repairs) == 0:
		_, err = fmt.Fprintln(std.Out, "no repairs")
		return err
	}

	table := newTable(std.Out)
	fmt.Fprintln(table, "time\tvideo\tshard\tlikes\tdislikes\tprobable cause\trepaired by")
	for _, r := range repairs {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d → %d\t%d → %d\t%s\t%s\n", r.Time.UTC().Format(time.RFC3339), cli.FormatID(r.Video), r.CounterSlot,
			r.Stored.Likes, r.Recount.Likes, r.Stored.Dislikes, r.Recount.Dislikes, r.Cause, r.Actor)
	}

	return table.Flush()
}
