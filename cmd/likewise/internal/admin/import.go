package admin

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/sqlstore"
	"likewise/storage/transfer"
)

// Import is the command "import".
type Import struct {
	File string `arg:"" help:"Read this file: CSV, tab-separated text or JSON lines, plain or in gzip. - is standard input."`

	Totals    bool `help:"Read video_id, likes and dislikes, and store these totals as reactions of made-up users."`
	DryRun    bool `help:"Store nothing. Show the first lines as they were understood, and what would change."`
	Overwrite bool `help:"Let the file win against every reaction from before the import's first start, whatever the times in the file."`
	Again     bool `help:"Import a file that was imported before, or continue an old import. Reactions that users have undone since may come back."`
	Rate      int  `placeholder:"N" help:"Import at most this many lines a second, to leave room for clients' writes. 0 turns the limit off."`
	FormatFlags
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print the summary as JSON."`
}

// FormatFlags are the fields of transfer.Format as flags.
type FormatFlags struct {
	Columns   map[string]string `mapsep:"," placeholder:"FIELD=COLUMN,..." help:"Choose columns by name or by position from 1, as in user_id=voter,video_id=2."`
	Like      []string          `placeholder:"VALUE" help:"Read only these values as likes. Unlisted values then mean NONE, or are rejected if --none is set."`
	Dislike   []string          `placeholder:"VALUE" help:"Read these values as dislikes."`
	None      []string          `placeholder:"VALUE" help:"Read these values as no reaction."`
	Delimiter string            `placeholder:"TEXT" group:"Format:" help:"Split lines at this text. Default: a tab, comma, semicolon, | or ::, as in the first line."`
	Quoting   string            `enum:",csv,backslash,none" default:"" placeholder:"STYLE" group:"Format:" help:"Read special characters as csv, with backslash escapes, or with none."`
	FirstLine string            `enum:",header,data" default:"" placeholder:"KIND" group:"Format:" help:"Read the first line as a header or as data."`
	DateOrder string            `enum:",dmy,mdy" default:"" placeholder:"ORDER" group:"Format:" help:"Read a date such as 5/1/2024 as dmy or mdy."`
}

// Help implements kong.HelpProvider.
func (*Import) Help() string {
	return `Each line needs a user_id and a video_id. It may have a reaction (LIKE, DISLIKE, NONE, 1, -1, true, false) and
created_at. A newer stored reaction wins, erased users stay erased, and nodes keep serving. Repeat the command to
continue an interrupted import. It needs the rights of the write role. Exit status 1 means that some lines were
rejected, and the other lines were imported. Status 2 means that the file cannot be read.

Example:
  likewise import likes.csv`
}

// Validate checks --totals, --rate and the format.
func (c *Import) Validate() error {
	if c.Totals && len(c.Like)+len(c.Dislike)+len(c.None) > 0 {
		return errors.New("--totals reads no reaction column: choose the columns with --columns likes=NAME,dislikes=NAME")
	}
	if c.Totals && (c.Overwrite || c.Again) {
		return errors.New("--totals always replaces earlier totals, and is safe to repeat: remove --overwrite and --again")
	}

	return cmp.Or(cli.CheckRange("rate", c.Rate, 0, 10_000_000), transfer.Format(c.FormatFlags).Validate())
}

// Run imports the file and prints the summary.
func (c *Import) Run(ctx context.Context, std cli.Streams) error {
	store, stop, err := runStore(ctx, &c.DatabaseFlags)
	if err != nil {
		return err
	}
	defer stop()

	file, size, err := openSeekable(c.File)
	if err != nil {
		return cli.Usagef("cannot read the file: %w", err)
	}
	defer file.Close()

	began := time.Now()
	bar := cli.NewProgress(std, "importing", 100)
	var report importReport
	problems := lineProblems{out: std.Err, counts: map[string]int{}}
	importer := transfer.Importer{
		Store:     store,
		Again:     c.Again,
		Rate:      c.Rate,
		Overwrite: c.Overwrite,
		DryRun:    c.DryRun,
		Observe:   report.add,
		SlotOf:    cli.SlotOf[storage.UserID],
		Format:    transfer.Format(c.FormatFlags),
		Reject: func(line int, reason error) {
			bar.Clear()
			problems.add(line, reason)
		},
		Progress: func(done, total int64) { bar.Set(100 * done / total) },
	}

	var summary transfer.Summary
	if c.Totals {
		summary, err = importer.ImportTotals(ctx, file, func(plan transfer.TotalsPlan) {
			bar.Clear()
			c.printPlan(std.Err, plan)
		})
	} else {
		for _, warning := range importer.Format.DateWarnings(file) {
			bar.Clear()
			fmt.Fprintln(std.Err, "warning:", warning)
		}
		summary, err = importer.Import(ctx, io.NewSectionReader(file, 0, size))
	}

	bar.Clear()
	problems.printSums()
	c.printReport(std, &report, summary)

	switch {
	case errors.Is(err, transfer.ErrFormat):
		return cli.WithStatus(cli.StatusUsage, err)
	case errors.Is(err, transfer.ErrRevives):
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf("%w; add --again to accept that", err))
	case err != nil:
		err = fmt.Errorf("%w; repeat the command to continue the import", explain(ctx, err))
	case summary.Rejected > 0:
		err = cli.WithStatus(cli.StatusRefused, errors.New("some lines were rejected: correct them, and import them as a new file"))
	}

	return cmp.Or(c.printSummary(std.Out, summary, time.Since(began)), err)
}

// printPlan says what an import of totals will change, and how much disk space that takes.
func (c *Import) printPlan(w io.Writer, plan transfer.TotalsPlan) {
	const reactionBytes, changeBytes = 330, 170 // with indexes, as measured on PostgreSQL
	megabytes := func(bytes int) int { return (bytes + 999_999) / 1_000_000 }

	fmt.Fprintf(w, "read: %s and %s of %s\n",
		cli.Plural(plan.Likes, "like"), cli.Plural(plan.Dislikes, "dislike"), cli.Plural(plan.Videos, "video"))
	fmt.Fprintf(w, "reactions of made-up users: %d to add, %d to remove\n", plan.Add, plan.Remove)
	fmt.Fprintf(w, "disk space for each replica: about %d MB, and %d MB until the changes expire\n",
		megabytes(plan.Add*reactionBytes), megabytes((plan.Add+plan.Remove)*changeBytes))

	if c.DryRun {
		fmt.Fprintln(w, "dry run, nothing was stored")
	}
}

func (c *Import) printSummary(w io.Writer, summary transfer.Summary, elapsed time.Duration) error {
	if c.JSON {
		return cli.PrintJSON(w, summary)
	}

	verb := "changed"
	if c.DryRun {
		verb = "would change"
	}

	_, err := fmt.Fprintf(w, "%d %s, %d unchanged, %d of erased users, %d done earlier, %d rejected, %d conflicting, in %.1f s\n",
		summary.Changed, verb, summary.Unchanged, summary.Erased, summary.Skipped, summary.Rejected, summary.Conflicting, elapsed.Seconds())
	return err
}

// runStore opens the database, and runs group commit until the caller calls stop.
func runStore(ctx context.Context, database *cli.DatabaseFlags) (_ *sqlstore.Store, stop func(), _ error) {
	var topology routing.Topology
	store, err := database.Open(ctx, sqlstore.Config{Committer: groupcommit.Config{
		BatchLimit: transfer.BatchLines,
		QueueTime:  time.Second,
		ColdSlot:   func(slot storage.Slot) storage.Slot { return cli.LowestSlot(topology, slot) },
	}})
	if err != nil {
		return nil, nil, err
	}

	if topology, err = cli.ReadTopology(ctx, store); err != nil {
		store.Close()
		return nil, nil, explain(ctx, err)
	}

	running, cancel := context.WithCancel(ctx)
	var committer sync.WaitGroup
	committer.Go(func() { _ = store.Run(running, ctx) }) // each write returns its own error

	return store, func() {
		cancel()
		committer.Wait()
		store.Close()
	}, nil
}

// openSeekable is like openInput, but copies a pipe, or the content of a gzip file, to a temporary file.
// An import reads its input more than once.
func openSeekable(name string) (file *os.File, size int64, err error) {
	input, err := openInput(name)
	if err != nil {
		return nil, 0, err
	}

	buffered := bufio.NewReader(input)
	magic, _ := buffered.Peek(2) // a later read reports the error
	compressed := string(magic) == "\x1f\x8b"

	if info, err := input.Stat(); err == nil && info.Mode().IsRegular() && !compressed {
		return input, info.Size(), nil
	}
	defer input.Close()

	var content io.Reader = buffered
	if compressed {
		if content, err = gzip.NewReader(buffered); err != nil {
			return nil, 0, err
		}
	}

	if file, err = transfer.TempFile(); err != nil {
		return nil, 0, err
	}

	if size, err = io.Copy(file, content); err != nil { //nolint:gosec // the operator chose the file, which may have any size
		file.Close()
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the gzip data is truncated: copy or create the file again")
	}

	return file, size, err
}
