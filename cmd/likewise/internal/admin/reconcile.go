package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/sqlstore"
)

// pageSize is the number of videos or reactions that a command lists at once.
const pageSize = 10_000

// Reconcile is the command "reconcile".
type Reconcile struct {
	Videos []storage.VideoID `arg:"" optional:"" help:"Repair these videos."`

	All    bool            `xor:"selection" help:"Repair every video."`
	Slots  string          `xor:"selection" placeholder:"RANGE" help:"Repair every video with a reaction or a counter shard in these slots, such as 7 or 0-84."`
	After  storage.VideoID `placeholder:"VIDEO" help:"Continue --all or --slots after this video."`
	DryRun bool            `help:"Only list the wrong counts, and exit with status 1 if there are any."`
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print JSON."`
}

// Help implements kong.HelpProvider.
func (*Reconcile) Help() string {
	return `Recount the reactions, and correct the stored counts that differ. Nodes keep serving, and it is safe to
interrupt or repeat the command. A node may show the old count for a few more seconds. The database user needs write
rights, such as the write role of "migrate --roles". "likewise repairs" lists each correction afterwards.

Example:
  likewise reconcile --all`
}

// Validate checks that the flags fit together.
func (c *Reconcile) Validate() error {
	_, _, validSlots := cli.ParseSlots(c.Slots)
	switch named := len(c.Videos) > 0; {
	case named == (c.All || c.Slots != ""):
		return errors.New("give either ids of videos, --all or --slots")
	case c.Slots != "" && !validSlots:
		return cli.FlagErrorf("slots", "want a slot or a range within 0-255, have %q", c.Slots)
	case c.After != "" && named:
		return cli.FlagErrorf("after", "needs --all or --slots")
	default:
		return checkVideoIDs(c.Videos...)
	}
}

// reconcileTotals is the result of the command. Without --dry-run, all wrong videos were repaired.
type reconcileTotals struct {
	DryRun  bool               `json:"dry_run"`
	Checked int                `json:"checked"`
	Wrong   int                `json:"wrong"`
	Failed  int                `json:"failed"`
	Videos  []reconcile.Report `json:"videos"`
}

// Run repairs the selected videos and prints the totals.
func (c *Reconcile) Run(ctx context.Context, std cli.Streams) error {
	store, err := c.Open(ctx, sqlstore.Config{ReadOnly: c.DryRun})
	if err != nil {
		return err
	}
	defer store.Close()

	totals := &reconcileTotals{DryRun: c.DryRun, Videos: []reconcile.Report{}}
	videos, err := c.listVideos(ctx, std, store)
	if err == nil {
		err = c.checkVideos(ctx, std, reconcile.Reconciler{Store: store.DB, Actor: administrator()}, videos, totals)
	}

	printErr := c.printTotals(std.Out, totals)
	switch err := cmp.Or(printErr, err); {
	case err != nil:
		return err
	case totals.Failed > 0:
		return fmt.Errorf("%s failed", cli.Plural(totals.Failed, "video"))
	case c.DryRun && totals.Wrong > 0:
		return cli.WithStatus(cli.StatusRefused, errors.New("counts are wrong: repeat the command without --dry-run to repair them"))
	default:
		return nil
	}
}

// listVideos lists all selected videos before the first check, so that the progress bar has a total.
func (c *Reconcile) listVideos(ctx context.Context, std cli.Streams, store *sqlstore.Store) (videos []storage.VideoID, _ error) {
	if len(c.Videos) > 0 {
		return c.Videos, nil
	}

	slots := storage.AllSlots()
	if first, last, ok := cli.ParseSlots(c.Slots); ok {
		slots = slots[first : last+1]
	}

	bar := cli.NewProgress(std, "listing videos", -1)
	defer bar.Clear()

	for after := c.After; ; after = videos[len(videos)-1] {
		page, err := store.DB.ListVideos(ctx, slots, after, pageSize)
		if err != nil || len(page) == 0 {
			return videos, explain(ctx, err)
		}

		videos = append(videos, page...)
		bar.Add(len(page))
	}
}

// checkVideos continues after the error of a single video. It stops if the database is down or may lack rows.
func (c *Reconcile) checkVideos(
	ctx context.Context, std cli.Streams, r reconcile.Reconciler, videos []storage.VideoID, totals *reconcileTotals,
) error {
	check := r.Reconcile
	if c.DryRun {
		check = r.Measure
	}

	bar := cli.NewProgress(std, "checking videos", int64(len(videos)))
	defer bar.Clear()

	for i, video := range videos {
		report, err := check(ctx, video)
		switch _, down := errors.AsType[*storage.UnavailableError](err); {
		case err == nil:
			totals.Checked++
			c.addReport(std.Out, bar, totals, report)
		case ctx.Err() != nil, down, errors.Is(err, reconcile.ErrIncomplete):
			return c.withResumeHint(explain(ctx, err), videos[:i])
		default:
			totals.Failed++
			bar.Clear()
			fmt.Fprintln(std.Err, err)
		}

		bar.Add(1)
		if (i+1)%pageSize == 0 && !cli.IsTerminal(std.Err) { // after a kill, the log has a value for --after
			fmt.Fprintf(std.Err, "%d of %d videos checked, up to %q\n", i+1, len(videos), video)
		}
	}

	return nil
}

// addReport reports a video if its counts were wrong, or if the operator named the video.
func (c *Reconcile) addReport(w io.Writer, bar cli.Progress, totals *reconcileTotals, r reconcile.Report) {
	wrong := len(r.Drifts) > 0
	if wrong {
		totals.Wrong++
	} else if len(c.Videos) == 0 {
		return
	}

	bar.Clear()
	switch {
	case c.JSON:
		totals.Videos = append(totals.Videos, r)
	case wrong:
		fmt.Fprintf(w, "%q: %s, likes %d → %d, dislikes %d → %d, in %s (%s)\n", r.Video, c.outcome(), r.Stored.Likes, r.Recount.Likes,
			r.Stored.Dislikes, r.Recount.Dislikes, cli.Plural(len(r.Drifts), "counter shard"), r.Drifts[0].Cause)
	default:
		fmt.Fprintf(w, "%q: right, %s, %s\n", r.Video, cli.Plural(r.Recount.Likes, "like"), cli.Plural(r.Recount.Dislikes, "dislike"))
	}
}

func (c *Reconcile) printTotals(w io.Writer, totals *reconcileTotals) error {
	if c.JSON {
		return cli.PrintJSON(w, totals)
	}

	_, err := fmt.Fprintf(w, "%s checked, %d %s\n", cli.Plural(totals.Checked, "video"), totals.Wrong, c.outcome())
	return err
}

// outcome describes a video whose counts differed from its reactions.
func (c *Reconcile) outcome() string {
	if c.DryRun {
		return "wrong"
	}
	return "repaired"
}

func (c *Reconcile) withResumeHint(err error, done []storage.VideoID) error {
	if len(c.Videos) > 0 || len(done) == 0 {
		return err
	}
	return fmt.Errorf("%w; continue with --after=%s", err, shellQuote(string(done[len(done)-1])))
}

// administrator names the account and the machine that run this command.
func administrator() string {
	name := fmt.Sprint("uid ", os.Getuid())
	if account, err := user.Current(); err == nil {
		name = account.Username
	}

	host, _ := os.Hostname() // the account's name is useful without a host
	return "administrator " + name + "@" + host
}
