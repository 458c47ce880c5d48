package main

import (
	"context"
	"fmt"
	"text/tabwriter"
	"time"

	"likewise/storage"
	"likewise/storage/reconcile"
)

type auditsCmd struct {
	Video storage.VideoID `arg:"" optional:"" help:"The id of a video. Default: all videos."`

	Limit int  `default:"50" placeholder:"N" help:"The most records to print. Default ${default}."`
	JSON  bool `name:"json" help:"Print one JSON object with the list audits."`
	databaseFlags
}

func (*auditsCmd) Help() string {
	return `Prints one line for each repaired counter shard, newest first. A video's count is the sum of its shards.

Example, while a demo runs:
  likewise audits cat`
}

// check implements checker.
func (c *auditsCmd) check() error {
	return gather(c.checkDatabase(), demoRange("limit", c.Limit, 1, 100_000))
}

func (c *auditsCmd) Run(ctx context.Context, std streams) error {
	store, err := c.open(ctx, true)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer store.Close()
	audits, err := reconcile.Reconciler{Store: store.DB}.Audits(ctx, c.Video, reconcile.Audit{}, c.Limit)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return printJSON(std.out, map[string]any{"audits": list(audits)})
	case len(audits) == 0:
		_, err = fmt.Fprintln(std.out, "no repairs")
		return err
	}
	table := tabwriter.NewWriter(std.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "time\tvideo\tshard\tlikes\tdislikes\tprobable cause\trepaired by")
	for _, a := range audits {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d → %d\t%d → %d\t%s\t%s\n", a.Time.UTC().Format(time.RFC3339), a.Video, a.CounterSlot,
			a.Stored.Likes, a.Recount.Likes, a.Stored.Dislikes, a.Recount.Dislikes, a.Cause, a.Actor)
	}
	return table.Flush()
}
