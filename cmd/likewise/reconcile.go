package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"time"

	"github.com/schollz/progressbar/v3"

	"likewise/storage"
	"likewise/storage/reconcile"
)

type reconcileCmd struct {
	Videos []storage.VideoID `arg:"" optional:"" help:"Ids of videos."`

	Slots  string          `placeholder:"RANGE" help:"Every video with a reaction or a counter shard in these slots, such as 7 or 0-84."`
	All    bool            `help:"Every video with a reaction or a counter shard."`
	After  storage.VideoID `placeholder:"VIDEO" help:"With --slots or --all, continue after this video."`
	DryRun bool            `help:"List wrong counts, and change nothing. Exit status 1 if there are any."`
	databaseFlags
}

func (*reconcileCmd) Help() string {
	return `Compares each counter shard with the reactions, and corrects the shard. The reactions are the truth, so run --dry-run first. A repair needs the rights of likewise_write. The command also rebuilds counts from zero. Nodes keep serving, and repeating or interrupting the command is safe.

Examples, while a demo runs:
  likewise reconcile --all --dry-run
  likewise reconcile cat
  likewise audits`
}

// check implements checker.
func (c *reconcileCmd) check() error {
	errs := []error{c.checkDatabase()}
	if named, ranged := len(c.Videos) > 0, c.Slots != ""; named == (c.All || ranged) || (c.All && ranged) {
		errs = append(errs, errors.New("give one of these: ids of videos, --slots or --all"))
	}
	if _, _, ok := parseSlots(c.Slots); !ok && c.Slots != "" {
		errs = append(errs, wrongf("slots", "want a slot or a range within 0-255, have %q", c.Slots))
	}
	if c.After != "" && len(c.Videos) > 0 {
		errs = append(errs, wrongf("after", "needs --slots or --all"))
	}
	return gather(errs...)
}

func (c *reconcileCmd) Run(ctx context.Context, std streams) error {
	store, err := c.open(ctx, c.DryRun)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer store.Close()
	r := reconcile.Reconciler{Store: store.DB, Actor: administrator()}
	videos, err := c.videos(ctx, std, r)
	if err != nil {
		return err
	}
	return c.checkAll(ctx, std, r, videos)
}

// checkAll continues after an error of one video, and stops at an error of the database.
func (c *reconcileCmd) checkAll(ctx context.Context, std streams, r reconcile.Reconciler, videos []storage.VideoID) error {
	check, verb := r.Reconcile, "repaired"
	if c.DryRun {
		check, verb = r.Measure, "wrong"
	}
	bar, wrong, failed := newBar(std, "checking", len(videos)), 0, 0
	for i, video := range videos {
		report, err := check(ctx, video)
		if err != nil || len(report.Drifts)+len(c.Videos) > 0 {
			_ = bar.Clear()
		}
		switch _, down := errors.AsType[*storage.UnavailableError](err); {
		case ctx.Err() != nil:
			return c.withResumeHint(errors.New("interrupted"), videos[:i])
		case down, errors.Is(err, reconcile.ErrIncomplete):
			return c.withResumeHint(err, videos[:i])
		case err != nil:
			failed++
			fmt.Fprintln(std.err, err)
		case len(report.Drifts) > 0:
			wrong++
			fmt.Fprintf(std.out, "%q: %s, likes %d → %d, dislikes %d → %d, in %s (%s)\n", video, verb, report.Stored.Likes, report.Recount.Likes,
				report.Stored.Dislikes, report.Recount.Dislikes, counted(len(report.Drifts), "shard"), report.Drifts[0].Cause)
		case len(c.Videos) > 0:
			fmt.Fprintf(std.out, "%q: right, %s, %s\n", video, counted(report.Recount.Likes, "like"), counted(report.Recount.Dislikes, "dislike"))
		}
		if _ = bar.Add(1); i%10_000 == 9999 && !isTerminal(std.err) {
			fmt.Fprintf(std.err, "%d of %d videos checked, up to %q\n", i+1, len(videos), video)
		}
	}
	fmt.Fprintf(std.out, "%s checked, %d %s\n", counted(len(videos)-failed, "video"), wrong, verb)
	if failed > 0 {
		return fmt.Errorf("%s failed", counted(failed, "video"))
	}
	if c.DryRun && wrong > 0 {
		return &statusError{statusNo, errors.New("counts are wrong: repeat the command without --dry-run to repair them")}
	}
	return nil
}

// videos lists all selected videos first, so that the progress bar knows its end.
func (c *reconcileCmd) videos(ctx context.Context, std streams, r reconcile.Reconciler) (videos []storage.VideoID, err error) {
	if len(c.Videos) > 0 {
		return c.Videos, nil
	}
	slots := storage.AllSlots()
	if from, to, ok := parseSlots(c.Slots); ok {
		slots = slots[from : to+1]
	}
	bar := newBar(std, "listing videos", -1)
	defer bar.Close() //nolint:errcheck // it only clears the line
	for after := c.After; ; after = videos[len(videos)-1] {
		page, err := r.Store.ListVideos(ctx, slots, after, 10_000)
		if err != nil || len(page) == 0 {
			return videos, err
		}
		videos = append(videos, page...)
		_ = bar.Add(len(page))
	}
}

func (c *reconcileCmd) withResumeHint(err error, done []storage.VideoID) error {
	if len(c.Videos) > 0 || len(done) == 0 {
		return err
	}
	return fmt.Errorf("%w; continue with --after='%s'", err, done[len(done)-1])
}

// newBar returns a progress bar that shows only on a terminal. A total of -1 is unknown.
func newBar(std streams, description string, total int) *progressbar.ProgressBar {
	return progressbar.NewOptions(total, progressbar.OptionSetWriter(std.err), progressbar.OptionSetVisibility(isTerminal(std.err)),
		progressbar.OptionSetDescription(description), progressbar.OptionShowCount(), progressbar.OptionClearOnFinish(),
		progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionSetSpinnerChangeInterval(0))
}

// administrator names the account and the machine that run this command.
func administrator() string {
	name := fmt.Sprint("uid ", os.Getuid())
	if account, err := user.Current(); err == nil {
		name = account.Username
	}
	host, _ := os.Hostname() // the name alone still helps
	return "administrator " + name + "@" + host
}
